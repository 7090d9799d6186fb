// Limits that `multicast-dns` lacks. Its decoder trusts a record that claims to be longer than its packet, and starts
// over at the first byte, up to 196,605 times: one datagram from anybody who reaches the port can end the process. And
// a timer asks the system for its interfaces, which throws when no file descriptor is left.
//
// Its socket also keeps the process running, which only the node's server should do: a script that calls `unref()` has
// to end.
//
// The package has no options for that. So this file parses incoming packets itself, and replaces a method and a
// listener. It leaves these two alone if they are not as expected.

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { MAX_PACKET_PARTS } from '../util/constants.js'
import { warnUnpatched } from './internals.js'
import type { MulticastDNS } from 'multicast-dns'
import type { Socket } from 'node:dgram'

/** What is relied on of `multicast-dns` 7, besides its documented interface. */
interface KnownMdns { update: () => void }

/** RFC 6762 §11. */
const MAX_HOPS = 255
/** Milliseconds between two looks at the interfaces of the machine. */
const UPDATE_INTERVAL = 5_000

/**
 * Call this in the tick in which `mdns` and `socket` were made, before a packet arrives. An error in a packet or in a
 * listener becomes a `warning` event of `mdns`.
 *
 * @param socket - the socket on which `mdns` listens
 */
export function limitMulticast (mdns: MulticastDNS, socket: Socket): void {
  socket.removeAllListeners('message')
  socket.on('message', (bytes, from) => {
    attempt(mdns, () => {
      const packet = readPacket(bytes)
      mdns.emit(packet.type, packet, from)
    })
  })
  socket.unref()
  const known = mdns as Partial<KnownMdns>
  const { update } = known
  // the package's 'listening' listener runs the first update, and sets a timer for the later ones
  const [onListening] = socket.listeners('listening')
  if (typeof update !== 'function' || onListening === undefined) {
    warnUnpatched('multicast-dns', 'a process that has no file descriptor left may end for it')
    return
  }
  const guarded = known.update = () => { attempt(mdns, update) }
  socket.off('listening', onListening as () => void)
  socket.on('listening', () => {
    socket.setMulticastTTL(MAX_HOPS)
    socket.setMulticastLoopback(true)
    guarded()
    const timer = setInterval(guarded, UPDATE_INTERVAL).unref()
    socket.once('close', () => { clearInterval(timer) })
  })
}

/**
 * Returns the UDP sockets that `work` creates and does not expose. Node announces each on a diagnostics channel. Each
 * socket is bound for this process alone: workers of node:cluster would share it, and each packet would reach only one
 * worker.
 */
export function socketsMadeBy (work: () => void): Socket[] {
  const sockets: Socket[] = []
  const onSocket = (message: unknown): void => {
    const { socket } = message as { socket: Socket }
    const bind = socket.bind.bind(socket)
    socket.bind = ((port: number, address?: string, onBound?: () => void) =>
      bind({ port, address, exclusive: true }, onBound)) as Socket['bind']
    sockets.push(socket)
  }
  subscribe('udp.socket', onSocket)
  try {
    work()
  } finally {
    unsubscribe('udp.socket', onSocket)
  }
  return sockets
}

function attempt (mdns: MulticastDNS, work: () => void): void {
  try {
    work()
  } catch (err) {
    mdns.emit('warning', err as Error)
  }
}

export interface Packet {
  type: 'query' | 'response'
  questions: Array<{ name: string }>
  answers: PacketRecord[]
  additionals: PacketRecord[]
}

/** Records of other types are left out. */
type PacketRecord =
  { type: 'PTR', name: string, data: string } |
  { type: 'TXT', name: string, data: Buffer[] }

/** RFC 1035 §4.1.1. */
const HEADER_BYTES = 12
const IS_RESPONSE = 0x8000
/** Bytes after the name of a question: type and class. */
const QUESTION_BYTES = 4
/** Bytes after the name of a record: type, class, time to live, and the length of its data. */
const RECORD_BYTES = 10
const LENGTH_AT = 8
const PTR = 12
const TXT = 16
/** A length byte of this value or more is a pointer: the name continues elsewhere in the packet, RFC 1035 §4.1.4. */
const POINTER = 0xc0
const POINTER_MASK = 0x3fff

/** @throws RangeError for a packet that is shorter than it says, or has more than MAX_PACKET_PARTS labels and texts */
export function readPacket (bytes: Buffer): Packet {
  const reader = new PacketReader(bytes)
  const type = (bytes.readUInt16BE(2) & IS_RESPONSE) === 0 ? 'query' : 'response'
  const questions = reader.questions(bytes.readUInt16BE(4))
  const [answers = [], , additionals = []] = [6, 8, 10].map(at => reader.records(bytes.readUInt16BE(at)))
  return { type, questions, answers, additionals }
}

class PacketReader {
  readonly #bytes: Buffer
  #at = HEADER_BYTES
  /**
   * Counts every read of a label or text, repeats included: names may point to the same labels again and again, or in a
   * cycle.
   */
  #parts = 0

  constructor (bytes: Buffer) {
    this.#bytes = bytes
  }

  /** @param count - the number that the header claims; the packet may end long before */
  questions (count: number): Array<{ name: string }> {
    const questions = []
    for (let i = 0; i < count; i++) {
      questions.push({ name: this.#name() })
      this.#take(QUESTION_BYTES)
    }
    return questions
  }

  /** @param count - as in {@link questions} */
  records (count: number): PacketRecord[] {
    const records: PacketRecord[] = []
    for (let i = 0; i < count; i++) {
      const name = this.#name()
      const head = this.#take(RECORD_BYTES)
      const type = this.#bytes.readUInt16BE(head)
      const length = this.#bytes.readUInt16BE(head + LENGTH_AT)
      const begin = this.#take(length)
      if (type === PTR) records.push({ type: 'PTR', name, data: this.#nameAt(begin).name })
      if (type === TXT) {
        records.push({ type: 'TXT', name, data: this.#texts(this.#bytes.subarray(begin, begin + length)) })
      }
    }
    return records
  }

  #name (): string {
    const { name, end } = this.#nameAt(this.#at)
    this.#at = end
    return name
  }

  #nameAt (at: number): { name: string, end: number } {
    const labels: string[] = []
    let end: number | undefined
    for (;;) {
      this.#count()
      const length = this.#bytes.readUInt8(at)
      if (length >= POINTER) {
        end ??= at + 2
        at = this.#bytes.readUInt16BE(at) & POINTER_MASK
      } else {
        at += 1 + length
        if (length === 0) return { name: labels.join('.'), end: end ?? at }
        labels.push(this.#bytes.toString('utf8', at - length, at))
      }
    }
  }

  #texts (data: Buffer): Buffer[] {
    const texts: Buffer[] = []
    for (let at = 0; at < data.length; at += 1 + data.readUInt8(at)) {
      this.#count()
      texts.push(data.subarray(at + 1, at + 1 + data.readUInt8(at)))
    }
    return texts
  }

  #count (): void {
    if (++this.#parts > MAX_PACKET_PARTS) {
      throw new RangeError(`a packet of more than ${MAX_PACKET_PARTS} labels and texts`)
    }
  }

  /** Skips `bytes` bytes. @returns the offset of the first one */
  #take (bytes: number): number {
    const at = this.#at
    if (at + bytes > this.#bytes.length) {
      throw new RangeError(`a packet of ${this.#bytes.length} bytes with a part that ends at ${at + bytes}`)
    }
    this.#at = at + bytes
    return at
  }
}
