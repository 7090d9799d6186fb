// If the network between two hosts loses large packets, this file sends small ones. Node has no option for the size of packets, but a write to an idle
// socket leaves at once, in a packet of its own. So long data is written piece by piece.
//
// libp2p has no option for that either. So this file replaces `write` of a connection's socket, if the connection has one.

import { Uint8ArrayList } from 'uint8arraylist'
import type { Connection } from '@libp2p/interface'
import type { Socket } from 'node:net'

/** Payload bytes of a packet, without headers. IPv6 requires every network to carry packets of 1,280 bytes. */
const PIECE_BYTES = 1_000
/** Milliseconds between two pieces: 200 KB a second. TCP allows ten packets in flight at first, so this pace also works between continents. */
const PAUSE = 5

/** The bytes that wait to be written, for each socket that sends small packets. */
const queues = new WeakMap<Socket, Uint8ArrayList>()

/** Bytes that wait on a connection because it sends small packets. */
export function waitingOn (connection: Connection): number {
  const socket = socketOf(connection)
  return socket === undefined ? 0 : queues.get(socket)?.byteLength ?? 0
}

function socketOf (connection: Connection): Socket | undefined {
  return (connection as unknown as { maConn?: { socket?: Socket } }).maConn?.socket
}

/** Makes a connection send only small packets while `isNeeded` returns true. */
export function sendSmall (connection: Connection, isNeeded: () => boolean): void {
  const socket = socketOf(connection)
  if (socket === undefined || queues.has(socket)) return
  const write: (bytes: Uint8Array) => boolean = socket.write.bind(socket)
  const waiting = new Uint8ArrayList()
  queues.set(socket, waiting)
  let isPausing = false
  const goOn = (): void => {
    isPausing = false
    if (!socket.writable) return
    if (waiting.byteLength === 0) {
      socket.emit('drain')
      return
    }
    const piece = waiting.subarray(0, Math.min(PIECE_BYTES, waiting.byteLength))
    waiting.consume(piece.byteLength)
    write(piece)
    isPausing = true
    setTimeout(goOn, PAUSE).unref()
  }
  socket.write = (bytes: Uint8Array | string): boolean => {
    if (typeof bytes === 'string' || (!isPausing && !isNeeded())) return write(bytes as Uint8Array)
    waiting.append(bytes)
    if (!isPausing) goOn()
    return false
  }
}
