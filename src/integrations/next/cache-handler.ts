// Next.js's `cacheHandler`, for pages and the answers of route handlers and of fetch. The file begins with the parts of
// Next.js's types that the handlers use: Next.js is not imported.

import { readFile, stat } from 'node:fs/promises'
import { join, sep } from 'node:path'
import { SECOND, clockOfNext, tellLifetime, ttlOf } from './lifetimes.js'
import type { Stamped, CurrentSite } from './entries.js'
import type { CacheControl } from './lifetimes.js'

export type { CacheControl } from './lifetimes.js'

/** A page, the answer of a route handler, or of a fetch. Its other fields depend on its kind. */
export interface NextValue {
  readonly kind: string
  readonly headers?: Readonly<Record<string, unknown>> | undefined
  /** The lifetime of a fetch's answer, in seconds. */
  readonly revalidate?: number | undefined
}

export interface HandlerContext {
  /** `.next/server` */
  readonly serverDistDir?: string | undefined
}

export interface GetContext {
  readonly kind?: string | undefined
  readonly tags?: readonly string[] | undefined
  readonly softTags?: readonly string[] | undefined
  readonly revalidate?: number | false | undefined
  readonly fetchUrl?: string | undefined
  readonly isFallback?: boolean | undefined
  readonly isRoutePPREnabled?: boolean | undefined
}

export interface SetContext {
  readonly fetchCache?: boolean | undefined
  readonly cacheControl?: CacheControl | undefined
  /** Next.js 15.0 to 15.2 pass this in place of `cacheControl`. */
  readonly revalidate?: number | false | undefined
}

export interface FoundPage {
  readonly lastModified: number
  readonly value: NextValue | null
  readonly cacheControl?: CacheControl | undefined
}

/** An entry of "use cache". Durations are seconds. */
export interface UseCacheEntry {
  readonly value: ReadableStream<Uint8Array>
  readonly tags: string[]
  readonly stale: number
  /** Milliseconds since 1970. */
  readonly timestamp: number
  readonly expire: number
  readonly revalidate: number
}

/** The header that lists a page's tags, separated by commas. */
const TAGS_HEADER = 'x-next-cache-tags'
/**
 * Milliseconds that other processes wait for the first render of a route, and for the first fetch of an address. Short,
 * because Next.js sets nothing if that fails.
 */
const RENDERING = 500
const FETCHING = 150

interface PageEntry extends Stamped, FoundPage {}

/**
 * The `madeAt` of each value that was handed to Next.js: if renewing a page fails, Next.js sets the previous value once
 * more.
 */
const shown = new WeakMap<NextValue, number>()

export interface NextCacheHandler {
  get (key: string, context?: GetContext): Promise<FoundPage | null>
  set (key: string, value: NextValue | null, context?: SetContext): Promise<void>
  revalidateTag (tags: string | readonly string[], durations?: { expire?: number | undefined }): Promise<void>
  resetRequestCache (): void
}

export function cacheHandlerOf (current: CurrentSite): new (context?: HandlerContext) => NextCacheHandler {
  return class GroupcacheHandler implements NextCacheHandler {
    readonly #folder: string | undefined

    constructor ({ serverDistDir }: HandlerContext = {}) {
      this.#folder = serverDistDir
    }

    async get (key: string, context: GetContext = {}): Promise<FoundPage | null> {
      const site = current()
      const onDisk = async (): Promise<PageEntry | undefined> => {
        const found = this.#folder === undefined ? undefined : await builtPage(this.#folder, key, context)
        // a newer version of the page may have been lost with its process, so a built page past its lifetime is not
        // shown again
        return found === undefined || isOver(found, found.cacheControl?.revalidate)
          ? undefined
          : { ...found, madeAt: found.lastModified }
      }
      if (site === undefined) return await onDisk() ?? null
      const { entries, revalidations } = site
      await revalidations.caughtUp()
      const isFetch = context.kind === 'FETCH'
      const id = await this.#id(key, isFetch)
      const isGood = (entry: PageEntry): boolean =>
        !revalidations.isExpired(tagsOf(entry, context), entry.madeAt) && !isOver(entry, entry.cacheControl?.expire)
      const entry = await entries.get<PageEntry>(
        id,
        isGood,
        isFetch
          ? { sort: `fetch ${folderOf(context.fetchUrl ?? '')}`, patience: FETCHING }
          : { sort: `page ${folderOf(key)}`, patience: RENDERING, otherwise: onDisk }
      )
      if (entry === undefined) return null
      const lifetime = isFetch ? context.revalidate || entry.value?.revalidate : entry.cacheControl?.revalidate
      const tags = tagsOf(entry, context)
      const isRevalidated = revalidations.isStale(tags, entry.madeAt)
      const isFresh = !isRevalidated && !isOver(entry, lifetime)
      const isLent = !isFresh && !await entries.mayRenew(id, entry)
      if (isLent) revalidations.lend(tags, entry.madeAt)
      // an entry that another caller renews must look fresh to Next.js. So must a fresh page: before 15.3, Next.js
      // assumes a lifetime of one second for pages that this process has not rendered
      const isNew = isLent || (isFresh && !isFetch)
      const answer = isNew ? { ...entry, lastModified: Date.now() } : isRevalidated ? asOld(entry, lifetime) : entry
      if (!isFetch && this.#folder !== undefined && answer.cacheControl !== undefined) {
        tellLifetime(this.#folder, key, answer.cacheControl)
      }
      return copyOf(answer)
    }

    async set (
      key: string,
      value: NextValue | null,
      { fetchCache = false, cacheControl, revalidate }: SetContext = {}
    ): Promise<void> {
      const control = cacheControl ?? (revalidate === undefined || fetchCache ? undefined : { revalidate })
      await current()?.entries.set(
        await this.#id(key, fetchCache),
        { value, lastModified: Date.now(), cacheControl: control },
        {
          ttl: ttlOf(control?.expire),
          tags: tagsOf({ value }),
          madeAt: value === null ? undefined : shown.get(value)
        }
      )
    }

    async revalidateTag (tags: string | readonly string[], durations?: { expire?: number | undefined }): Promise<void> {
      await current()?.revalidations.revalidate(typeof tags === 'string' ? [tags] : tags, durations)
    }

    /** The handler keeps nothing per request. */
    resetRequestCache (): void {}

    /** The id of a page includes its build. The answer of a fetch is valid for every build. */
    async #id (key: string, isFetch: boolean): Promise<string> {
      return isFetch || this.#folder === undefined ? `fetch ${key}` : `page ${(await buildOf(this.#folder)).id} ${key}`
    }
  }
}

