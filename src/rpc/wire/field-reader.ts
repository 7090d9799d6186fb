// Reads the fields of a frame one after the other, and never past its end.

import { isUtf8 } from 'node:buffer'
import { ProtocolViolationError } from '../../base/errors.js'

/** The last short text that was ASCII. The name of a group or format repeats, and comparing is faster than decoding. */
let lastName = ''

/** Every method throws ProtocolViolationError when the frame ends before the field does. */
export class FieldReader {
  readonly #frame: Buffer
  #at: number

  /** @param at - where the first field begins */
  constructor (frame: Buffer, at: number) {
    this.#frame = frame
    this.#at = at
  }

  u8 (): number {
    return this.#frame.readUInt8(this.#take(1))
  }

  u16 (): number {
    return this.#frame.readUInt16BE(this.#take(2))
  }

  u32 (): number {
    return this.#frame.readUInt32BE(this.#take(4))
  }

  f64 (): number {
    return this.#frame.readDoubleBE(this.#take(8))
  }

  /** A text behind its length in 8 bits. */
  shortText (): string {
    const length = this.u8()
    let same = 0
    while (same < length && this.#frame[this.#at + same] === lastName.charCodeAt(same)) same++
    if (same === length && length === lastName.length) {
      this.#at += length
      return lastName
    }
    const text = this.#text(length)
    if (text.length === length) lastName = text
    return text
  }

  /** A text behind its length in 16 bits. */
  text (): string {
    return this.#text(this.u16())
  }

  restAsText (): string {
    return this.#text(this.#frame.length - this.#at)
  }

  /** A byte that is an index into `choices`. */
  oneOf<T> (choices: readonly T[]): T {
    const code = this.u8()
    const choice = choices[code]
    if (choice === undefined) {
      throw new ProtocolViolationError(`a code of ${code}, expected less than ${choices.length}`)
    }
    return choice
  }

  /** A view, to be copied if it is kept. */
  bytes (length: number): Buffer {
    return this.#frame.subarray(this.#take(length), this.#at)
  }

  /** All that is left: a view, to be copied if it is kept. */
  rest (): Buffer {
    return this.bytes(this.#frame.length - this.#at)
  }

  /** Where the next field begins. */
  get at (): number {
    return this.#at
  }

  /** @throws ProtocolViolationError unless the frame ends here */
  end (): void {
    if (this.#at !== this.#frame.length) {
      throw new ProtocolViolationError(`a frame of ${this.#frame.length} bytes whose fields end at ${this.#at}`)
    }
  }

  #take (bytes: number): number {
    const at = this.#at
    if (at + bytes > this.#frame.length) {
      throw new ProtocolViolationError(
        `a frame of ${this.#frame.length} bytes with a field that ends at ${at + bytes}`
      )
    }
    this.#at = at + bytes
    return at
  }

  /** Refuses invalid UTF-8: decoding would put U+FFFD in its place, so different keys would become one. */
  #text (bytes: number): string {
    const start = this.#take(bytes)
    const text = this.#frame.toString(undefined, start, this.#at)
    if (text.includes('\ufffd') && !isUtf8(this.#frame.subarray(start, this.#at))) {
      throw new ProtocolViolationError('a text that is not UTF-8')
    }
    return text
  }
}
