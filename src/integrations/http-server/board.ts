// Collects what one member shows on its status, its page and the command line: its cluster, its counts, its hottest
// keys, and its recent rates.

import { performance } from 'node:perf_hooks'
import { insiderOf, Refusal } from './context.js'
import { SIDE_DOOR_GROUPS } from '../../util/constants.js'
import { HotKeys } from '../internals.js'
import { dropOldest } from '../../util/limits.js'
import type { Door, DoorContext } from './context.js'
import type { GroupStats, Member } from '../../api/types/group.js'
import type { GroupcacheEvents } from '../../api/types/groupcache.js'

export interface MemberView {
  name: string
  displayName: string
  peerId: string
  self: boolean
  state: Member['state']
  weight: number
  incarnation: number
  multiaddrs: string[]
  /** The member's share of the keys, from 0 to 1, estimated from a sample of 4,096 keys. */
  share: number
  /** Milliseconds since this side door first saw the member, or since the member went. */
  since: number
}

/** The counts of one second, summed over this member's groups. */
export interface MemberRates {
  gets: number
  hits: number
  peerGets: number
  serverGets: number
  loads: number
  errors: number
}

export interface ClusterEvent {
  kind: 'join' | 'leave' | 'fail'
  name: string
  /** Milliseconds since the event. */
  ago: number
}

export interface Status {
  /** Tells a side door from other servers. */
  service: 'groupcache'
  cluster: string
  name: string
  displayName: string
  peerId: string
  /** Milliseconds since the side door opened. */
  uptime: number
  members: number
  connections: number
  served: string[]
  groups: Record<string, GroupStats>
  memory: { rss: number, heapUsed: number, cached: number }
}

export interface Snapshot extends Omit<Status, 'members'> {
  members: MemberView[]
  rates: MemberRates
  hottest: ReturnType<HotKeys['top']>
  events: ClusterEvent[]
}

const SECOND = 1_000
/** Seconds of rates that are remembered, for a page that was just opened. */
const HISTORY = 120
const SAMPLE_KEYS = Array.from({ length: 4_096 }, (_, i) => `share/${i}`)
const MAX_EVENTS = 50
/** Milliseconds for which a member that has gone is shown, unless the caller says otherwise. */
const GONE_SHOWN = 60_000
const MAX_GONE = 50
/** Seconds after which the counts of hot keys are halved. */
const HALF_LIFE = 10
const NO_RATES: MemberRates = { gets: 0, hits: 0, peerGets: 0, serverGets: 0, loads: 0, errors: 0 }

export class Board {
  /** One sample a second, the oldest first. */
  readonly history: MemberRates[] = []
  /** Counts the keys that clients ask for. */
  readonly sampler = new HotKeys()
  readonly #door: Pick<Door, 'settings' | 'groups'>
  readonly #openedAt = performance.now()
  readonly #firstSeen = new Map<string, number>()
  /** The members that have gone, by peer id, in the order in which they went. */
  readonly #gone = new Map<string, { member: Member, at: number }>()
  readonly #events: Array<{ kind: ClusterEvent['kind'], name: string, at: number }> = []
  readonly #listeners = new Set<() => void>()
  readonly #timer: NodeJS.Timeout
  readonly #undo: Array<() => void> = []
  #shares: Map<string, number> | undefined
  #totals: MemberRates
  #memory = { rss: 0, heapUsed: 0 }
  #seconds = 0

