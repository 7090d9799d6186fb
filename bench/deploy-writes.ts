// The writes of bench/deploy.ts: a database of versions, sets at a steady rate, and the check for stale reads.

import { generator, zipf } from './zipf.ts'
import type { Read } from './deploy-member.ts'

export interface Writer {
  /** @returns when the set resolved, on the clock of {@link Read.began}; undefined if it did not */
  set (key: string, version: number): Promise<number | undefined>
}

export class Writes {
  readonly #keys: number
  readonly #rank: () => number
  readonly #versions = new Map<string, number>()
  /** For each key, the times at which its sets resolved. Index i has that of version i + 1. */
  readonly #resolved = new Map<string, number[]>()
  /**
   * Keys whose set is running, or failed and may still arrive. Of two overlapping sets either may win, so these get no
   * other.
   */
  readonly #busy = new Set<string>()

  constructor (keys: number, seed: number) {
    this.#keys = keys
    this.#rank = zipf(keys, 1, generator(seed))
  }

  /** What a loader reads from the database. */
  versionOf (key: string): number {
    return this.#versions.get(key) ?? 0
  }

  /**
   * Starts `rate` sets per second, which the writers make in turn.
   *
   * @returns a function that stops them, and resolves with the number of sets when the last one is over
   */
  start (rate: number, writers: () => readonly Writer[]): () => Promise<number> {
    const began = performance.now()
    const sets: Array<Promise<void>> = []
    const timer = setInterval(() => {
      const available = writers()
      const due = (performance.now() - began) * rate / 1_000
      while (sets.length < due && available.length > 0 && this.#busy.size < this.#keys) {
        const key = `key ${this.#rank()}`
        if (!this.#busy.has(key)) sets.push(this.#write(key, available[sets.length % available.length] as Writer))
      }
    }, 5)
    return async () => {
      clearInterval(timer)
      return (await Promise.all(sets)).length
    }
  }

  /** A read is stale if the set of a later version had resolved before its get began. @returns a line for each */
  staleAmong (reads: readonly Read[]): string[] {
    return reads.flatMap(({ key, version, began }) => {
      const replacedAt = this.#resolved.get(key)?.[version] ?? Infinity
      return replacedAt < began
        ? `stale: version ${version} of ${key}, read ${began - replacedAt} µs after the next set resolved`
        : []
    })
  }

  /** First the database, then the cache. */
  async #write (key: string, writer: Writer): Promise<void> {
    const version = this.versionOf(key) + 1
    this.#busy.add(key)
    this.#versions.set(key, version)
    const resolvedAt = await writer.set(key, version)
    if (resolvedAt === undefined) return
    const times = this.#resolved.get(key) ?? []
    this.#resolved.set(key, times)
    times.push(resolvedAt)
    this.#busy.delete(key)
  }
}
