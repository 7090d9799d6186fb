// The interface of a benchmark's contestants, and the keys and values that they all get.

export interface Work {
  /** The keys to get, in turn. The groupcache contestant picks keys that other members own. */
  readonly keys: readonly string[]
  /** Bytes of each value. */
  readonly size: number
}

export interface Contestant {
  /**
   * Runs `inFlight` loops for `ms` milliseconds, each waiting for its answer. Returns the answers per second.
   *
   * @throws when an answer is wrong
   */
  rate (inFlight: number, ms: number): Promise<number>
  /** Ends its processes, too. */
  close (): Promise<void>
}

export type Open = (work: Work) => Promise<Contestant>

/** A contestant's prerequisite is not installed. The message says how to install it. */
export class MissingError extends Error {
  override readonly name = 'MissingError'
}

/** Keys of one `getMany` or `mget`. */
const BATCH = 100
/** The total size of the values. It is far below every contestant's limit, so every get is a hit. */
const STORE_BYTES = 32 * 1024 * 1024
const MAX_KEYS = 10_000

/** How many keys are asked for when values have this size. */
export function keyCount (size: number): number {
  return Math.min(MAX_KEYS, Math.floor(STORE_BYTES / size))
}

/** Returns `count` keys that satisfy `isFit`. */
export function pickKeys (count: number, isFit: (key: string) => boolean): string[] {
  const keys: string[] = []
  for (let i = 0; keys.length < count; i++) {
    const key = `key:${String(i).padStart(15, '0')}`
    if (isFit(key)) keys.push(key)
  }
  return keys
}

export function batchesOf (keys: readonly string[]): string[][] {
  return Array.from({ length: Math.floor(keys.length / BATCH) }, (_, i) => keys.slice(i * BATCH, (i + 1) * BATCH))
}

export function valueOf (bytes: number): Uint8Array {
  return new Uint8Array(bytes).fill(120)
}

export function checkSize (value: Uint8Array | null | undefined, size: number): void {
  if (value?.byteLength !== size) {
    throw new Error(`expected a value of ${size} bytes, got ${value?.byteLength ?? 'none'}`)
  }
}

export function checkBatch (values: ReadonlyArray<Uint8Array | null>, size: number): void {
  if (values.length !== BATCH) throw new Error(`expected ${BATCH} values, got ${values.length}`)
  for (const value of values) checkSize(value, size)
}
