// A cluster of real members in one process, for tests: they talk over a network in memory, which can be cut.

import { InvalidParametersError, NotStartedError, TimeoutError } from '@libp2p/interface'
import { setMaxListeners } from 'node:events'
import { setTimeout as wait } from 'node:timers/promises'
import { systemClock } from '../../util/clock.js'
import { show } from '../../api/errors.js'
import { outside } from '../../util/outside.js'
import { buildStandalone } from '../../api/standalone-node.js'
import { DURATION_UNITS } from '../../util/units.js'
import {
  defined,
  durationOption,
  functionOption,
  numberOption,
  oneOf,
  optionsObject,
  refuse,
  signalOption
} from '../../api/validation.js'
import { MemoryNetwork, networkTransport } from './network.js'
import { steadyTime } from './steady-time.js'
import type { Duration, Group, GroupOptions, SignalOptions } from '../../api/types/group.js'
import type { Discovery, StandaloneGroupcache, GroupcacheOptions, MembershipInit } from '../../api/types/groupcache.js'
import type { StandaloneService } from '../../api/standalone-node.js'
import type { MemoryHost } from './network.js'
import type { PartitionKind } from './partition-kind.js'

/**
 * Options of one member, as `createGroupcache` takes them. The test cluster itself decides where members listen, and
 * where they look for each other.
 */
export interface TestMemberOptions extends Pick<
  GroupcacheOptions,
  'name' | 'weight' | 'store' | 'handOver' | 'rpc' | 'metrics' | 'privateKey' | 'maxBytes' | 'log'
> {
  /**
   * Overrides the short times that members have in tests; with a `preset`, overrides that preset instead. Not 'manual'.
   */
  membership?: MembershipInit | undefined
}

export interface TestClusterOptions extends Omit<
  TestMemberOptions,
  'name' | 'weight' | 'store' | 'metrics' | 'privateKey'
> {
  /** @default 'test' */
  cluster?: string | undefined
  /** Options of a single member, by its index. Names are n0, n1, … unless this says otherwise. */
  member?: ((index: number) => TestMemberOptions) | undefined
  /**
   * Runs for each member before it joins, later ones included: the place to create what your service has at each
   * process.
   */
  setup?: ((node: StandaloneGroupcache, index: number) => void) | undefined
}

export interface AddOptions extends TestMemberOptions {
  /**
   * During a partition: the side that the new node joins, as an index into the sides given to `partition`.
   * @default 0
   */
  side?: number | undefined
}

export interface SettledOptions extends SignalOptions {
  /** @default 10_000 */
  timeout?: Duration | undefined
}

/** Each node connects to each other node, so their connections grow with the square. */
const MAX_NODES = 32
const MEMBER_OPTIONS = [
  'name',
  'weight',
  'store',
  'handOver',
  'rpc',
  'metrics',
  'privateKey',
  'membership',
  'maxBytes',
  'log'
] as const
/**
 * The shortest times that members may have: 2 · probeTimeout + suspicionMin has a lower bound; see
 * cluster/membership/detector.ts.
 */
const HASTE: MembershipInit = {
  preset: 'local',
  probeInterval: 100,
  probeTimeout: 250,
  suspicionMin: 2_000,
  suspicionMax: 2_000,
  redialInterval: 100,
  exchangeInterval: 1_000
}

/** @throws InvalidParametersError */
function countOption (count: unknown): number {
  return numberOption('n', count ?? null, { fallback: 1, min: 1, max: MAX_NODES, integer: true })
}

/** @throws InvalidParametersError */
function checkRoom (count: number): void {
  if (count >= MAX_NODES) {
    throw new InvalidParametersError(
      `add: expected at most ${MAX_NODES} nodes, those that ended included, got one more`
    )
  }
}

/** @throws InvalidParametersError */
function clusterOptions (options: unknown): TestClusterOptions {
  const known = optionsObject<TestClusterOptions>('options', options, [
    'cluster',
    'membership',
    'rpc',
    'handOver',
    'maxBytes',
    'log',
    'member',
    'setup'
  ])
  if (known.member !== undefined) functionOption('member', known.member)
  if (known.setup !== undefined) functionOption('setup', known.setup)
  return known
}