  constructor (door: Pick<Door, 'settings' | 'groups'>) {
    this.#door = door
    this.#totals = this.#sum()
    for (const kind of ['join', 'leave', 'fail'] as const) {
      this.#listen(`member:${kind}`, event => {
        this.#onMember(kind, event.detail)
      })
    }
    this.#listen('ring:change', () => {
      this.#shares = undefined
    })
    for (const member of door.settings.cache.members) this.#firstSeen.set(member.peerId.toString(), performance.now())
    this.#timer = setInterval(() => { this.#tick() }, SECOND).unref()
  }

  /** Sends `history` once, then a `snapshot` each second and at each change of members. */
  readonly tell: Begin = send => {
    send('history', this.history)
    send('snapshot', this.snapshot())
    return this.watch(() => { send('snapshot', this.snapshot()) })
  }

  /** Calls `listener` each second, and whenever a member comes or goes. @returns a function that unsubscribes */
  watch (listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => { this.#listeners.delete(listener) }
  }

  status (): Status {
    const { cache } = this.#door.settings
    const { members, connections } = cache.stats()
    const groups = this.#groups()
    const cached = Object.values(groups).reduce((sum, { bytes, hotBytes }) => sum + bytes + hotBytes, 0)
    return {
      service: 'groupcache',
      cluster: cache.cluster,
      name: cache.name,
      displayName: cache.displayName,
      peerId: cache.peerId.toString(),
      uptime: Math.round(performance.now() - this.#openedAt),
      members,
      connections,
      served: [...new Set([...this.#door.groups.keys(), ...insiderOf(this.#door).isStore ? Object.keys(groups) : []])],
      groups,
      memory: { ...this.#processMemory(), cached }
    }
  }

  /** Returns the members sorted by name, including those that went in the last `goneFor` milliseconds. */
  members (goneFor = GONE_SHOWN): MemberView[] {
    const now = performance.now()
    const shares = this.#shares ??= this.#share()
    const view = (member: Member, since: number): MemberView => {
      const { name, displayName, self, state, weight, incarnation } = member
      const peerId = member.peerId.toString()
      return {
        name,
        displayName,
        peerId,
        self,
        state,
        weight,
        incarnation,
        multiaddrs: member.multiaddrs.map(String),
        share: shares.get(peerId) ?? 0,
        since: Math.round(now - since)
      }
    }
    const present = this.#door.settings.cache.members.map(member =>
      view(member, this.#firstSeen.get(member.peerId.toString()) ?? now)
    )
    const gone = [...this.#gone.values()]
      .filter(({ at }) => now - at < goneFor)
      .map(({ member, at }) => view(member, at))
    return [...present, ...gone].sort((a, b) => a.displayName < b.displayName ? -1 : 1)
  }

  snapshot (): Snapshot {
    const now = performance.now()
    return {
      ...this.status(),
      members: this.members(),
      rates: this.history.at(-1) ?? NO_RATES,
      hottest: this.sampler.top(10).map(hot => ({ ...hot, gets: Math.ceil(hot.gets) })),
      events: this.#events.map(({ kind, name, at }) => ({ kind, name, ago: Math.round(now - at) }))
    }
  }

  close (): void {
    clearInterval(this.#timer)
    for (const undo of this.#undo) undo()
    this.#listeners.clear()
  }

  /** Returns the process's memory use, or the last known figures if the call fails: it needs a free file descriptor. */
  #processMemory (): Omit<Status['memory'], 'cached'> {
    try {
      const { rss, heapUsed } = process.memoryUsage()
      this.#memory = { rss, heapUsed }
    } catch {
      // event streams call this from a timer, where an uncaught error would end the process
    }
    return this.#memory
  }

  #listen <K extends keyof GroupcacheEvents> (name: K, listener: (event: GroupcacheEvents[K]) => void): void {
    const { cache } = this.#door.settings
    cache.addEventListener(name, listener)
    this.#undo.push(() => { cache.removeEventListener(name, listener) })
  }

  #onMember (kind: ClusterEvent['kind'], member: Member): void {
    const id = member.peerId.toString()
    const now = performance.now()
    this.#shares = undefined
    this.#events.unshift({ kind, name: member.name, at: now })
    this.#events.length = Math.min(this.#events.length, MAX_EVENTS)
    this.#gone.delete(id)
    if (kind === 'join') {
      this.#firstSeen.set(id, now)
    } else {
      this.#firstSeen.delete(id)
      this.#gone.set(id, { member: { ...member, state: kind === 'fail' ? 'dead' : 'left' }, at: now })
      dropOldest(this.#gone, MAX_GONE)
    }
    // several members and the ring may change together, and this may be the first of their events
    queueMicrotask(() => { this.#tell() })
  }

  #tick (): void {
    const totals = this.#sum()
    const last = this.#totals
    this.#totals = totals
    this.history.push(
      Object.fromEntries(
        Object.entries(totals).map(([name, count]) => [name, count - last[name as keyof MemberRates]])
      ) as unknown as MemberRates
    )
    if (this.history.length > HISTORY) this.history.shift()
    if (++this.#seconds % HALF_LIFE === 0) this.sampler.age(0.5)
    this.#tell()
  }

  #tell (): void {
    for (const listener of this.#listeners) listener()
  }

  /** All groups of the member, except those by which side doors talk to each other. */
  #groups (): Record<string, GroupStats> {
    return Object.fromEntries(
      Object.entries(this.#door.settings.cache.stats().groups).filter(([name]) => !SIDE_DOOR_GROUPS.includes(name))
    )
  }

  #sum (): MemberRates {
    const sum = { ...NO_RATES }
    for (const stats of Object.values(this.#groups())) {
      sum.gets += stats.gets
      sum.hits += stats.mainHits + stats.hotHits
      sum.peerGets += stats.peerGets
      sum.serverGets += stats.serverGets
      sum.loads += stats.loads
      sum.errors += stats.loadErrors + stats.peerErrors
    }
    return sum
  }

  #share (): Map<string, number> {
    const [served] = this.#door.groups.values()
    const insider = insiderOf(this.#door)
    const shares = new Map<string, number>()
    for (const key of SAMPLE_KEYS) {
      // not all members need have the groups of this side door
      const id = (insider.ownerOf(key) ?? served?.group.owner(key))?.peerId.toString()
      if (id !== undefined) shares.set(id, (shares.get(id) ?? 0) + 1 / SAMPLE_KEYS.length)
    }
    return shares
  }
}

const MAX_STREAMS = 64
/** Snapshots that may wait for a client that does not read. One more ends its stream. */
const MAX_WAITING = 16
const HEADERS = { 'Content-Type': 'text/event-stream', 'Cache-Control': 'no-store', 'X-Accel-Buffering': 'no' }

/** Starts sending named events through `send`. @returns a function that stops the sending */
type Begin = (send: (event: string, data: unknown) => void) => () => void

/** Server-sent events. */
export class EventStreams {
  readonly #ends = new Set<() => void>()

  /** @throws Refusal when too many are open */
  open (c: DoorContext, begin: Begin): Response {
    // an answer to HEAD has no body: nobody would read the stream
    if (c.req.method === 'HEAD') return c.body(null, 200, HEADERS)
    if (this.#ends.size >= MAX_STREAMS) {
      throw new Refusal(503, 'TooManyStreams', `there are ${MAX_STREAMS} streams of events already`)
    }
    let end = (): void => {}
    const stream = new ReadableStream<Uint8Array>({
      start: controller => {
        let isOver = false
        let endTelling = (): void => {}
        end = () => {
          isOver = true
          endTelling()
          if (this.#ends.delete(end)) controller.close()
        }
        this.#ends.add(end)
        endTelling = begin((event, data) => {
          if (isOver) return
          if ((controller.desiredSize ?? 0) <= 0) end()
          else controller.enqueue(Buffer.from(`event: ${event}\ndata: ${JSON.stringify(data)}\n\n`))
        })
        // the stream ended during `begin`, before `endTelling` was set
        if (isOver) endTelling()
      },
      cancel: () => {
        this.#ends.delete(end)
        end()
      }
    }, new CountQueuingStrategy({ highWaterMark: MAX_WAITING }))
    return c.body(stream, 200, HEADERS)
  }

  close (): void {
    for (const end of this.#ends) end()
  }
}
