// Real members, used through the public API, on the in-memory network and in virtual time (virtual-time.ts).
//
//   describe('a get', () => {
//     useVirtualTime()
//     it('asks the owner', async () => {
//       const cluster = await sharedCluster('a', 'b')
//       const { a } = await cluster.group({ ttl: 1_000 })
//       const key = cluster.key('b')
//       expect(await a.get(key)).to.equal(`${key} from b`)
//     })
//   })

import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
import { multiaddr } from '@multiformats/multiaddr'
import { createHash } from 'node:crypto'
import { HashRing, hash32 } from '../../src/cache/ring/hash-ring.ts'
import { buildStandalone } from '../../src/functions/standalone.ts'
import { MemoryNetwork } from '../../src/adapters/testing/memory-network.ts'
import { networkTransport } from '../../src/adapters/testing/transport.ts'
import { breaches, leftovers, watchMembers } from './leftovers.ts'
import { seeded } from './seeds.ts'
import { VirtualClock, eventually, sleep } from './virtual-time.ts'
import type { Group, GroupOptions, GroupcacheInit, GroupcacheOptions, StandaloneGroupcache } from '../../src/index.ts'
import type { StandaloneService } from '../../src/functions/standalone.ts'
import type { MemoryHost, MemorySocket } from '../../src/adapters/testing/memory-socket.ts'

export type MemberOptions = GroupcacheInit & Pick<GroupcacheOptions, 'metrics'> & { listen?: [] }
/** With `load: undefined` the group has no loader. */
export type TestGroupOptions<V = string> = Omit<GroupOptions<V>, 'load'> & {
  load?: GroupOptions<V>['load'] | undefined
}
/** The same options for all members, or a function of the member's name. */
type PerMember<Options, Name> = Options | ((member: Name) => Options)

interface RunningMember { cache: StandaloneService, host: MemoryHost }
interface ClusterGroup<Name> {
  name: string
  handles: Record<string, Group<unknown>>
  optionsOf: (member: Name) => GroupOptions<unknown> | undefined
}

/** Milliseconds after which new members have announced their first groups. */
const ANNOUNCE_TIME = 500
/** Milliseconds after which all members know of a new member, and gossip reaches it. */
const SETTLE_TIME = 1_500
/** Milliseconds for which messages can be held back before a probe fails. */
const SHORT_HOLD = 250
/** Milliseconds within which the unfinished work of a test must end: several loads in a row may time out. */
const WIND_DOWN = 150_000
/** With `log: false`, stale answers would still cause warnings of Node.js. */
const SILENT = { info () {}, warn () {} }
const LOAD_BALANCER = '/memory/load-balancer'

let clock: VirtualClock | undefined
let current: VirtualCluster<string> | undefined

/**
 * Call it once in a `describe`. Its tests then run in virtual time, with `Math.random` seeded. After each of them, no
 * flight, turn, bar or open request may be left, and the invariants of state-invariants.ts must hold.
 */
export function useVirtualTime (): void {
  const { random } = Math
  let next = seeded(1)
  let stopWatching: () => void
  before(() => {
    stopWatching = watchMembers()
    clock = new VirtualClock()
    Math.random = () => next()
  })
  beforeEach(function () {
    clock?.beginTest()
    // with the same seed, a shared cluster would mistake this test's removals for those of the previous test
    next = seeded(hash32(this.currentTest?.fullTitle() ?? ''))
  })
  afterEach(async function () {
    const hasFailed = this.currentTest?.state === 'failed'
    const broken = hasFailed ? [] : breaches()
    const isClean = !hasFailed && broken.length === 0 && await windDown()
    // unlike a throw, this fails only the one test
    if (!hasFailed && !isClean) {
      (this.test as Mocha.Hook).error(new Error(broken[0] ?? `left over: ${JSON.stringify(leftovers())}`))
    }
    if (!isClean) await endClusterAfterFailure()
    else if (current?.isReusable === true) await current.closeGroups()
    else await endCluster()
  })
  after(async () => {
    await endCluster()
    // dials take turns with all other dials of the process, and have to end first
    await sleep(SETTLE_TIME)
    clock?.uninstall()
    clock = undefined
    Math.random = random
    stopWatching()
  })
}

