// A value with bytes of its own, for the callers that still use GroupMemory.

import type { Lease } from './lease.js'

class HeldValue<V> {
  plain: V | undefined
  /** See {@link GroupStore.put}. */
  id = 0
  /** Decoded in advance for the next reader. */
  ahead: { value: V } | undefined
  asked = (_now: number): boolean => false
  readonly bytes: Uint8Array
  readonly tags: readonly string[]
  readonly freshUntil: number
  readonly lease: Lease | undefined

  constructor (bytes: Uint8Array, tags: readonly string[] = [], freshUntil = Infinity, lease?: Lease) {
    this.bytes = bytes
    this.tags = tags
    this.freshUntil = freshUntil
    this.lease = lease
  }

  get view (): Uint8Array {
    return this.bytes
  }

  isFresh (now: number): boolean {
    return now < this.freshUntil && (this.lease === undefined || this.lease.allowsServing(now))
  }

  ttl (now: number): number {
    return Math.max(0, this.freshUntil - now)
  }

  apart (): this {
    return this
  }
}

export { HeldValue as Entry }
