// Every way to make a value, behind one interface, so that one table of guarantees runs against them all.

import { sharedCluster, startCluster, type MemberOptions, type VirtualCluster } from './virtual-cluster.ts'
import { sleep } from './virtual-time.ts'
import type { GetOptions, Group, GroupOptions, Groupcache, LoadContext, ManyContext } from '../../src/index.ts'

/** The tag of all values. */
export const TAG = 'rows'

export type WayOptions = Pick<
  GroupOptions<number>,
  'ttl' | 'hedge' | 'staleIfError' | 'staleWhileRevalidate' | 'maxConcurrentLoads' | 'errorTtl' | 'loadTimeout'
>
/** @param signal - that of a loader, or else of the caller whose function runs */
type Query = (key: string, signal?: AbortSignal) => Promise<number>
interface Wait extends GetOptions { timeout?: number }
interface Reader { group: Group<number>, get: (key: string, wait?: Wait) => Promise<number> }

export interface Way {
  readonly name: string
  /** The member that asks first makes the value, not the owner. */
  readonly isAtCaller: boolean
  readonly hasStores?: true
  open (cache: Groupcache, name: string, query: Query, options: WayOptions): Reader
}

const LOADERS = {
  load: (query: Query) => (key: string, { setTags, signal }: LoadContext) => {
    setTags([TAG])
    return query(key, signal)
  },
  loadMany: (query: Query) => (keys: readonly string[], { setTags, signal }: ManyContext) => {
    for (const key of keys) setTags(key, [TAG])
    return Promise.all(keys.map(key => query(key, signal)))
  }
}

function withLoader (loader: keyof typeof LOADERS, loadAt: 'owner' | 'caller'): Way {
  return {
    name: `${loader} at the ${loadAt}`,
    isAtCaller: loadAt === 'caller',
    open (cache, name, query, options) {
      const group = cache.group<number>(name, { ...options, loadAt, [loader]: LOADERS[loader](query) }) as Group<number>
      return { group, get: (key, wait) => group.get(key, wait) }
    }
  }
}

const MEMOIZE: Way = {
  name: 'memoize',
  isAtCaller: true,
  open (cache, name, query, options) {
    // the last signal only ends the caller's wait, as a timeout does
    const run = (key: string, signal?: AbortSignal, _deadline?: AbortSignal): Promise<number> => query(key, signal)
    const fn = cache.memoize(name, run, { ...options, key: key => key, tags: [TAG], errors: 'wrapped' })
    const get: Reader['get'] = (key, { signal, timeout } = {}) =>
      fn(key, signal, timeout === undefined ? undefined : AbortSignal.timeout(timeout))
    return { group: fn.group, get }
  }
}

export const WAYS: readonly Way[] = [
  withLoader('load', 'owner'),
  withLoader('loadMany', 'owner'),
  withLoader('load', 'caller'),
  withLoader('loadMany', 'caller'),
  MEMOIZE,
  {
    name: 'getOrSet',
    isAtCaller: true,
    open (cache, name, query, options) {
      const group = cache.group<number>(name, options) as Group<number>
      return {
        group,
        get: (key, wait) => group.getOrSet(key, () => query(key, wait?.signal), { ...wait, tags: [TAG] })
      }
    }
  },
  { ...withLoader('load', 'owner'), name: 'load in a client of stores', isAtCaller: true, hasStores: true },
  { ...MEMOIZE, name: 'memoize in a client of stores', hasStores: true }
]

/** The members that read. The owner of {@link Fleet.key} is 'x', and its successor 'y'. */
export const CALLERS = ['a', 'b', 'c']
const NAMES = [...CALLERS, 'x', 'y']

let groups = 0

/** A cluster whose members read one source in one way. A value is the version of the source when its query began. */
export class Fleet {
  readonly cluster: VirtualCluster<string>
  readonly key: string
  version = 1
  /** Milliseconds that a query takes. */
  queryTime = 100
  /** Queries fail with this when they end. */
  failure: Error | undefined = undefined
  /** Runs inside each query. */
  onQuery: ((member: string, key: string) => unknown) | undefined = undefined
  /** The member of each query so far. */
  queries: string[] = []
  /** How many queries have ended because their signal aborted. */
  aborted = 0
  readonly way: Way
  readonly #options: WayOptions
  readonly #name = `way${++groups}`
  readonly #readers = new Map<string, Reader>()

  /** @param members - absent if the test leaves the members alone, so that it can share them with others */
  static async start (way: Way, options: WayOptions, members?: MemberOptions): Promise<Fleet> {
    const roleOf = (name: string): MemberOptions => CALLERS.includes(name) ? { weight: 0 } : { store: true }
    const cluster = members === undefined && way.hasStores !== true
      ? await sharedCluster(...NAMES)
      : await startCluster(NAMES, name => ({ ...members, ...way.hasStores && roleOf(name) }))
    const fleet = new Fleet(cluster, way, options)
    await sleep(cluster.isShared ? 0 : 1_000)
    return fleet
  }

  private constructor (cluster: VirtualCluster<string>, way: Way, options: WayOptions) {
    this.cluster = cluster
    this.key = cluster.key('x', 'y')
    this.way = way
    this.#options = options
    for (const name of NAMES) this.#open(name)
  }

  /** The group at the first caller. */
  get group (): Group<number> {
    return (this.#readers.get('a') as Reader).group
  }

  get (member: string, key = this.key, wait?: Wait): Promise<number> {
    return (this.#readers.get(member) as Reader).get(key, wait)
  }

  async add (member: string): Promise<void> {
    await this.cluster.add(member)
    this.#open(member)
  }

  /** Holds back all that a member sends and receives. @returns a function that ends the pause */
  pause (member: string): () => void {
    const { cluster } = this
    const releases = cluster.names.flatMap(other => [cluster.hold(member, other), cluster.hold(other, member)])
    return () => { for (const release of releases) release() }
  }

  #open (member: string): void {
    if (this.way.hasStores === true && !CALLERS.includes(member)) return
    this.#readers.set(member, this.way.open(this.cluster.member(member), this.#name, async (key, signal) => {
      const { version } = this
      this.queries.push(member)
      await this.onQuery?.(member, key)
      const aborted = new Promise(resolve => { signal?.addEventListener('abort', resolve) })
      await Promise.race([sleep(this.queryTime), aborted])
      if (signal?.aborted === true) {
        this.aborted++
        throw new Error('the query was cancelled')
      }
      if (this.failure !== undefined) throw this.failure
      return version
    }, this.#options))
  }
}