/**
 * Members with default options, shared with the previous test if it had the same names. This is ten times cheaper than
 * {@link startCluster}, but the members cannot change, and they announce a new group to each other up to 30 s late.
 */
export async function sharedCluster<Name extends string> (...names: Name[]): Promise<VirtualCluster<Name>> {
  if (current?.isShared !== true || current.names.join() !== names.join()) (await startCluster(names)).isShared = true
  return current as unknown as VirtualCluster<Name>
}

/**
 * New members for this test alone, who all know each other. With `membership: 'manual'` a member stays on the others'
 * rings when it is killed or cut off, and {@link VirtualCluster.setRing} gives members different rings.
 */
export async function startCluster<Name extends string> (
  names: Name[],
  options: PerMember<MemberOptions, NoInfer<Name>> = {}
): Promise<VirtualCluster<Name>> {
  await endCluster()
  const cluster = new VirtualCluster<Name>(options)
  current = cluster as unknown as VirtualCluster<string>
  for (const name of names) await cluster.add(name)
  await sleep(SETTLE_TIME)
  return cluster
}

/** Lets time pass until the members have no work under way. @returns false if some does not end */
async function windDown (): Promise<boolean> {
  for (let waited = 0; Object.keys(leftovers()).length > 0; waited += 1 + waited / 4) {
    if (waited > WIND_DOWN) return false
    await sleep(1 + waited / 4)
  }
  return true
}

async function endCluster (): Promise<void> {
  const cluster = current
  if (cluster === undefined) return
  current = undefined
  cluster.isShared = false
  await Promise.all(cluster.names.map(name => cluster.kill(name)))
}

/**
 * The calls that a failed test left pending reject now. That would fail the hook, and mocha would skip the other tests.
 */
async function endClusterAfterFailure (): Promise<void> {
  const listeners = process.listeners('unhandledRejection')
  process.removeAllListeners('unhandledRejection').on('unhandledRejection', () => {})
  await endCluster()
  process.removeAllListeners('unhandledRejection')
  for (const listener of listeners) process.on('unhandledRejection', listener)
}

function virtualClock (): VirtualClock {
  if (clock === undefined) throw new Error('call useVirtualTime() in the describe block')
  return clock
}

/** Can hold back the bytes that one host sends to another, and has a load balancer. */
class HoldingNetwork extends MemoryNetwork {
  /** The host to which the load balancer forwards new connections. */
  backend: MemoryHost | undefined
  readonly #held = new Map<string, Array<() => void>>()

  hold (from: MemoryHost, to: MemoryHost): () => void {
    const route = `${from.address} ${to.address}`
    const deliveries = this.#held.get(route) ?? []
    this.#held.set(route, deliveries)
    return () => {
      this.#held.delete(route)
      for (const deliver of deliveries.splice(0)) deliver()
    }
  }

  override async dial (...[from, address, ...rest]: Parameters<MemoryNetwork['dial']>): Promise<MemorySocket> {
    const backend = address === LOAD_BALANCER ? this.backend : undefined
    const dialler = await super.dial(from, backend?.address ?? address, ...rest)
    if (backend !== undefined) dialler.remoteAddr = multiaddr(address)
    for (const end of [dialler, dialler.peer]) {
      const arrive = end.arrive.bind(end)
      end.arrive = delivery => {
        const held = this.#held.get(`${end.peer.host.address} ${end.host.address}`)
        if (held === undefined) arrive(delivery)
        else held.push(() => { arrive(delivery) })
      }
    }
    return dialler
  }
}

