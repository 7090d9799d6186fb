// To count traffic, metrics replace methods of connections and streams. That disables the short way (short-cut.ts), and
// a get between members costs twice as much. So this file counts the traffic of our connections and request streams,
// and reports it once a second to stand-ins that the metrics watch instead.

import { systemClock } from '../util/clock.js'
import type { Metrics, MultiaddrConnection, Stream } from '@libp2p/interface'

/** Milliseconds. */
const TOLD_EVERY = 1_000

/** Bytes of a connection or a stream. */
export interface Traffic { sent: number, received: number }

type Socket = { readonly bytesWritten: number, readonly bytesRead: number } | undefined

/** Metrics get this instead of a connection or a stream. They count its `send` calls and its 'message' events. */
class StandIn extends EventTarget {
  readonly protocol: string
  readonly #told: Traffic = { sent: 0, received: 0 }

  constructor (protocol = '') {
    super()
    this.protocol = protocol
  }

  send (_data: unknown): boolean {
    return true
  }

  /** @param traffic - the totals so far */
  tell ({ sent, received }: Readonly<Traffic>): void {
    const told = this.#told
    if (sent > told.sent) this.send({ byteLength: sent - told.sent })
    if (received > told.received) {
      this.dispatchEvent(Object.assign(new Event('message'), { data: { byteLength: received - told.received } }))
    }
    Object.assign(told, { sent, received })
  }
}

/** Counters of the streams whose traffic our own code counts. */
const counted = new WeakMap<object, Traffic>()

/** The counters of a stream; undefined = there are no metrics, or they watch the stream directly. */
export function trafficOf (stream: Stream): Traffic | undefined {
  return counted.get(stream)
}

/**
 * Wraps a metrics factory so that the metrics do not patch our connections and streams.
 * @param isOurs - whether this package counts the traffic of a stream of a protocol
 */
export function meteredApart<C> (
  make: (components: C) => Metrics,
  isOurs: (protocol: string) => boolean
): (components: C) => Metrics {
  return components => apart(make(components), isOurs)
}

function apart (metrics: Metrics, isOurs: (protocol: string) => boolean): Metrics {
  const meters = new Meters()
  const replaced: Partial<Metrics> = {
    trackMultiaddrConnection: connection => {
      const socket = (connection as unknown as { socket?: Socket }).socket
      if (typeof socket?.bytesWritten !== 'number') {
        metrics.trackMultiaddrConnection(connection)
        return
      }
      const standIn = new StandIn()
      metrics.trackMultiaddrConnection(standIn as unknown as MultiaddrConnection)
      meters.add(connection, standIn, () => ({ sent: socket.bytesWritten, received: socket.bytesRead }))
    },
    trackProtocolStream: stream => {
      if (!isOurs(stream.protocol)) {
        metrics.trackProtocolStream(stream)
        return
      }
      const standIn = new StandIn(stream.protocol)
      const traffic = { sent: 0, received: 0 }
      metrics.trackProtocolStream(standIn as unknown as Stream)
      counted.set(stream, traffic)
      meters.add(stream, standIn, () => traffic)
    }
  }
  return new Proxy(metrics, {
    get (target, name) {
      const value: unknown = replaced[name as keyof Metrics] ?? Reflect.get(target, name, target)
      return typeof value === 'function' ? value.bind(target) as unknown : value
    }
  })
}

/** Reports the traffic of all open connections and streams once a second. Its timer stops when none is left. */
class Meters {
  readonly #tellers = new Set<() => void>()
  #isTicking = false

  add (what: Pick<EventTarget, 'addEventListener'>, standIn: StandIn, traffic: () => Readonly<Traffic>): void {
    const tell = (): void => { standIn.tell(traffic()) }
    this.#tellers.add(tell)
    what.addEventListener('close', () => {
      tell()
      this.#tellers.delete(tell)
    })
    if (!this.#isTicking) this.#next()
  }

  #next (): void {
    this.#isTicking = this.#tellers.size > 0
    if (!this.#isTicking) return
    systemClock.setTimeout(() => {
      for (const tell of this.#tellers) tell()
      this.#next()
    }, TOLD_EVERY)
  }
}
