// A Next.js site as the example has it, with pages that say who rendered them when, and its instances.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { ROOT } from './documents.ts'
import { Folder, execute } from './installed.ts'
import type { ChildProcess } from 'node:child_process'

const FROM_EXAMPLE = [
  'next.config.mjs', 'cache-handler.mjs', 'use-cache-handler.mjs', 'instrumentation.js', 'app/layout.jsx',
  'app/revalidate/route.js', 'app/page.jsx'
]
/** Rendering takes long enough for others to ask for the same page. */
const RENDER = `
async function render (ms = 500) {
  await new Promise(resolve => setTimeout(resolve, ms))
  return \`Rendered by process \${process.pid} at \${new Date().toISOString()}\`
}
`
/**
 * Milliseconds that a page of a thing takes. An instance waits twice as long for another one, so a busy machine may
 * hold that one up for as long again.
 */
const THING = 2_000
export const TIMES = { timed: 2, counted: 5, thing: 3_600 }
/** The database of these pages can be down, or hang for one process until it fails. */
const DATABASE = `
import { appendFileSync, existsSync } from 'node:fs'
async function ask () {
  const hangs = \`hangs for \${process.pid}\`
  if (existsSync('down')) throw new Error('the database is down')
  if (!existsSync(hangs)) return
  appendFileSync('runs', 'hanging\\n')
  while (existsSync(hangs)) await new Promise(resolve => setTimeout(resolve, 20))
  throw new Error('the database hung')
}
`
/** Next.js bundles the handlers into these. */
const AT_THE_EDGE = {
  'middleware.js':
    "import { NextResponse } from 'next/server'\nexport const middleware = () => NextResponse.next({ headers: " +
      "{ 'x-middleware': 'ran' } })\n",
  'app/edge/route.js': "export const runtime = 'edge'\nexport const GET = () => new Response('at the edge')\n"
}

/** Pages that are kept for as long as the route says. */
function routePages (page: string): Record<string, string> {
  return {
    ...AT_THE_EDGE,
    'app/status/route.js':
      "export const GET = async ({ nextUrl }) => Response.json((await fetch(nextUrl.searchParams.get('of'), { cache: " +
        "'force-cache' })).status)\n",
    'app/failing/[id]/page.jsx': `${RENDER}${DATABASE}export const revalidate = ${TIMES.thing}\n` +
      'export const generateStaticParams = () => []\nexport default async function Page () { await ask(); ' +
      'return <p>{await render()}</p> }',
    'app/price/[id]/page.jsx': `import { unstable_cache } from 'next/cache'\n${RENDER}` +
      `const price = unstable_cache(() => render(100), ['price'], { revalidate: ${TIMES.timed} })\n` +
      'export const generateStaticParams = () => []\n' +
      "export default async function Page () { return <p>{await price() + '; ' + await render(0)}</p> }",
    'app/hanging/page.jsx': `${RENDER}${DATABASE}export const revalidate = 1\n` +
      'export default async function Page () { await ask(); return <p>{await render()}</p> }',
    'app/page.jsx': page.replace(/revalidate = .*/, `revalidate = ${TIMES.thing}`),
    'app/timed/page.jsx': `${RENDER}export const revalidate = ${TIMES.timed}\n` +
      'export default async function Page () { return <p>{await render()}</p> }',
    'app/thing/[id]/page.jsx': `${RENDER}export const revalidate = ${TIMES.thing}\n` +
      'export const generateStaticParams = () => []\n' +
      `export default async function Page () { return <p>{await render(${THING})}</p> }`
  }
}

/** The same pages with "use cache". */
function cachedPages (page: string): Record<string, string> {
  const cached = (seconds: number): string =>
    `'use cache'\n  cacheLife({ stale: 60, revalidate: ${seconds}, expire: 86_400 })`
  return {
    'middleware.js': AT_THE_EDGE['middleware.js'],
    'app/failing/[id]/page.jsx': 'import { cacheLife } from \'next/cache\'\n' +
      `${RENDER}${DATABASE}export const generateStaticParams = () => [{ id: 'built' }]\n` +
      `export default async function Page ({ params }) {\n  ${cached(TIMES.thing)}\n  await params\n  await ask()\n` +
      '  return <p>{await render()}</p>\n}',
    'app/save/route.js': `import { revalidatePath } from 'next/cache'\n${DATABASE}export async function POST () {\n` +
      "  await ask().catch(() => {})\n  revalidatePath('/thing/saved')\n  return new Response('saved')\n}\n",
    // notes each run of the function
    'app/counted/[id]/route.js':
      "import { cacheLife } from 'next/cache'\n" +
      `import { appendFileSync } from 'node:fs'\n${RENDER}async function counted (id) {\n  ${cached(TIMES.counted)}\n` +
      '  appendFileSync(\'runs\', id + \'\\n\')\n  return await render()\n}\nexport const GET = async (request, ' +
      '{ params }) => new Response(await counted((await params).id))\n',
    'app/page.jsx':
      "import { cacheLife } from 'next/cache'\n" +
      page
        .replace(/export const revalidate.*\n/, '')
        .replace('function Page () {', `async function Page () {\n  ${cached(TIMES.thing)}`),
    'app/timed/page.jsx': `import { cacheLife } from 'next/cache'\n${RENDER}export default async function Page () {\n` +
      `  ${cached(TIMES.timed)}\n  return <p>{await render()}</p>\n}`,
    'app/thing/[id]/page.jsx': 'import { cacheLife } from \'next/cache\'\n' +
      `${RENDER}export const generateStaticParams = () => [{ id: 'built' }]\n` +
      `export default async function Page ({ params }) {\n  ${cached(TIMES.thing)}\n  const { id } = await params\n` +
      `  return <p>{await render(${THING}) + ' for ' + id}</p>\n}`
  }
}