export class VirtualCluster<Name extends string> {
  isShared = false
  /** Calls of the default loader in this test, as 'member key'. */
  loads: string[] = []
  readonly #options: PerMember<MemberOptions, Name>
  readonly #network = new HoldingNetwork()
  readonly #members = new Map<Name, RunningMember>()
  #groups: Array<ClusterGroup<Name>> = []
  #groupCount = 0
  #starts = 0
  /** Holds that have not ended, or lasted so long that the members may have noticed. */
  #disturbances = 0

  constructor (options: PerMember<MemberOptions, Name>) {
    this.#options = options
  }

  get isReusable (): boolean {
    return this.isShared && this.#disturbances === 0
  }

  /** The members that run. */
  get names (): Name[] {
    return [...this.#members.keys()]
  }

  member (name: Name): StandaloneGroupcache {
    return this.#member(name).cache
  }

  /**
   * Creates a group with a new name at every member, later ones included. Unless the options mention `load` or
   * `loadMany`, the value of a key is `${key} from ${member}`.
   *
   * @param options - a function may return undefined for a member that lacks the group
   */
  async group<V = string>(
    options: PerMember<TestGroupOptions<V> | undefined, Name> = {}
  ): Promise<Record<Name, Group<V>>> {
    const optionsOf = (member: Name): GroupOptions<unknown> | undefined => {
      const own = (typeof options === 'function' ? options(member) : options) as GroupOptions<unknown> | undefined
      if (own === undefined || 'load' in own || 'loadMany' in own) return own
      return { ...own, load: key => { this.loads.push(`${member} ${key}`); return `${key} from ${member}` } }
    }
    const group = { name: `g${++this.#groupCount}`, handles: {}, optionsOf }
    this.#groups.push(group)
    for (const name of this.names) this.#createGroups(name, [group])
    await sleep(this.isShared ? 0 : ANNOUNCE_TIME)
    return group.handles as Record<Name, Group<V>>
  }

  /**
   * A key that the first member owns. The others follow in this order as its successors. They need not have joined yet.
   */
  key (...order: Name[]): string {
    return this.keys(1, ...order)[0] as string
  }

  keys (count: number, ...order: Name[]): string[] {
    const ring = new HashRing(Array.from(new Set([...this.names, ...order]), (name) => ({ id: name, name, weight: 1 })))
    const keys: string[] = []
    for (let i = 0; keys.length < count; i++) {
      if (ring.owners(hash32(`k${i}`), order.length).join() === order.join()) keys.push(`k${i}`)
    }
    return keys
  }

  /**
   * Starts a member with this test's groups. Resolves as soon as it and the running members see each other.
   * @param seeds - the members whose addresses it is given; by default all
   */
  async add (name: Name, options: MemberOptions = {}, seeds?: readonly Name[]): Promise<void> {
    this.#checkUnshared()
    const { metrics, listen, ...init } = {
      // many tests keep a transaction or a request in an AsyncLocalStorage
      context: 'none' as const,
      ...(typeof this.#options === 'function' ? this.#options(name) : this.#options),
      ...options
    }
    const host = this.#network.addHost(0)
    const seed = createHash('sha256').update(`${name} ${this.#starts++}`).digest()
    const cache = await virtualClock().pausedDuring(
      generateKeyPairFromSeed('Ed25519', seed).then(privateKey =>
        buildStandalone({
          init: { cluster: 'test', name, log: SILENT, discovery: [], ...init },
          addresses: { listen: listen ?? [host.address], announce: [] },
          transport: networkTransport(this.#network, host),
          privateKey,
          metrics
        })
      )
    )
    const others = [...this.#members.values()].filter(other => other.host.side === 0).map(other => other.cache)
    this.#members.set(name, { cache, host })
    this.#createGroups(name, this.#groups)
    await cache.start()
    // a member without a port has to dial
    await Promise.all((seeds?.map(seed => this.member(seed)) ?? others).map(async other => {
      const [from, to] = other.multiaddrs.length > 0 ? [cache, other] : [other, cache]
      if (to.multiaddrs.length > 0) await from.addPeer(String(to.multiaddrs[0]))
    }))
    if (init.membership === 'manual') await Promise.all(others.map(other => other.addPeer(String(cache.multiaddrs[0]))))
    const weightAt = ({ members }: typeof cache) => members.find(({ peerId }) => peerId.equals(cache.peerId))?.weight
    await eventually(() => !cache.isJoining && others.every(other => weightAt(other) === weightAt(cache)))
  }

  /** Stops a member gracefully: it hands over its values and says goodbye. */
  stop (name: Name): Promise<void> {
    return this.#end(name, ({ cache }) => cache.stop())
  }

  /** Ends a member as SIGKILL does: its connections close, and dials to it are refused. */
  kill (name: Name): Promise<void> {
    return this.#end(name, ({ cache, host }) => {
      const ends = this.#network.remove(host)
      const killed = cache.kill()
      for (const end of ends) end.abort(new Error('the process was killed'))
      return killed
    })
  }

  /** With manual membership: makes `ring` the ring of these members, who are always on their own ring. */
  async setRing (ring: Name[], ...members: Name[]): Promise<void> {
    this.#checkUnshared()
    for (const name of members) {
      await this.member(name).setPeers(
        ring.filter(other => other !== name).map(other => String(this.member(other).multiaddrs[0]))
      )
    }
  }

  /** Holds back everything that `from` sends to `to`. @returns a function that delivers it, and ends the hold */
  hold (from: Name, to: Name): () => void {
    const release = this.#network.hold(this.#member(from).host, this.#member(to).host)
    const since = virtualClock().now
    this.#disturbances++
    return () => {
      if (virtualClock().now - since < SHORT_HOLD) this.#disturbances--
      release()
    }
  }

  /** Makes the load balancer forward new connections to a member. @returns its address, which no member lists */
  forwardTo (name: Name): string {
    this.#checkUnshared()
    this.#network.backend = this.#member(name).host
    return LOAD_BALANCER
  }

  /** Cuts these members off from the rest, like a pulled cable: nothing arrives, and nothing is reported. */
  isolate (...names: Name[]): void {
    this.#checkUnshared()
    for (const name of names) this.#member(name).host.side = 1
    this.#network.partition('silent')
  }

  /** Cuts these members off from the rest, like a firewall that resets and refuses connections. */
  refuse (...names: Name[]): void {
    this.isolate(...names)
    this.#network.partition('refused')
  }

  heal (): void {
    for (const { host } of this.#members.values()) host.side = 0
    this.#network.heal()
  }

  /** Makes all cached values and failures older. Cheaper than `sleep` for long times, because no timer runs. */
  age (ms: number): void {
    for (const { cache } of this.#members.values()) cache.age(ms)
  }

  /** Time passes while no code runs, as in a long synchronous task or on a suspended machine. Timers then run late. */
  stall (ms: number): void {
    this.#checkUnshared()
    virtualClock().now += ms
  }

  async closeGroups (): Promise<void> {
    for (const { cache } of this.#members.values()) {
      for (const name of Object.keys(cache.stats().groups)) await cache.group(name).close()
    }
    this.#groups = []
    this.loads = []
  }

  #checkUnshared (): void {
    if (this.isShared) throw new Error('a shared cluster cannot change: use startCluster()')
  }

  #createGroups (member: Name, groups: Array<ClusterGroup<Name>>): void {
    for (const { name, handles, optionsOf } of groups) {
      const options = optionsOf(member)
      if (options !== undefined) handles[member] = this.member(member).group(name, options)
    }
  }

  async #end (name: Name, end: (member: RunningMember) => Promise<void>): Promise<void> {
    this.#checkUnshared()
    const member = this.#member(name)
    this.#members.delete(name)
    const ended = end(member)
    // after libp2p has stopped, the member waits for real timers
    const stopped = new Promise(resolve => { member.cache.libp2p.addEventListener('stop', resolve) })
    await Promise.race([stopped, ended])
    await virtualClock().pausedDuring(ended)
  }

  #member (name: Name): RunningMember {
    const member = this.#members.get(name)
    if (member === undefined) throw new Error(`no member ${name} is running`)
    return member
  }
}
