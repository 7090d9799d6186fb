// What one member asks another one for.

import type { Lease } from '../cache/lease.js'

/**
 * - 'get': the value, as the owner. A member that does not own it in its own view may ask the owner once.
 * - 'forwarded': the value, wherever it comes from, but without asking anybody else.
 * - 'moved': the value if it is in memory because the member owned the key before. Never loads. With a number: a member that does
 *   not have it may ask those who owned the key before it, and so on so many times.
 * - 'look': where the value is in memory; see group/answers.ts. Never loads, and is counted nowhere.
 * - 'outdated': the value if it is old, however old, for who renews it; its `ttl` is its age, and `mayKeep` says that it may be answered in place of an error. Only for a member of protocol 1.1.
 * - 'load': what the loader of that member brings, as a rule for the owner of the key, which has none; see group/other-loaders.ts. 'reload': the same, where the owner has an old value. Only for a member of
 *   protocol 1.2.
 * - 'second': the value if it is in memory and may be answered, also as a second copy. Never loads. Only for a member of protocol 1.2.
 */
export type Ask = 'get' | 'forwarded' | 'look' | 'outdated' | 'load' | 'reload' | 'second' | MovedAsk

export type MovedAsk = 'moved' | 'moved 1' | 'moved 2' | 'moved 3'

/** How a new owner asks: the key may have gone through so many hands in a row. */
export const FIRST_MOVED: MovedAsk = 'moved 3'
/** Who has said what it has asks nobody else for more. */
export const LAST_MOVED: MovedAsk = 'moved'
/** Without an end members that remember different rings would ask each other in circles. */
const FURTHER: Readonly<Record<MovedAsk, MovedAsk | undefined>> = { 'moved 3': 'moved 2', 'moved 2': 'moved 1', 'moved 1': 'moved', moved: undefined }

export function isMoved (ask: Ask): ask is MovedAsk {
  return ask in FURTHER
}

/** How a member that was asked asks in its turn; undefined = it does not. */
export function further (ask: MovedAsk): MovedAsk | undefined {
  return FURTHER[ask]
}

/** An encoded value, and what travels with it. */
export interface Value {
  bytes: Uint8Array
  /** Milliseconds for which it is fresh; Infinity = as long as one likes; 0 = not any more. */
  ttl: number
  tags: readonly string[]
  /** Names how it was written; '' = its codec has no name; undefined = the answerer does not say it, being of protocol 1.0. */
  format?: string | undefined
  /** The answerer is the owner in its own view, so it tells the asker of removals: a copy may be kept. */
  mayKeep: boolean
  /** So many ask for it that a copy is worth its place. */
  isPopular: boolean
  /** Under which a copy may be served; set by the asking end. */
  lease?: Lease
}

/** What is answered: at once, with bytes that may lie in memory that is used on, or later, with bytes of its own. */
export type ServedValue = Value | undefined | Promise<Value | undefined>

/** An answer that may be used in a later tick than it was given in. */
export function toKeep (value: ServedValue): ServedValue {
  return value === undefined || value instanceof Promise ? value : { ...value, bytes: new Uint8Array(value.bytes) }
}
