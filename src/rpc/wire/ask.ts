// What one member asks another one for.

import type { Lease } from '../../store/lease.js'

/**
 * - 'get': the value, as the owner. A member that does not own it in its own view may ask the owner once.
 * - 'forwarded': the value, wherever it comes from, but without asking anybody else.
 * - 'moved': the value if it is in memory because the member owned the key before. Never loads. With a number: a member
 *   that does not have it may ask the owners before it, to a depth of that number.
 * - 'look': where the value is in memory; see read/answers.ts. Never loads, and is counted nowhere.
 * - 'outdated': the stale value, however old, for the member that renews it; its `ttl` is its age, and `mayKeep` says
 *   that it may be served in place of an error.
 * - 'load': the result of that member's loader, usually for an owner that has no loader; see read/other-loaders.ts.
 *   'reload': the same, if the owner has a stale value.
 * - 'second': the value if it is in memory and may be served, even from a replica. Never loads.
 */
export type Ask = 'get' | 'forwarded' | 'look' | 'outdated' | 'load' | 'reload' | 'second' | MovedAsk

export type MovedAsk = 'moved' | 'moved 1' | 'moved 2' | 'moved 3'

/** A new owner starts with this ask: the key may have had that many more owners in a row. */
export const FIRST_MOVED: MovedAsk = 'moved 3'
/** Used for a former owner that has listed the keys it holds: it asks nobody else. */
export const LAST_MOVED: MovedAsk = 'moved'
/** The depth is limited, or members that remember different rings would ask each other in a cycle. */
const FURTHER: Readonly<Record<MovedAsk, MovedAsk | undefined>> = {
  'moved 3': 'moved 2',
  'moved 2': 'moved 1',
  'moved 1': 'moved',
  moved: undefined
}

export function isMoved (ask: Ask): ask is MovedAsk {
  return ask in FURTHER
}

/** The ask that the receiver passes on to earlier owners; undefined = it must not ask them. */
export function further (ask: MovedAsk): MovedAsk | undefined {
  return FURTHER[ask]
}

/** An encoded value, and what travels with it. */
export interface Value {
  bytes: Uint8Array
  /** Milliseconds for which it is fresh; Infinity = as long as one likes; 0 = not any more. */
  ttl: number
  tags: readonly string[]
  /** The codec's format; '' = the codec has no name. */
  format: string
  /** The answerer is the owner in its own view, so it notifies the asker of removals: a copy may be kept. */
  mayKeep: boolean
  /** The key is asked for so often that a copy is worth its memory. */
  isPopular: boolean
  /** The lease under which a copy may be served; set by the asking end. */
  lease?: Lease | undefined
}

/** An answer. An immediate one may point into memory that is reused; a promised one has its own bytes. */
export type ServedValue = Value | undefined | Promise<Value | undefined>

/** Copies the bytes of an immediate answer, so that it may be used in a later tick. */
export function toKeep (value: ServedValue): ServedValue {
  return value === undefined || value instanceof Promise ? value : { ...value, bytes: new Uint8Array(value.bytes) }
}