/**
 * Pages of one folder or route take about equally long, and so do fetches of one folder. Since Next.js 16.5 a page's
 * key has its route before `/$/`.
 */
function folderOf (path: string): string {
  const [route = '', isOfRoute] = path.split('/$/')
  return isOfRoute === undefined ? path.slice(0, path.lastIndexOf('/')) : route
}

function tagsOf (
  { value }: Pick<FoundPage, 'value'>,
  { kind, tags = [], softTags = [] }: GetContext = {}
): readonly string[] {
  if (kind === 'FETCH') return [...tags, ...softTags]
  const header = value?.headers?.[TAGS_HEADER]
  return typeof header === 'string' ? header.split(',') : []
}

/** @param seconds - the entry's lifetime; `false` = for ever */
function isOver ({ lastModified }: FoundPage, seconds: number | false | undefined): boolean {
  return typeof seconds === 'number' && lastModified + seconds * SECOND < Date.now()
}

/** Makes an entry look older than its lifetime, so that Next.js serves it once more and renews it. */
function asOld (found: PageEntry, lifetime: CacheControl['revalidate']): PageEntry {
  if (found.value?.kind === 'FETCH') return { ...found, lastModified: Date.now() - (Number(lifetime) + 1) * SECOND }
  return {
    ...found,
    lastModified: Math.min(found.lastModified, Date.now() - 2 * SECOND),
    cacheControl: { ...found.cacheControl, revalidate: 1 }
  }
}

/**
 * Copies an entry for Next.js, which changes headers, while all requests share the cached one. Converts `lastModified`
 * to Next.js's clock, which does not follow when the system's is set.
 */
function copyOf ({ lastModified, value, cacheControl, madeAt }: PageEntry): FoundPage {
  const copy =
    value === null ? null : { ...value, ...(value.headers === undefined ? {} : { headers: { ...value.headers } }) }
  if (copy !== null) shown.set(copy, madeAt)
  return { cacheControl, lastModified: lastModified + clockOfNext(), value: copy }
}

// The output of `next build` is in the build's files, which every instance has.

interface Meta {
  readonly headers?: Record<string, unknown>
  readonly status?: number
  readonly postponed?: string
  readonly segmentPaths?: readonly string[]
  readonly cacheControl?: CacheControl
  /** Since Next.js 16.5: the key for which the page was built. */
  readonly routeCache?: { readonly key: string, readonly isFallback: boolean }
  readonly routeCacheLastModified?: number
}

interface Manifest {
  readonly deploymentId?: string
  readonly routes?: Readonly<
    Record<string, { readonly initialRevalidateSeconds?: number | false; readonly initialExpireSeconds?: number }>
  >
}

const FOLDERS: Readonly<Record<string, string>> = { APP_PAGE: 'app', APP_ROUTE: 'app', PAGES: 'pages' }

/** What the handler needs to know of a build. */
interface Build extends Manifest { readonly id: string }

/** By `serverDistDir`. Each is read once: builds do not change. */
const builds = new Map<string, Promise<Build>>()

