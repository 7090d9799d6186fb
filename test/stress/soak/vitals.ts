// What of a process could grow without end: memory, handles, timers, listeners; and how late its event loop is.

import { getEventListeners } from 'node:events'
import { monitorEventLoopDelay } from 'node:perf_hooks'
import type { GroupStats, StandaloneGroupcache } from '../../../src/index.ts'
import type { WaitingTimers } from '../../support/timers.ts'

const MIB = 1024 * 1024

/** MiB, milliseconds and counts. */
export interface Vitals {
  rss: number
  /** What the heap retained at the last full garbage collection. */
  heap: number
  /** All memory outside of the heap that V8 knows of, array buffers included. */
  external: number
  buffers: number
  /** Sockets, servers, pipes and requests that are open. */
  handles: number
  sockets: number
  timers: number
  /** On the libp2p node, its connections and their streams, on the process, and on a signal that all gets share. */
  listeners: number
  streams: number
  connections: number
  members: number
  delayP99: number
  delayMax: number
  /** Of all groups, as they count themselves. */
  items: number
  bytes: number
  gets: number
  loads: number
}

export const VITALS: ReadonlyArray<keyof Vitals> = [
  'rss', 'heap', 'external', 'buffers', 'handles', 'sockets', 'timers', 'listeners', 'streams', 'connections',
  'members', 'delayP99', 'delayMax', 'items', 'bytes', 'gets', 'loads'
]

/** Something that says how many listeners it has for an event, as everything of libp2p does. */
interface Listened { listenerCount (event: string): number }

const NODE_EVENTS = [
  'peer:connect', 'peer:disconnect', 'peer:discovery', 'peer:identify', 'peer:update', 'connection:open',
  'connection:close', 'transport:listening', 'self:peer:update', 'start', 'stop'
]
const SERVICE_EVENTS = ['member:join', 'member:leave', 'member:fail', 'ring:change', 'handover:progress']
const CONNECTION_EVENTS = ['close', 'message', 'drain', 'remoteClose', 'stream', 'idle', 'closed']
const STREAM_EVENTS = ['message', 'drain', 'close', 'remoteCloseWrite', 'remoteCloseRead', 'idle']
const PUBSUB_EVENTS = [
  'message', 'subscription-change', 'gossipsub:message', 'gossipsub:heartbeat', 'gossipsub:graft', 'gossipsub:prune'
]

const LOOKS_PER_COLLECTION = 5

export class VitalSigns {
  readonly #node: StandaloneGroupcache
  readonly #timers: WaitingTimers
  readonly #signal: AbortSignal
  readonly #delay = monitorEventLoopDelay({ resolution: 10 })
  #retained = 0
  #looks = 0

  /** @param signal - one that many gets share */
  constructor (node: StandaloneGroupcache, signal: AbortSignal, timers: WaitingTimers) {
    this.#node = node
    this.#signal = signal
    this.#timers = timers
    this.#delay.enable()
  }

  end (): void {
    this.#delay.disable()
  }

  /** The delays are those since the last time. */
  now (): Vitals {
    if (this.#looks++ % LOOKS_PER_COLLECTION === 0) {
      globalThis.gc?.()
      this.#retained = process.memoryUsage().heapUsed
    }
    const { rss, external, arrayBuffers } = process.memoryUsage()
    // of timers it tells only those that keep the process alive
    const kinds = process.getActiveResourcesInfo().filter(kind => kind !== 'Timeout' && kind !== 'Immediate')
    const { members, groups } = this.#node.stats()
    const connections = this.#node.libp2p.getConnections()
    const streams = connections.flatMap(({ streams }) => streams)
    const total = (name: Exclude<keyof GroupStats, 'uncached'>): number =>
      Object.values(groups).reduce((sum, stats) => sum + stats[name], 0)
    const vitals: Vitals = {
      rss: rss / MIB,
      heap: this.#retained / MIB,
      external: external / MIB,
      buffers: arrayBuffers / MIB,
      handles: kinds.length,
      sockets: kinds.filter(kind => kind === 'TCPSocketWrap').length,
      timers: this.#timers.size,
      listeners: this.#listeners([...connections, ...streams]),
      streams: streams.length,
      connections: connections.length,
      members,
      delayP99: this.#delay.percentile(99) / 1e6,
      delayMax: this.#delay.max / 1e6,
      items: total('items') + total('hotItems'),
      bytes: (total('bytes') + total('hotBytes')) / MIB,
      gets: total('gets'),
      loads: total('loads')
    }
    this.#delay.reset()
    return vitals
  }

  /** How many of each kind are open. */
  kinds (): Record<string, number> {
    const kinds: Record<string, number> = {}
    for (const kind of process.getActiveResourcesInfo()) kinds[kind] = (kinds[kind] ?? 0) + 1
    return kinds
  }

  #listeners (network: readonly unknown[]): number {
    const { libp2p } = this.#node
    // what libp2p's own parts and this library listen to; the node itself passes it on
    const { events } = (libp2p as unknown as { components: { events: unknown } }).components
    const ofProcess = process.eventNames().reduce((sum, name) => sum + process.listenerCount(name), 0)
    const counts = [
      count(libp2p, NODE_EVENTS),
      count(events, NODE_EVENTS),
      count(this.#node, SERVICE_EVENTS),
      count(libp2p.services['pubsub'], PUBSUB_EVENTS),
      ...network.map(each => count(each, [...CONNECTION_EVENTS, ...STREAM_EVENTS])),
      getEventListeners(this.#signal, 'abort').length
    ]
    return counts.reduce((sum, each) => sum + each, ofProcess)
  }
}

function count (target: unknown, events: readonly string[]): number {
  if (typeof (target as Partial<Listened> | undefined)?.listenerCount !== 'function') return 0
  return [...new Set(events)].reduce((sum, event) => sum + (target as Listened).listenerCount(event), 0)
}
