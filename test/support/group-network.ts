// Groups of several nodes in one process, wired to each other by function calls: no libp2p, no ring.

import { UnsupportedProtocolError } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { Lease } from '../../src/cache/lease.js'
import { Coherence } from '../../src/coherence/coherence.js'
import { LEASE, TAKE_OVER_WINDOW } from '../../src/constants.js'
import { GroupNotFoundError, PeerUnreachableError } from '../../src/errors.js'
import { Cancellation } from '../../src/flight/abort-signal.js'
import { CacheGroup } from '../../src/group/cache-group.js'
import { GroupHandle } from '../../src/group/group-handle.js'
import { groupSettings } from '../../src/group/settings.js'
import { Answerers } from '../../src/peer/responder.js'
import { isMoved, toKeep } from '../../src/wire/ask.js'
import { stringsOf } from '../../src/tables/ascii-keys.js'
import { FoundValues } from '../../src/wire/found-values.js'
import { CATCH_UP, EXPIRE, FORGET, FORGET_EXPIRED, GET_MANY, HELD, HOW_OLD, KEYS, CLAIM, PING, REMOVE, SETTLE, SET, STORE, TAKE_MANY, WAITS } from '../../src/wire/messages.js'
import { RemoteFailure, toFailure } from '../../src/wire/remote-failure.js'
import { FakeClock } from './fake-clock.js'
import { fakeLog } from './fake-log.js'
import { seeded } from './seeds.js'
import type { Clock, Timer } from '../../src/clock.js'
import type { FormerOwner, GroupTerms, Peers } from '../../src/group/peers.js'
import type { GroupOptions, Member } from '../../src/index.js'
import type { Ask, Value } from '../../src/wire/ask.js'
import type { FetchOptions, Others } from '../../src/peer/port.js'
import type { Message } from '../../src/wire/messages.js'
import type { Removal, Replacement } from '../../src/wire/removal.js'

const PEER_IDS = [
  '12D3KooWPwGgQfBHDxjxqw3Hq4jSusLQ23EbJchZZiRHcCPt33Jg',
  '12D3KooWCACr4LciSpr5KCvPXH4WFDRnNzxHJLUDHTfQSjRXs9Hi',
  '12D3KooWGAvobtmvxV6wyd4UQ3QYgtGBiTDpzoyLwjfHkH1Fu4dF',
  '12D3KooWERwfiez4KRE7Yzh1kCpUqfRjPNJiBfEgSkMAJMXiieR1'
] as const

/** What a request is for, as tests name it. */
export type Verb = Ask | 'remove' | 'forget' | 'set' | 'store' | 'catch-up' | 'claim' | 'settle' | 'how-old' | 'keys' | 'waits' | 'get-many' | 'take-many'

export class GroupNetwork {
  readonly clock = new FakeClock()
  readonly nodes = new Map<string, GroupNode>()
  /** Requests made, as 'a→b get key'. */
  readonly requests: string[] = []
  /** What the group of each node is called. Of some things a process warns once for each name. */
  groupName = 'g'
  /** Owners are asked for the keys of a batch together, as by members of today; else key by key, as by those of protocol 1.0. */
  asksForMany = false
  /** Awaited before a request is worked on, as when it is long on its way; a test may hold it up here. */
  beforeWork: (from: string, to: string, verb: Verb) => void | Promise<void> = () => {}
  /** Awaited before an answer goes back; a test may hold it up here. */
  beforeAnswer: (from: string, to: string, verb: Verb) => void | Promise<void> = () => {}

  /** Nodes of these names. For every key the first one is the owner, the second one its successor, and so on. */
  constructor (...names: string[]) {
    for (const name of names) this.nodes.set(name, new GroupNode(this, name, names, this.nodes.size))
  }

  node (name: string): GroupNode {
    const node = this.nodes.get(name)
    if (node === undefined) throw new Error(`no node ${name}`)
    return node
  }

  /** Nobody can reach a node, and whether it is dead nobody knows. */
  loseTouch (name: string): void {
    const node = this.node(name)
    node.isUp = node.isGone = false
  }

  /** Its event loop stands still: its timers wait, and so do requests to it. */
  freeze (name: string): void {
    this.node(name).clock.freeze()
  }

