// Limits that `multicast-dns` lacks. Its decoder believes a record that claims to be longer than its packet, and goes on at the first byte, up to
// 196,605 times: one datagram of anybody who reaches the port ends the process. And a timer asks the system for its interfaces, which throws when
// no file descriptor is left.
//
// It keeps the process running, too, which is for the node's server to do: a script that calls `unref()` has to end.
//
// There are no options for that. So what comes to the socket is read by a reader of our own, and a method and a listener are replaced, where they are
// as they are known to be; where not, they are left alone.

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { MAX_PACKET_PARTS } from '../constants.js'
import { lapsed } from './lapsed.js'
import type { MulticastDNS } from 'multicast-dns'
import type { Socket } from 'node:dgram'

/** What is relied on of `multicast-dns` 7, beside its documented interface. */
interface KnownMdns { update: () => void }

/** RFC 6762 §11. */
const MOST_HOPS = 255
/** Milliseconds between two looks at the interfaces of the machine. */
const UPDATE_INTERVAL = 5_000

/**
 * To be called in the tick in which both were made, before anything comes. What goes wrong with a packet, or in who hears of it, is a `warning` of `mdns`.
 *
 * @param socket - what `mdns` listens at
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
  // the first one sets a timer for the others
  const [onListening] = socket.listeners('listening')
  if (typeof update !== 'function' || onListening === undefined) {
    lapsed('multicast-dns', 'a process that has no file descriptor left may end for it')
    return
  }
  const guarded = known.update = () => { attempt(mdns, update) }
  socket.off('listening', onListening as () => void)
  socket.on('listening', () => {
    socket.setMulticastTTL(MOST_HOPS)
    socket.setMulticastLoopback(true)
    guarded()
    const timer = setInterval(guarded, UPDATE_INTERVAL).unref()
    socket.once('close', () => { clearInterval(timer) })
  })
}

/** The UDP sockets that are made while `work` runs, which keeps them to itself: Node tells of each. */
export function socketsMadeBy (work: () => void): Socket[] {
  const sockets: Socket[] = []
  const onSocket = (message: unknown): void => { sockets.push((message as { socket: Socket }).socket) }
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
export type PacketRecord =
  { type: 'PTR', name: string, data: string } |
  { type: 'TXT', name: string, data: Buffer[] }

/** RFC 1035 §4.1.1. */
const HEADER_BYTES = 12
const IS_RESPONSE = 0x8000
/** Behind the name of a question: type and class. */
const QUESTION_BYTES = 4
/** Behind the name of a record: type, class, time to live, and the length of its data. */
const RECORD_BYTES = 10
const LENGTH_AT = 8
const PTR = 12
const TXT = 16
/** From this on a length is none: the name goes on elsewhere in the packet, RFC 1035 §4.1.4. */
const POINTER = 0xc0
const POINTER_MASK = 0x3fff

/** @throws RangeError for one that is shorter than it says, or has more than MAX_PACKET_PARTS labels and texts */
export function readPacket (bytes: Buffer): Packet {
  const reader = new PacketReader(bytes)
  const [flags, questions, answers, authorities, additionals] = [2, 4, 6, 8, 10].map(at => bytes.readUInt16BE(at)) as [number, number, number, number, number]
  const packet: Packet = { type: (flags & IS_RESPONSE) === 0 ? 'query' : 'response', questions: reader.questions(questions), answers: reader.records(answers), additionals: [] }
  reader.records(authorities)
  packet.additionals = reader.records(additionals)
  return packet
}

class PacketReader {
  readonly #bytes: Buffer
  #at = HEADER_BYTES
  /** What was read so far, and not what there is: names may lead to the same labels again and again, or in a circle. */
  #parts = 0

  constructor (bytes: Buffer) {
    this.#bytes = bytes
  }

  /** @param count - as the packet says, which may end long before */
  questions (count: number): Array<{ name: string }> {
    const questions = []
    for (let i = 0; i < count; i++) {
      questions.push({ name: this.#name() })
      this.#take(QUESTION_BYTES)
    }
    return questions
  }

  /** @param count - as of {@link questions} */
  records (count: number): PacketRecord[] {
    const records: PacketRecord[] = []
    for (let i = 0; i < count; i++) {
      const name = this.#name()
      const head = this.#take(RECORD_BYTES)
      const type = this.#bytes.readUInt16BE(head)
      const length = this.#bytes.readUInt16BE(head + LENGTH_AT)
      const begin = this.#take(length)
      if (type === PTR) records.push({ type: 'PTR', name, data: this.#nameAt(begin).name })
      if (type === TXT) records.push({ type: 'TXT', name, data: this.#texts(this.#bytes.subarray(begin, begin + length)) })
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
    if (++this.#parts > MAX_PACKET_PARTS) throw new RangeError(`a packet of more than ${MAX_PACKET_PARTS} labels and texts`)
  }

  /** @returns where what was taken begins */
  #take (bytes: number): number {
    const at = this.#at
    if (at + bytes > this.#bytes.length) throw new RangeError(`a packet of ${this.#bytes.length} bytes with a part that ends at ${at + bytes}`)
    this.#at = at + bytes
    return at
  }
}
