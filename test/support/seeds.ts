// Randomness that can be had again: a test that fails names its seed.

/** mulberry32: numbers from 0 to 1 that depend on the seed alone. */
export function seeded (seed: number): () => number {
  let state = seed >>> 0
  return () => {
    state = (state + 0x6d2b79f5) >>> 0
    let mixed = Math.imul(state ^ (state >>> 15), state | 1)
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61)
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32
  }
}

/** The seed of random tests. `npm run test:all` sets a new one for each run. */
export const SEED = Number(process.env['TEST_SEED'] ?? 1)

/** The seeds of tests that are cheap enough to repeat. */
export const SEEDS: readonly number[] = [SEED, SEED + 1]