/** `performance.now()`, by which Next.js reckons, does not follow. */
const SET_CLOCK = 'const { now } = Date\nDate.now = () => now() + 7 * 24 * 3_600_000\n'

export interface Instance {
  readonly url: string
  readonly pid: number
  /** Resolves when the process has ended. */
  end (signal: NodeJS.Signals): Promise<void>
}

export class NextSite {
  readonly #folder: Folder
  readonly #running = new Set<ChildProcess>()
  /** Next.js gives images to the cache handler, as versions from 16.2 on can. */
  readonly #hasImages: boolean

  private constructor (folder: Folder, hasImages: boolean) {
    this.#folder = folder
    this.#hasImages = hasImages
  }

  /** @param version - of Next.js, as npm takes it */
  static async install (version: string): Promise<NextSite> {
    return new NextSite(await Folder.with(`next@${version}`, 'react@19', 'react-dom@19'), version === '16')
  }

  /** @param isCached - its pages have "use cache" */
  async build (isCached: boolean): Promise<void> {
    const example = Object.fromEntries(
      await Promise.all(
        FROM_EXAMPLE.map(async name => [name, await readFile(`${ROOT}examples/nextjs/${name}`, 'utf8')] as const)
      )
    )
    await this.#folder.write({
      'set-clock.cjs': SET_CLOCK,
      ...example,
      ...(isCached ? cachedPages(example['app/page.jsx'] ?? '') : routePages(example['app/page.jsx'] ?? ''))
    })
    const options = [
      ...isCached ? ['cacheComponents: true,', 'partialPrefetching: true,'] : [],
      ...this.#hasImages ? ['images: { customCacheHandler: true },'] : []
    ]
    await this.#folder.write({
      'next.config.mjs': `${example['next.config.mjs'] ?? ''}`.replace(
        'export default {',
        ['export default {', ...options].join('\n  ')
      )
    })
    await execute(process.execPath, ['node_modules/next/dist/bin/next', 'build'], {
      cwd: this.#folder.path,
      maxBuffer: 16 * 1024 * 1024
    })
  }

  /** Puts a file into the folder in which the instances run, or takes it away. */
  async mark (name: string, isThere: boolean): Promise<void> {
    if (isThere) await this.#folder.write({ [name]: '' })
    else await rm(join(this.#folder.path, name))
  }

  /** How often the function behind `/counted/ID` has run, or the database has hung, in whichever instance. */
  async runs (id: string): Promise<number> {
    return (await readFile(join(this.#folder.path, 'runs'), { encoding: 'utf8', flag: 'a+' }))
      .split('\n')
      .filter(line => line === id).length
  }

  /**
   * Starts an instance, which finds the others on this machine. Its system's clock is set a week ahead while it runs.
   */
  async start (): Promise<Instance> {
    const child = spawn(
      process.execPath,
      ['node_modules/next/dist/bin/next', 'start', '--hostname', '127.0.0.1', '--port', '0'],
      {
        cwd: this.#folder.path,
        env: {
          ...process.env,
          GROUPCACHE_DISCOVERY: 'host',
          NODE_OPTIONS: `--require ${JSON.stringify(join(this.#folder.path, 'set-clock.cjs'))}`
        },
        stdio: ['ignore', 'pipe', 'inherit']
      }
    )
    this.#running.add(child)
    const ended = once(child, 'exit')
    for await (const line of createInterface({ input: child.stdout })) {
      const url = /http:\/\/127\.0\.0\.1:\d+/.exec(line)?.[0]
      if (url === undefined) continue
      child.stdout.resume()
      // as a probe does: only then it has met the others
      await fetch(url)
      return {
        url,
        pid: child.pid ?? 0,
        end: async signal => {
          child.kill(signal)
          await ended
          this.#running.delete(child)
        }
      }
    }
    throw new Error('next start has ended')
  }

  async remove (): Promise<void> {
    for (const child of this.#running) child.kill('SIGKILL')
    await this.#folder.remove()
  }
}