/** The options of one member, put together. @throws InvalidParametersError */
function memberOptions (
  index: number,
  { cluster = 'test', member, setup, ...shared }: TestClusterOptions,
  added: TestMemberOptions = {}
): TestMemberOptions & { cluster: string; name: string } {
  const own = {
    ...defined(optionsObject<TestMemberOptions>('member()', member?.(index), MEMBER_OPTIONS)),
    ...defined(added)
  }
  const membership = own.membership ?? shared.membership
  if (typeof membership === 'string') {
    throw new InvalidParametersError(
      `membership: expected options such as { preset: 'lan' }, got ${show(membership)}: members of a test cluster find each other by gossip`
    )
  }
  return {
    ...shared,
    name: `n${index}`,
    ...own,
    cluster,
    membership: membership?.preset === undefined ? { ...HASTE, ...membership } : membership
  }
}

/** @throws InvalidParametersError */
function addOptions (options: unknown): AddOptions {
  const known = optionsObject<AddOptions>('options', options, [...MEMBER_OPTIONS, 'side'])
  return known
}

/**
 * Returns the side of each live node, by the node's index.
 *
 * @param live - the indexes of the live nodes
 * @param check - checks that an index is that of a live node: see {@link liveIndex}
 * @throws InvalidParametersError @throws NotStartedError for a node that has ended
 */
function sidesOption (
  sides: unknown,
  live: readonly number[],
  check: (what: string, index: unknown) => number
): Map<number, number> {
  if (!Array.isArray(sides) || sides.length < 2 || !sides.every(side => Array.isArray(side) && side.length > 0)) {
    refuse('sides', 'two arrays of indexes or more, such as [[0, 1], [2]]', sides)
  }
  const sideOf = new Map<number, number>()
  sides.forEach((side: unknown[], position) => {
    for (const each of side) {
      const index = check('sides', each)
      const other = sideOf.get(index)
      if (other !== undefined) {
        throw new InvalidParametersError(
          `sides: expected each node on one side, got node ${index} on ${other === position ? `side ${position} twice` : `sides ${other} and ${position}`}`
        )
      }
      sideOf.set(index, position)
    }
  })
  const missing = live.filter(index => !sideOf.has(index))
  if (missing.length > 0) {
    throw new InvalidParametersError(`sides: expected all live nodes, got none for ${missing.join(', ')}`)
  }
  return sideOf
}

/** @throws InvalidParametersError for an index that does not exist @throws NotStartedError for a node that has ended */
function liveIndex (what: string, index: unknown, endings: ReadonlyArray<string | undefined>): number {
  if (!Number.isInteger(index) || (index as number) < 0 || (index as number) >= endings.length) {
    refuse(what, `the index of a node, from 0 to ${endings.length - 1}`, index)
  }
  const ending = endings[index as number]
  if (ending !== undefined) throw new NotStartedError(`${what}: node ${String(index)} ${ending}`)
  return index as number
}

/** The most keys that `keyOwnedBy` tries. */
const MAX_TRIED_KEYS = 100_000
/** Milliseconds between two checks whether the cluster has settled. */
const LOOK_INTERVAL = 5
const DEFAULT_SETTLED_TIMEOUT = 10_000

interface ClusterGroup {
  name: string
  optionsOf: (index: number) => GroupOptions<unknown>
  handles: Array<Group<unknown>>
}

/** See {@link createTestCluster}. */
export class TestCluster implements AsyncDisposable {
  readonly #options: TestClusterOptions
  readonly #network = new MemoryNetwork()
  readonly #nodes: TestNode[] = []
  readonly #groups: ClusterGroup[] = []
  /** The last call of `add`. Calls run one at a time, so that each node gets its own index. */
  #adding: Promise<unknown> = Promise.resolve()
  #sides = 1
  #stopping: Promise<void> | undefined

  /** @internal */
  constructor (options: TestClusterOptions) {
    this.#options = options
  }

  /** All nodes, by index; a node that was stopped or killed keeps its index. */
  get nodes (): readonly StandaloneGroupcache[] {
    return this.#nodes.map(({ cache }) => cache)
  }

  /** The indexes of the nodes that run. */
  get live (): number[] {
    return this.#nodes.flatMap(({ isLive }, index) => isLive ? [index] : [])
  }

