// A body that is read twice: by the client, as it arrives, and by the cache, once it is complete. A body that is too
// large for the cache goes to the client alone, as fast as the client reads.

import type { BodyStream } from './body.js'

export class Spool implements BodyStream {
  /** The whole body; undefined if it exceeds `maxBytes`. Rejects when the origin breaks off. */
  readonly whole: Promise<Uint8Array | undefined>
  readonly #parts: Uint8Array[] = []
  readonly #source: BodyStream
  #at = 0
  #isBuffering = true
  #hasReader = true
  #end: { err?: Error } | undefined
  #wake: (() => void) | undefined

  constructor (source: BodyStream, maxBytes: number) {
    this.#source = source
    this.whole = this.#fill(maxBytes)
    // the client gets the error with its next read
    this.whole.catch(() => {})
  }

  async next (): Promise<IteratorResult<Uint8Array, unknown>> {
    while (this.#isBuffering && this.#at === this.#parts.length && this.#end === undefined) {
      await new Promise<void>(resolve => { this.#wake = resolve })
    }
    const value = this.#parts[this.#at]
    if (value === undefined) {
      if (this.#end === undefined) return this.#source.next()
      if (this.#end.err !== undefined) throw this.#end.err
      return { done: true, value }
    }
    if (this.#isBuffering) this.#at++
    else this.#parts.shift()
    return { done: false, value }
  }

  return (): void {
    this.#hasReader = false
    if (!this.#isBuffering) void this.#source.return?.()
  }

  async #fill (maxBytes: number): Promise<Uint8Array | undefined> {
    try {
      for (let length = 0; ;) {
        const { done, value } = await this.#source.next()
        if (done === true) {
          this.#end = {}
          return Buffer.concat(this.#parts, length)
        }
        this.#parts.push(value)
        length += value.byteLength
        if (length > maxBytes) break
        this.#wake?.()
      }
      this.#isBuffering = false
      this.#parts.splice(0, this.#at)
      this.#at = 0
      if (!this.#hasReader) this.return()
      return undefined
    } catch (err) {
      this.#end = { err: err as Error }
      throw err
    } finally {
      this.#wake?.()
    }
  }
}