function buildOf (serverDistDir: string): Promise<Build> {
  const build = builds.get(serverDistDir) ?? readBuild(serverDistDir)
  builds.set(serverDistDir, build)
  return build
}

/**
 * The id tells releases apart. With `deploymentId`, all builds have the same BUILD_ID. Pages refer to their scripts by
 * the deployment id, which the environment of the server may set to another one than that of the build.
 */
async function readBuild (serverDistDir: string): Promise<Build> {
  const files = ['BUILD_ID', 'routes-manifest.json', 'prerender-manifest.json']
  const [id, ...manifests] = await Promise.all(files.map(file => read(join(serverDistDir, '..', file))))
  const [routes, prerender] = manifests.map(bytes => JSON.parse(String(bytes ?? '{}')) as Manifest)
  return { ...prerender, id: [id, routes?.deploymentId, process.env.NEXT_DEPLOYMENT_ID].filter(Boolean).join(' ') }
}

/** Reads a page, or the answer of a route handler, from the build. Undefined if the build does not have it. */
async function builtPage (serverDistDir: string, key: string, context: GetContext): Promise<FoundPage | undefined> {
  const folder = FOLDERS[context.kind ?? '']
  if (folder === undefined) return undefined
  // Next.js 16.5 puts the route's hash before the path: /route-cache/APP_PAGE/…/$/path. Its files are in a folder of
  // that name or, mostly, where older versions have them
  const path = key.startsWith('/route-cache/') ? key.slice(key.indexOf('/$/') + 2) : key
  const found =
    (path === key ? undefined : await pageIn(serverDistDir, key, key, context)) ??
    (await pageIn(join(serverDistDir, folder), path, key, context))
  return found === undefined || found.cacheControl !== undefined
    ? found
    : { ...found, cacheControl: await builtLifetime(serverDistDir, path) }
}

async function pageIn (
  root: string,
  path: string,
  key: string,
  { kind = '', isFallback = false, isRoutePPREnabled = false }: GetContext
): Promise<FoundPage | undefined> {
  const file = join(root, path)
  if (!file.startsWith(root + sep)) return undefined
  const metaText = await read(`${file}.meta`)
  const meta = metaText === undefined ? undefined : JSON.parse(metaText.toString()) as Meta
  if (meta === undefined && kind !== 'PAGES') return undefined
  const { headers, status, postponed, segmentPaths, routeCache } = meta ?? {}
  if (routeCache !== undefined && routeCache.key !== key) return undefined
  const isShell = kind === 'APP_PAGE' && isRoutePPREnabled && postponed !== undefined
  if (routeCache !== undefined && routeCache.isFallback !== isFallback && !isShell) return undefined

  const main = `${file}.${kind === 'APP_ROUTE' ? 'body' : 'html'}`
  const body = await read(main)
  if (body === undefined) return undefined
  const lastModified = meta?.routeCacheLastModified ?? (await stat(main)).mtimeMs
  const found = (value: object): FoundPage => ({
    lastModified,
    cacheControl: meta?.cacheControl,
    value: { kind, headers: headers as never, status, ...value } as never
  })

  if (kind === 'APP_ROUTE') return found({ body })
  if (kind === 'PAGES') {
    const data = isFallback ? undefined : await read(`${file}.json`)
    if (data === undefined && !isFallback) return undefined
    return found({ html: body.toString(), pageData: data === undefined ? {} : JSON.parse(data.toString()) as unknown })
  }
  const wantsData = !isFallback && !(isRoutePPREnabled && postponed !== undefined)
  const rscData = wantsData ? await read(`${file}.rsc`) : undefined
  if (wantsData && rscData === undefined) return undefined
  const segments = await Promise.all(
    (segmentPaths ?? []).map(async segment => [segment, await read(`${file}.segments${segment}.segment.rsc`)] as const)
  )
  const segmentData =
    segmentPaths === undefined ? undefined : new Map(segments.filter(([, bytes]) => bytes !== undefined))
  return found({ html: body.toString(), rscData, postponed, segmentData })
}

/** The lifetime of a page according to the build's manifest; undefined if the page is not listed. */
async function builtLifetime (serverDistDir: string, path: string): Promise<CacheControl | undefined> {
  const { routes } = await buildOf(serverDistDir)
  const route = routes?.[path === '/index' ? '/' : path]
  return route === undefined
    ? undefined
    : { revalidate: route.initialRevalidateSeconds, expire: route.initialExpireSeconds }
}

/** @returns undefined if the file does not exist */
async function read (file: string): Promise<Buffer | undefined> {
  try {
    return await readFile(file)
  } catch (err) {
    if (['ENOENT', 'ENOTDIR', 'ENAMETOOLONG'].includes((err as NodeJS.ErrnoException).code ?? '')) return undefined
    throw err
  }
}
