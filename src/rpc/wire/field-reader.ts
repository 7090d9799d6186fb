// Reads the fields of a frame one after the other, and never past its end.

import { isAscii, isUtf8 } from 'node:buffer'
import { ProtocolViolationError } from '../../api/errors.js'
import { AsciiKeys } from '../../store/ascii-keys.js'
import { ASCII_END } from './field-writer.js'
import type { KeyList } from '../../store/ascii-keys.js'

/**
 * The short text that was read last. Mostly the next frame names the same group or format, and comparing is faster
 * than making a string.
 */
let lastName = ''

function isAsciiOf (text: string, frame: Uint8Array, at: number, bytes: number): boolean {
  if (text.length !== bytes) return false
  for (let i = 0; i < bytes; i++) {
    const letter = text.charCodeAt(i)
    if (letter >= ASCII_END || letter !== frame[at + i]) return false
  }
  return true
}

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
    const bytes = this.u8()
    if (isAsciiOf(lastName, this.#frame, this.#at, bytes)) this.#take(bytes)
    else lastName = this.#text(bytes)
    return lastName
  }

  /** A text behind its length in 16 bits. */
  text (): string {
    return this.#text(this.u16())
  }

  restAsText (): string {
    return this.#text(this.#frame.length - this.#at)
  }

  /** Bytes behind their length in 32 bits: a view, to be copied if they are kept. */
  longBytes (): Uint8Array {
    const bytes = this.u32()
    return new Uint8Array(this.#frame.buffer, this.#frame.byteOffset + this.#take(bytes), bytes)
  }

  /**
   * Reads a 16-bit count, each text's length in code units (16 bits each), and then all texts joined into one.
   * @param most - a higher count is refused
   */
  texts (most: number): KeyList {
    const count = this.u16()
    if (count === 0 || count > most) {
      throw new ProtocolViolationError(`${count} texts in a frame, expected 1 to ${most}`)
    }
    const lengths = this.#take(2 * count)
    const frame = this.#frame
    const starts = new Array<number>(count + 1)
    let units = starts[0] = 0
    for (let i = 0; i < count; i++) {
      starts[i + 1] = units += ((frame[lengths + 2 * i] as number) << 8) | (frame[lengths + 2 * i + 1] as number)
    }
    const bytes = this.u32()
    const joined = frame.subarray(this.#at, this.#at + bytes)
    if (bytes === units && isAscii(joined)) {
      this.#take(bytes)
      return new AsciiKeys(joined, starts)
    }
    const all = this.#text(bytes)
    if (units !== all.length) {
      throw new ProtocolViolationError(`texts of ${units} code units in all, expected ${all.length}`)
    }
    return Array.from({ length: count }, (_, i) => all.slice(starts[i], starts[i + 1]))
  }

  /** All that is left: a view, to be copied if it is kept. */
  rest (): Buffer {
    return this.#frame.subarray(this.#take(this.#frame.length - this.#at))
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
    const text = this.#frame.toString('utf8', start, this.#at)
    if (text.includes('\ufffd') && !isUtf8(this.#frame.subarray(start, this.#at))) {
      throw new ProtocolViolationError('a text that is not UTF-8')
    }
    return text
  }
}