  /** It goes on, with everything that waited. */
  thaw (name: string): void {
    this.node(name).clock.thaw()
  }

  /** As when streams are opened again: each side asks the other one what it missed before it answers it. */
  async findAgain (name: string): Promise<void> {
    const node = this.node(name)
    node.isUp = node.isGone = true
    for (const other of this.nodes.values()) {
      if (other !== node && other.cacheGroup !== undefined) await Promise.all([node.coherence.onPeer(other.self), other.coherence.onPeer(name)])
    }
  }

  /** A new ring, for the nodes named or for all. */
  setRing (ring: string[], ...names: string[]): void {
    for (const name of names.length > 0 ? names : this.nodes.keys()) {
      const node = this.node(name)
      node.ring = ring
      node.cacheGroup?.onRingChange()
      node.coherence.onRingChange()
      node.ringChangedAt = node.clock.now()
    }
  }
}

/** The network's clock, as one process has it: one that may be frozen. */
class NodeClock implements Clock {
  readonly #clock: FakeClock
  #frozen: PromiseWithResolvers<void> | undefined
  #late: Array<() => void> = []

  constructor (clock: FakeClock) {
    this.#clock = clock
  }

  /** Resolves when it is not frozen. */
  get awake (): Promise<void> | undefined {
    return this.#frozen?.promise
  }

  now (): number {
    return this.#clock.now()
  }

  setTimeout (task: () => void, ms: number): Timer {
    const timer = this.#clock.setTimeout(() => {
      if (this.#frozen === undefined) task()
      else this.#late.push(task)
    }, ms)
    return timer
  }

  clearTimeout (timer: Timer): void {
    this.#clock.clearTimeout(timer)
  }

  freeze (): void {
    this.#frozen = Promise.withResolvers()
  }

  thaw (): void {
    const late = this.#late
    this.#late = []
    this.#frozen?.resolve()
    this.#frozen = undefined
    for (const task of late) task()
  }
}

export class GroupNode implements Peers {
  isOpen = true
  /** Whether others can reach it. */
  isUp = true
  /** When it is not up: whether that is for certain the end of it. */
  isGone = true
  former: FormerOwner | undefined
  /** The one before it. */
  before: FormerOwner | undefined
  ring: string[]
  cacheGroup: CacheGroup<unknown> | undefined
  #handle: GroupHandle<unknown> | undefined
  readonly self: string
  readonly clock: NodeClock
  /** Whether this process was frozen is asked only of one that {@link mayFreeze}: for the others time may jump. */
  standing: Peers['standing'] = { until: Infinity, lapses: 0 }
  readonly coherence: Coherence
  readonly network: Others = this.#others()
  readonly mark = 0
  readonly #network: GroupNetwork
  readonly #member: Member
  /** By this node's clock. Until then it may have owned what it does not. */
  ringChangedAt = -Infinity
  readonly #groups = new Map<string, CacheGroup<unknown>>()
  /** Of this node at others. */
  readonly #leases = new Map<string, Lease>()
  /** Of others at this node, and until when. */
  readonly #holders = new Map<string, number>()

  constructor (network: GroupNetwork, self: string, ring: string[], index: number) {
    this.#network = network
    this.self = self
    this.ring = ring
    const peerId = peerIdFromString(PEER_IDS[index] ?? PEER_IDS[0])
    this.#member = { peerId, name: self, displayName: self, self: false, state: 'alive', weight: 1, incarnation: 0, multiaddrs: [] }
    this.clock = new NodeClock(network.clock)
    this.coherence = new Coherence({
      onlyAsks: () => false,
      ring: { self, has: id => this.ring.includes(id), others: () => this.ring.filter(id => id !== self), owner: () => this.owner(), successor: () => this.successor() },
      network: this.network,
      groups: this.#groups,
      ownedLately: () => this.clock.now() < this.ringChangedAt + LEASE,
      group: name => {
        const group = this.#groups.get(name)
        if (group === undefined) throw new GroupNotFoundError(name)
        return group
      },
      clock: this.clock,
      random: seeded(index),
      log: fakeLog()
    })
    this.coherence.start()
    this.coherence.standing.stop()
    this.coherence.standing.until = Infinity
  }

  /** From now on it answers from memory only if it was not frozen. */
  mayFreeze (): void {
    this.coherence.standing.start()
    this.standing = this.coherence.standing
  }