  /**
   * Creates a group at each node, and at those that are added later.
   *
   * @param options - as for `group` of a node; a function when they are to differ between nodes
   * @returns the group at each node, by index; `add` appends to it
   * @throws what `group` of a node throws
   */
  group<V> (name: string, options: GroupOptions<V> | ((index: number) => GroupOptions<V>) = {}): Array<Group<V>> {
    this.#checkRunning()
    const optionsOf = typeof options === 'function' ? options : () => options
    const handles = this.#nodes.map(({ cache }, index) => cache.group(name, optionsOf(index)))
    this.#groups.push({ name, optionsOf: optionsOf as ClusterGroup['optionsOf'], handles })
    return handles
  }

  /** The clock by which values age. Timers and the membership go by real time. */
  readonly clock = {
    /** Ages all values in the members' memory by `time`, so that a `ttl` of an hour can be tested at once. */
    advance: (time: Duration): void => {
      const ms = numberOption('ms', time, { fallback: 0, min: 0 }, DURATION_UNITS)
      for (const { cache, isLive } of this.#nodes) if (isLive) cache.age(ms)
    }
  }

  /**
   * The nth key, of key-0, key-1, …, that a node owns, as it sees the ring.
   *
   * @throws InvalidParametersError when the node owns too few keys: its weight is 0, or another member has its name
   */
  keyOwnedBy (index: number, nth = 0): string {
    const node = this.#live('index', index)
    let left = numberOption('nth', nth, { fallback: 0, min: 0, integer: true })
    for (let i = 0; i < MAX_TRIED_KEYS; i++) {
      if (node.cache.ownerOf(`key-${i}`)?.self === true && left-- === 0) return `key-${i}`
    }
    throw new InvalidParametersError(
      `nth: expected fewer, node ${index} owns no more of ${MAX_TRIED_KEYS} keys, got ${nth}`
    )
  }

  /**
   * Adds a node, which keeps its index even if it ends. Resolves when it is connected to the nodes that it can reach;
   * {@link settled} waits until they all know of it.
   *
   * @throws InvalidParametersError when an option is wrong, and for a name that a live node has
   */
  async add (options?: AddOptions): Promise<StandaloneGroupcache> {
    this.#checkRunning()
    const { side = 0, ...member } = addOptions(options)
    const added = outside(() => this.#adding.then(async () => {
      checkRoom(this.#nodes.length)
      numberOption('side', side, { fallback: 0, min: 0, max: this.#sides - 1, integer: true })
      const node = await this.#build(member, side)
      await node.start()
      return node.cache
    }))
    // the caller of this `add` gets the error
    this.#adding = added.catch(() => {})
    return added
  }

  /**
   * Ends a node as SIGKILL ends a process: no goodbye, nothing is handed over, its connections close. Its pending calls
   * reject.
   */
  async kill (index: number): Promise<void> {
    await this.#live('index', index).kill()
  }

  /** Stops a node: it hands over what it has, and says goodbye. */
  async stop (index: number): Promise<void>
  /** Ends all nodes at once, and leaves nothing behind. */
  async stop (): Promise<void>
  async stop (index?: number): Promise<void> {
    if (index !== undefined) return this.#live('index', index).stop()
    this.#stopping ??= this.#end()
    await this.#stopping
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    await this.stop()
  }

  /**
   * Cuts the network between sides; a later call replaces the partition. Members give up those on another side at once
   * when `kind` is 'refused', and after some three seconds when it is 'silent'.
   *
   * @param sides - the indexes of the nodes on each side; each live node must be on one: [[0, 1], [2, 3, 4]]
   * @throws InvalidParametersError @throws NotStartedError for a node that has ended
   */
  partition (sides: ReadonlyArray<readonly number[]>, options?: { kind?: PartitionKind }): void {
    this.#checkRunning()
    const { kind } = optionsObject<{ kind?: PartitionKind }>('options', options, ['kind'])
    const how = oneOf('kind', kind, ['refused', 'silent'], 'refused')
    const sideOf = sidesOption(sides, this.live, (what, index) => liveIndex(what, index, this.#endings))
    this.#nodes.forEach(({ host }, index) => { host.side = sideOf.get(index) ?? 0 })
    this.#sides = sides.length
    this.#network.partition(how)
  }

  /** Ends a partition. */
  heal (): void {
    this.#checkRunning()
    this.#sides = 1
    for (const { host } of this.#nodes) host.side = 0
    this.#network.heal()
  }

  /**
   * Resolves when the live nodes of each side see exactly one another, are connected, and have nothing to hand over.
   * It does not wait for a value that its new owner has failed to take in three tries: that value may have been removed
   * meanwhile.
   *
   * @throws TimeoutError that says what is not as it should be
   * @throws the signal's reason when it aborts
   * @throws NameTakenError when two nodes have the same name
   */
  async settled (options?: SettledOptions): Promise<void> {
    const known = optionsObject<SettledOptions>('options', options, ['timeout', 'signal'])
    const timeout = durationOption('timeout', known.timeout, DEFAULT_SETTLED_TIMEOUT)
    const signal = signalOption('signal', known.signal)
    const deadline = systemClock.now() + timeout
    for (;;) {
      this.#checkRunning()
      signal?.throwIfAborted()
      const lack = this.#lack()
      if (lack === undefined) break
      if (systemClock.now() > deadline) {
        throw new TimeoutError(`the cluster has not settled within ${timeout} ms: ${lack}`)
      }
      await wait(LOOK_INTERVAL)
    }
  }

  /** @internal Starts the first nodes, all at once. */
  async start (count: number): Promise<this> {
    try {
      for (let i = 0; i < count; i++) await this.#build({}, 0)
      await Promise.all(this.#nodes.map(node => node.start()))
      await this.settled({ timeout: DEFAULT_SETTLED_TIMEOUT + 1_000 * count })
      return this
    } catch (err) {
      await this.stop()
      throw err
    }
  }

  async #build (member: TestMemberOptions, side: number): Promise<TestNode> {
    const index = this.#nodes.length
    const node = await TestNode.build({
      index,
      side,
      network: this.#network,
      cluster: this.#options,
      member,
      names: this.live.map(i => this.#nodes[i]?.cache.name)
    })
    try {
      for (const { name, optionsOf, handles } of this.#groups) handles.push(node.cache.group(name, optionsOf(index)))
      this.#options.setup?.(node.cache, index)
    } catch (err) {
      // the next node gets this index
      for (const { handles } of this.#groups) handles.length = index
      throw err
    }
    this.#nodes.push(node)
    return node
  }

  async #end (): Promise<void> {
    await this.#adding
    await Promise.all(this.#nodes.map(node => node.isLive ? node.kill() : node.ended))
  }

  /** What is missing for the cluster to be settled. */
  #lack (): string | undefined {
    const live = this.live.map(index => this.#nodes[index] as TestNode)
    for (const node of live) {
      const lack = node.lack(live.filter(({ host }) => this.#network.isOpen(node.host, host)))
      if (lack !== undefined) return lack
    }
    return undefined
  }

  get #endings (): Array<string | undefined> {
    return this.#nodes.map(({ ending }) => ending)
  }

  #live (what: string, index: number): TestNode {
    this.#checkRunning()
    return this.#nodes[liveIndex(what, index, this.#endings)] as TestNode
  }

  #checkRunning (): void {
    if (this.#stopping !== undefined) throw new NotStartedError('the test cluster was stopped')
  }
}

/**
 * Starts a cluster of `n` members in this process, and resolves when they have all seen each other. They are real
 * members on the real stack; only the network is in memory: no ports, no multicast.
 *
 * @throws InvalidParametersError when an option is wrong
 */
export async function createTestCluster (n: number, options?: TestClusterOptions): Promise<TestCluster> {
  return outside(() => {
    steadyTime()
    return new TestCluster(clusterOptions(options)).start(countOption(n))
  })
}

/** Milliseconds after which a member that did not answer is dialled again. */
const DIAL_PAUSE = 50

/** @internal */
export interface TestNodeInit {
  index: number
  side: number
  network: MemoryNetwork
  cluster: TestClusterOptions
  member: TestMemberOptions
  /** The names of the live nodes. */
  names: ReadonlyArray<string | undefined>
}

/** One member of a test cluster: its cache, its place in the network, and how it ended. @internal */
export class TestNode {
  readonly cache: StandaloneService
  readonly host: MemoryHost
  readonly #index: number
  readonly #network: MemoryNetwork
  /** How it ended, such as 'was killed'; undefined while it runs. */
  #ending: string | undefined
  #ended: Promise<void> = Promise.resolve()

  private constructor (index: number, cache: StandaloneService, host: MemoryHost, network: MemoryNetwork) {
    this.#index = index
    this.cache = cache
    this.host = host
    this.#network = network
  }

  /** Builds a node without starting it. @throws InvalidParametersError when an option is wrong */
  static async build ({ index, side, network, cluster, member, names }: TestNodeInit): Promise<TestNode> {
    const { metrics, privateKey, ...init } = memberOptions(index, cluster, member)
    if (names.includes(init.name)) refuse('name', 'a name that no live node has', init.name)
    const host = network.place(side)
    const cache = await buildStandalone({
      init: { log: false, ...init, discovery: [meet(network, host)] },
      addresses: { listen: [host.address], announce: [] },
      transport: networkTransport(network, host),
      metrics,
      privateKey
    })
    return new TestNode(index, cache, host, network)
  }

  /** How it ended; undefined while it runs. A test may have called the cache's own `stop`, too. */
  get ending (): string | undefined {
    return this.#ending ?? (this.cache.libp2p.status === 'started' ? undefined : 'was stopped')
  }

  get isLive (): boolean {
    return this.ending === undefined
  }

  /** Resolves when the node's `stop` or `kill` has finished. */
  get ended (): Promise<void> {
    return this.#ended
  }

  async start (): Promise<void> {
    await this.cache.libp2p.start()
  }

  stop (): Promise<void> {
    this.#ending = 'was stopped'
    this.#ended = this.cache.stop()
    return this.#ended
  }

  kill (): Promise<void> {
    this.#ending = 'was killed'
    // cut the node off first, so that nothing it does while it ends reaches the others
    const ends = this.#network.remove(this.host)
    this.#ended = this.cache.kill()
    for (const end of ends) end.abort(new Error('the process was killed'))
    return this.#ended
  }

  /** What is missing for this node and the others on its side to be settled, in words; undefined = nothing. */
  lack (expected: readonly TestNode[]): string | undefined {
    const { members } = this.cache
    const alive = new Set(members.filter(({ state }) => state === 'alive').map(({ peerId }) => peerId.toString()))
    const [seen, wanted] = [
      members.map(({ name, state }) => (state === 'alive' ? name : `${name} (${state})`)),
      expected.map(({ cache }) => cache.name)
    ]
    const who = `node ${this.#index}, ${this.cache.name},`
    if (
      alive.size !== members.length ||
      alive.size !== expected.length ||
      !expected.every(({ cache }) => alive.has(cache.peerId.toString()))
    ) {
      return `${who} sees ${seen.sort().join(', ')} instead of ${wanted.sort().join(', ')}`
    }
    if (!this.cache.isReadyWith(expected.length)) return `${who} does not know yet whether its name is its own`
    const { connections } = this.cache.stats()
    if (connections !== expected.length - 1) {
      return `${who} is connected to ${connections} of ${expected.length - 1} others`
    }
    return this.cache.isHandingOver ? `${who} has something to hand over` : undefined
  }
}

/**
 * Each node dials those that were there before it, until they answer: a node that listens already may not be a member
 * yet.
 */
function meet (network: MemoryNetwork, host: MemoryHost): Discovery {
  return context => {
    const stopping = new AbortController()
    // one dial per other node may wait on this signal
    setMaxListeners(0, stopping.signal)
    const reach = async (other: MemoryHost): Promise<void> => {
      while (!stopping.signal.aborted && other.accept !== undefined) {
        try {
          if (network.isOpen(host, other)) {
            await context.connect(other.address)
            return
          }
        } catch (err) {
          context.log('cannot connect to %s - %e', other.address, err)
        }
        await wait(DIAL_PAUSE, undefined, { signal: stopping.signal }).catch(() => {})
      }
    }
    return {
      async start () {
        const dials = network.earlier(host).map(other => ({ isOpen: network.isOpen(host, other), dial: reach(other) }))
        // nodes on another side need not answer
        await Promise.all(dials.filter(({ isOpen }) => isOpen).map(({ dial }) => dial))
      },
      stop () { stopping.abort() }
    }
  }
}
