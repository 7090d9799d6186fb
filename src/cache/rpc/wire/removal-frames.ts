// How many removals fit into one frame.

import { isKeyRemoval, namesOf, type Announced, type Removal } from '../../model/removal.ts'
import { MAX_BATCH_KEYS, MAX_BATCH_UNITS } from '../../model/limits.ts'

/** Counts the UTF-16 code units of a removal's names. A short one counts for more, which limits their number. */
export function weightOf (removal: Removal): number {
  const least = MAX_BATCH_UNITS / MAX_BATCH_KEYS
  let weight = 0
  for (const name of namesOf(removal)) weight += Math.max(least, removal.group.length + name.length)
  return weight
}

export function weightOfAll (removals: readonly Announced[]): number {
  let weight = 0
  for (const { removal } of removals) weight += weightOf(removal)
  return weight
}

/** Splits removals into frames, those of keys first. A frame has either only removals of keys, or none. */
export function framesByKind (removals: readonly Announced[]): Announced[][] {
  return [true, false].flatMap(areKeys =>
    inFrames(removals.filter(({ removal }) => isKeyRemoval(removal) === areKeys), ({ removal }) => weightOf(removal)))
}

/** Splits a list into parts that each fit into a frame. */
export function inFrames<T> (items: readonly T[], weigh: (item: T) => number): T[][] {
  const parts: T[][] = []
  let weight = Infinity
  for (const item of items) {
    const more = weigh(item)
    if ((weight += more) > MAX_BATCH_UNITS) {
      parts.push([])
      weight = more
    }
    parts.at(-1)?.push(item)
  }
  return parts
}
