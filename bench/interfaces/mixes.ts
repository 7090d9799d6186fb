// The rows in which every process reads popular values, and now and then removes the tag of one.

import assert from 'node:assert/strict'
import { generator, zipf } from '../zipf.ts'
import { ID_STEP, catalogue, type ShapeName } from './catalogue.ts'
import { forAll } from './operations.ts'
import type { Side } from './side.ts'

export interface Mix {
  readonly name: string
  readonly shape: ShapeName
  readonly readsPerWrite: number
  /** Of each process in one round. */
  readonly calls: number
}

/** Reads choose among this many values by Zipf's law, and writes choose evenly. */
const VALUES = 500
const CALLS = [['One row', 4_000], ['50 rows', 1_000]] as const
const READS_PER_WRITE = [10, 100, 1_000]

export const MIXES: readonly Mix[] = CALLS.flatMap(([shape, calls]) => READS_PER_WRITE.map(readsPerWrite =>
  ({ name: `${shape}: ${readsPerWrite.toLocaleString('en')} reads for each write`, shape, readsPerWrite, calls })))

/** Makes one process's calls of a round. The same seed gives both caches the same calls. */
export function runMix (side: Side, { shape, readsPerWrite, calls }: Mix, seed: number, scale: number): Promise<void> {
  const { idOf } = catalogue(scale)[shape]
  const random = generator(seed)
  const popular = zipf(VALUES, 1, random)
  return forAll(side, async () => {
    if (random() * (readsPerWrite + 1) < 1) {
      await side.removeTag(`product:${Math.floor(random() * VALUES) * ID_STEP}`)
    } else {
      const id = popular() * ID_STEP
      assert.equal(idOf(await side.call(shape, id)), id)
    }
  }, Array.from({ length: calls }, (_, i) => i))
}
