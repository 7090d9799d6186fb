// Collects values of one group for one frame to another member, with the removals that they have outlived. From these
// the receiver can tell whether it knows of a later removal.

import { MAX_COPIES_BYTES } from '../util/constants.js'
import { MAX_COPIES } from '../rpc/messages/transfer.js'
import type { SentValue } from '../store/group-memory.js'
import type { Coherence } from '../invalidation/coherence.js'
import type { Copies } from '../rpc/messages/transfer.js'
import type { Ticket } from '../rpc/wire/removal.js'

/** The most values in one frame: the receiver handles them without a break. */
const MAX_CARGO = 512
/**
 * Estimated overhead of a value, beyond its key and bytes. Far less than the margin up to the size at which a frame is
 * cut.
 */
const HEAD_BYTES = 16

export class Cargo {
  readonly values: SentValue[] = []
  /** The approximate size of the frame. */
  bytes = 0
  readonly #group: string
  readonly #format: string
  readonly #valueOf: (key: string) => SentValue | undefined
  readonly #outlived: Coherence['takeOverCheck']['outlived']
  readonly #heard = new Set<Ticket>()

  /** @param valueOf - returns the value of a key, which is valid only in this tick */
  constructor (
    group: string,
    format: string,
    valueOf: (key: string) => SentValue | undefined,
    check: Pick<Coherence['takeOverCheck'], 'outlived'>
  ) {
    this.#group = group
    this.#format = format
    this.#valueOf = valueOf
    this.#outlived = (...value) => check.outlived(...value)
  }

  /** Adds the value of a key, if it is still in memory. @returns whether there was room for it */
  add (key: string): boolean {
    const value = this.#valueOf(key)
    if (value === undefined) return true
    const bytes = HEAD_BYTES + 3 * key.length + value.tags.join().length + value.bytes.byteLength
    if (this.values.length > 0 && (this.bytes + bytes > MAX_COPIES_BYTES || this.values.length === MAX_CARGO)) {
      return false
    }
    for (const ticket of this.#outlived(this.#group, key, value.tags)) this.#heard.add(ticket)
    this.values.push(value)
    this.bytes += bytes
    return true
  }

  /** The frame's content. The caller must write it in this tick. */
  get content (): Omit<Copies, 'bond'> {
    return {
      group: this.#group,
      format: this.#format,
      heard: [...this.#heard].slice(0, MAX_COPIES),
      values: this.values
    }
  }
}