  lacksGroup (): void {}

  /** From now on its keys are the others', in this node's view. */
  lacksLoader (id: string): boolean {
    if (this.ring.includes(id)) this.#network.setRing(this.ring.filter(other => other !== id), this.self)
    return true
  }

  loaders (): readonly string[] {
    return []
  }

  /** As in cluster/view.ts, where this node is on the ring as long as it knows of nobody who loads the group. */
  loadedUnder (): GroupTerms | undefined {
    const group = this.cacheGroup
    return group === undefined || group.terms.hasLoader || this.isOwner() || this.ring.includes(this.self) ? undefined : group.terms
  }

  mayLoad: readonly string[] = []

  get peerId (): Member['peerId'] {
    return this.#member.peerId
  }

  /** The group of this node, as its callers have it. */
  get handle (): GroupHandle<unknown> {
    if (this.#handle === undefined) throw new Error(`${this.self} has no group`)
    return this.#handle
  }

  /** The group of this node; its loader says where it ran unless `options` has another. */
  group<V = string> (options: Omit<GroupOptions<V>, 'load'> & { load?: GroupOptions<V>['load'] | undefined } = {}, random: () => number = () => 0): GroupHandle<V> & Pick<CacheGroup<V>, 'serve' | 'close' | 'onTakeOverEnd'> {
    const settings = groupSettings<V>({ load: key => `${key} from ${this.self}` as V, ...options } as GroupOptions<V>)
    const { clock } = this
    const name = this.#network.groupName
    const group = new CacheGroup<V>({ name, settings, peers: this, clock, random, log: fakeLog() })
    this.cacheGroup = group as CacheGroup<unknown>
    this.#groups.set(name, this.cacheGroup)
    const handle = new GroupHandle<V>({ group, peers: this, clock, random })
    this.#handle = handle as GroupHandle<unknown>
    return Object.assign(handle, {
      serve: group.serve.bind(group),
      close: () => { group.close() },
      onTakeOverEnd: () => { group.onTakeOverEnd() }
    })
  }

  regain (): Promise<void> {
    return this.coherence.standing.regain()
  }

  owner (): string | undefined {
    return this.ring[0]
  }

  ownerAt (): string | undefined {
    return this.owner()
  }

  heirs (): ReadonlyMap<string, string> {
    return new Map()
  }

  get hasChanged (): boolean {
    return this.former !== undefined
  }

  hasLeft (id: string): boolean {
    return !this.members.includes(id)
  }

  successor (): string | undefined {
    return this.ring[1]
  }

  second (): string | undefined {
    return this.successor()
  }

  after (_key: string, member: string): string | undefined {
    return this.ring[this.ring.indexOf(member) + 1]
  }

  get members (): readonly string[] {
    return this.ring
  }

  isOwner (): boolean {
    return this.ring[0] === this.self
  }

  member (id: string): Member {
    if (!this.ring.includes(id)) throw new PeerUnreachableError(id, 'it is no member any more')
    return { ...this.#network.node(id).#member, self: id === this.self }
  }

  formerOwner (_key: string, id: string): FormerOwner {
    return this.formerOwners().find(former => former.id === id) ?? { id, since: this.#network.clock.now() - TAKE_OVER_WINDOW }
  }

  formerOwners (): readonly FormerOwner[] {
    return [this.former, this.before].filter(former => former !== undefined)
  }

  takeOverCheck ({ id, since }: FormerOwner, group: string, key: string, timeout: number, tags?: readonly string[]): ReturnType<Peers['takeOverCheck']> {
    return this.coherence.takeOverCheck.of(id, group, key, since, timeout, tags)
  }

  /** Whether the others say what was removed. */
  hearAll = async (): Promise<boolean> => false

  isTold (_key: string, since: number): boolean {
    const answerer = this.ring.find(id => this.#network.node(id).isUp || !this.#network.node(id).isGone)
    if (answerer === this.self) return true
    const lease = answerer === undefined ? undefined : this.#leases.get(answerer)
    return lease !== undefined && lease.isRunning(this.#network.clock.now()) && lease.since <= since
  }

  async #fetch (id: string, key: string, ask: Ask, { timeout, caller }: FetchOptions = {}): Promise<Value | undefined> {
    const there = new Cancellation()
    const over = Promise.withResolvers<never>()
    caller?.whenAborted(reason => {
      there.abort(reason)
      over.reject(reason)
    })
    const { clock } = this.#network
    const timer = timeout === undefined ? undefined : clock.setTimeout(() => { over.reject(new Error(`no answer within ${timeout} ms`)) }, timeout)
    const sentAt = clock.now()
    try {
      const value = await Promise.race([over.promise, this.#request(id, isMoved(ask) ? 'moved' : ask, key, async node => {
        if (node.cacheGroup === undefined) throw new GroupNotFoundError(this.#network.groupName)
        return toKeep(node.cacheGroup.serve(key, ask, there, this.self))
      })])
      return value === undefined ? undefined : { ...value, lease: this.#renew(id, sentAt) }
    } finally {
      if (timer !== undefined) clock.clearTimeout(timer)
    }
  }

  async touch (id: string): Promise<Lease | 'dead' | 'lost'> {
    const there = this.#network.node(id)
    if (!there.isUp) return there.isGone ? 'dead' : 'lost'
    return this.#renew(id, this.#network.clock.now())
  }

  stored (): void {}

  copied (): undefined {}

  remove (removal: Removal, signal?: AbortSignal): Promise<void> {
    return this.coherence.remove(removal, signal)
  }

  set (replacement: Replacement, wait: 'all' | 'owner', signal?: AbortSignal): Promise<void> {
    return this.coherence.set(replacement, wait, signal)
  }

  #renew (id: string, sentAt: number): Lease {
    const until = sentAt + LEASE
    const now = this.#network.clock.now()
    this.#network.node(id).#holders.set(this.self, now + LEASE)
    const known = this.#leases.get(id)
    if (known?.isRunning(now) === true) {
      known.until = Math.max(known.until, until)
      return known
    }
    const lease = new Lease(id, until)
    this.#leases.set(id, lease)
    return lease
  }

  /** What it does for the others. */
  #answers (): Answerers {
    const { coherence } = this
    return new Answerers(() => undefined)
      .on(REMOVE, (_peer, { ticket, removal, hop }) => coherence.serveRemove(ticket, removal, hop))
      .on(EXPIRE, (_peer, { ticket, removal, hop }) => coherence.serveRemove(ticket, removal, hop))
      .on(SET, (_peer, { ticket, replacement, hop }) => coherence.serveSet(ticket, replacement, hop))
      .on(STORE, (_peer, { ticket, replacement, hop }) => coherence.serveStore(ticket, replacement, hop))
      .on(FORGET, (peer, { ticket, removal }) => coherence.serveForget(peer, ticket, removal))
      .on(FORGET_EXPIRED, (peer, { ticket, removal }) => coherence.serveForget(peer, ticket, removal))
      .on(CATCH_UP, (_peer, elapsed) => coherence.serveCatchUp(elapsed))
      .on(CLAIM, (peer, { key, number }, stream) => this.cacheGroup?.grant(key, peer, stream, number) ?? 0)
      .on(SETTLE, (peer, { id, made }) => this.cacheGroup?.settle(id, peer, made) === true)
      .on(HOW_OLD, (_peer, { key }) => this.cacheGroup?.howOld(key))
      .on(WAITS, (_peer, { key }) => this.cacheGroup?.waitsOf(key) ?? [])
      .on(TAKE_MANY, (_peer, { keys }) => (this.cacheGroup as CacheGroup<unknown>).handMany(stringsOf(keys)))
      .on(KEYS, (_peer, { from, prefix }) => this.cacheGroup?.keysFrom(from, prefix) ?? { keys: [], next: 0 })
  }

  /** The other nodes, as this one talks to them. */
  #others (): Others {
    const node = (id: string): GroupNode => this.#network.node(id)
    return {
      peer: id => ({
        id,
        peerId: node(id).peerId,
        lease: this.#leases.get(id),
        lastContact: lastContactOf(this.#leases.get(id)),
        isGone: !node(id).isUp && node(id).isGone,
        ask: (_group, key, ask, receiver) => { this.#fetch(id, key, ask, { caller: receiver }).then(value => { receiver.answered(value) }, (err: unknown) => { receiver.failed(err) }) },
        fetch: (_group, key, ask, options) => this.#fetch(id, key, ask, options),
        call: (message, question) => this.#call(id, message, question),
        touch: () => this.touch(id),
        reached: () => {},
        avoid: () => { if (node(id).isUp) node(id).#leases.get(this.self)?.end() },
        endStreams: () => {}
      }),
      // nobody has streams to others than members here
      asked: () => [],
      holders: () => this.#holders,
      waiting: 0,
      // who cannot be reached does not hear of that either: its lease runs to its end
      endLeases: () => { for (const node of this.#network.nodes.values()) node.#leases.get(this.self)?.end() }
    }
  }

  async #call<Q, A> (id: string, message: Message<Q, A>, question: Q): Promise<A> {
    if (message.type === PING.type) return undefined as A
    if (message.type === GET_MANY.type) return this.#getMany(id, question as { keys: readonly string[] }) as A
    if (message.type === TAKE_MANY.type && !this.#network.asksForMany) throw new UnsupportedProtocolError('take_many')
    const there = this.#network.node(id)
    if (message.type === HELD.type) {
      if (!there.isUp) throw new PeerUnreachableError(id, 'it is down')
      return (this.#network.asksForMany && there.ring.join() === this.ring.join() ? there.cacheGroup?.heldFor(this.self, this.mark, (question as { most: number }).most) : undefined) as A
    }
    return this.#request(id, message.name.replace('_', '-') as Verb, whatIn(question), async node => await node.#answers().to(message.type)?.handle(this.self, question, { isClosed: false }) as A)
  }

  async #getMany (id: string, { keys }: { keys: readonly string[] }): Promise<FoundValues> {
    if (!this.#network.asksForMany) throw new UnsupportedProtocolError('get_many')
    const sentAt = this.#network.clock.now()
    const sent = ({ format, count, blocks: [bytes = new Uint8Array()] }: FoundValues): FoundValues => FoundValues.read(format, count, bytes)
    const found = await this.#request(id, 'get-many', keys.join(), async node => {
      const served = (node.cacheGroup as CacheGroup<unknown>).serveMany(keys)
      return sent(served instanceof Promise ? await served : served)
    })
    return Object.assign(found, { lease: this.#renew(id, sentAt) })
  }

  async #request<T> (id: string, verb: Verb, what: string, work: (node: GroupNode) => Promise<T>): Promise<T> {
    const { peerId } = this.#network.node(id)
    this.#network.requests.push(`${this.self}→${id} ${verb} ${what}`)
    await this.#network.beforeWork(this.self, id, verb)
    const there = this.#network.node(id)
    while (there.clock.awake !== undefined) await there.clock.awake
    if (!there.isUp) throw new PeerUnreachableError(id, 'it is down', undefined, there.isGone)
    let answer: { value: T } | RemoteFailure
    try {
      answer = { value: await work(there) }
    } catch (err) {
      const { status, message, details } = toFailure(err)
      answer = new RemoteFailure(status, message, details)
    }
    await this.#network.beforeAnswer(this.self, id, verb)
    if (!there.isUp) throw new PeerUnreachableError(id, 'the connection was lost')
    if (answer instanceof RemoteFailure) throw answer.toError(this.#network.groupName, what, peerId)
    return answer.value
  }
}

function lastContactOf (lease: Lease | undefined): number | undefined {
  return lease === undefined ? undefined : lease.until - LEASE
}

/** What a request is about, as tests name it. */
function whatIn (question: unknown): string {
  if (typeof question === 'number') return `${question}`
  const { removal, replacement, key, prefix = '' } = question as { removal?: Removal, replacement?: Replacement, key?: string, prefix?: string }
  if (removal !== undefined) return removal.kind === 'keys' ? removal.keys.join() : removal.kind === 'tag' ? `tag ${removal.tag}` : 'all'
  return replacement?.key ?? key ?? prefix
}

/** A promise that a test settles, and the loader that waits for it. */
export function gate<T = string> (): PromiseWithResolvers<T> & { calls: string[], load: (key: string) => Promise<T> } {
  const resolvers = Promise.withResolvers<T>()
  const calls: string[] = []
  return {
    ...resolvers,
    calls,
    load: key => {
      calls.push(key)
      return resolvers.promise
    }
  }
}
