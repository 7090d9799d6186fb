// The times that the parts of a feed have to agree on, in milliseconds.

/** How often each process asks for a proof, and expires its results if it has none. */
export const TICK = 500

/**
 * When the next listener is asked too. A listener that is only slow keeps its place: the next would repeat its
 * removals, and double the load.
 */
export const HEDGE = {
  /** The listener shows no sign of life for this long. */
  stall: 350,
  /** It answers, but has waited this long for a mark, and its stream has delivered no change meanwhile. */
  streamStall: 250,
  /** It has no proof after this share of `maxLag`. */
  shareOfMaxLag: 1 / 4
}

/** A proof may be a tick old when it is asked for, the next comes a tick later, and a lapse begins a tick early. */
export const MIN_MAX_LAG = 4 * TICK
