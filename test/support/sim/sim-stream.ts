// One end of a stream between two processes, as far as the RPC uses one: in order, with delay, held up
// while the network between them is cut.

import { COSTS } from './sim-cpu.ts'
import type { ConnectionEnd, Pipe } from './sim-connection.ts'
import type { Stream } from '@libp2p/interface'

type Listener = (event: { data: Uint8Array }) => void

const NOTHING = new Uint8Array(0)

export class SimStream {
  readonly protocol: string
  readonly writeBufferLength = 0
  readonly #end: ConnectionEnd
  readonly #pipe: Pipe
  readonly #listeners = new Map<string, Listener[]>()
  #other: SimStream | undefined
  #isOpener = false
  #isOpen = true
  #isPaused = false
  #unread: Uint8Array[] = []

  constructor (end: ConnectionEnd, protocol: string) {
    this.protocol = protocol
    this.#end = end
    this.#pipe = end.newPipe()
    end.streams.add(this)
    end.process.cpu?.spend(COSTS.stream)
  }

  get stream (): Stream {
    return this as unknown as Stream
  }

  get status (): Stream['status'] {
    return this.#isOpen ? 'open' : 'reset'
  }

  /** If this end sends requests, the peer gets to them only at this time, as if it were busy with earlier ones. */
  delayRequests (until: number): void {
    if (this.#isOpener) this.#pipe.lastAt = Math.max(this.#pipe.lastAt, until)
  }

  /** Call it on the end that opens the stream. */
  join (other: SimStream): void {
    this.#isOpener = true
    this.#other = other
    other.#other = this
  }

  addEventListener (type: string, listener: Listener): void {
    const listeners = this.#listeners.get(type)
    if (listeners === undefined) this.#listeners.set(type, [listener])
    else listeners.push(listener)
  }

  removeEventListener (type: string, listener: Listener): void {
    this.#listeners.set(type, (this.#listeners.get(type) ?? []).filter(each => each !== listener))
  }

  send (data: { subarray: () => Uint8Array }): boolean {
    if (!this.#isOpen) throw new Error('the stream is not open')
    // the sender uses its buffer on
    const bytes = Buffer.from(data.subarray())
    this.#end.transmit(() => { this.#other?.receive(bytes) }, this.#pipe, COSTS.byte * bytes.length)
    return true
  }

  abort (_reason: Error): void {
    if (!this.#isOpen) return
    this.#end.transmit(() => { this.#other?.reset() }, this.#pipe)
    this.reset()
  }

  receive (bytes: Uint8Array): void {
    if (!this.#isOpen) return
    if (this.#isPaused) this.#unread.push(bytes)
    else this.#dispatch('message', bytes)
  }

  /** It has ended, for a reason that the other end knows or will find out. */
  reset (): void {
    if (!this.#isOpen) return
    this.#isOpen = false
    this.#end.streams.delete(this)
    this.#dispatch('close', NOTHING)
  }

  pause (): void {
    this.#isPaused = true
  }

  resume (): void {
    this.#isPaused = false
    const unread = this.#unread
    this.#unread = []
    for (const bytes of unread) this.receive(bytes)
  }

  #dispatch (type: string, data: Uint8Array): void {
    for (const listener of this.#listeners.get(type) ?? []) listener({ data })
  }
}
