// The keys of a request, as the bytes in which they arrived. An owner finds them without making strings.

export class AsciiKeys {
  /** Holds all keys, one after the other. A view of the request, valid in this tick only. */
  readonly #bytes: Buffer
  /** The same memory, to read four letters at a time. */
  readonly letters: DataView
  /** Where each key begins in `letters`, and then where the last key ends. */
  readonly starts: readonly number[]

  constructor (bytes: Buffer, starts: readonly number[]) {
    this.#bytes = bytes
    this.letters = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    this.starts = starts
  }

  get length (): number {
    return this.starts.length - 1
  }

  at (index: number): string {
    return this.#bytes.toString('latin1', this.starts[index], this.starts[index + 1])
  }
}

export type KeyList = readonly string[] | AsciiKeys

/** The keys as strings, which stay valid. */
export function stringsOf (keys: KeyList): readonly string[] {
  return keys instanceof AsciiKeys ? Array.from({ length: keys.length }, (_, i) => keys.at(i)) : keys
}
