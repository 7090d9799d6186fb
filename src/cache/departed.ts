// The keys that have left a store lately. Their return tells the store how often they were used before, and how much room its new entries need.
//
// A store has new entries and proven ones (see entry-store.ts), and shares its room between them. If a key returns soon after it was dropped, a little more room would have
// saved the load. So each return of a new entry gives new entries more room, and each return of a proven one gives them less. A return counts 1 ÷ the remembered entries of its
// kind, so the share comes to rest where a byte more saves as many loads on either side.

/** Uses of a key are counted up to this number, the first one left out: a mark has three bits for them. */
export const MOST_USES = 7

/** Kinds of marks: why an entry left. */
const REMOVED = 0
const DROPPED_NEW = 1
const DROPPED_PROVEN = 2

const MARKS_TOGETHER = 4
/** A mark is 1 bit that says whether the entry was dropped for room, 3 bits of uses, and 12 bits of the key's hash. */
const DROPPED_BIT = 2 ** 15
const USES_SHIFT = 12
const HASH_BITS = 2 ** USES_SHIFT - 1
/** Marks at the front of a row that are from a short while ago. */
const LATELY = 2
/** Of the room, for new entries: at first, at least, and at most. */
const FIRST_SHARE = 0.2
const LEAST_SHARE = 0.05
const MOST_SHARE = 0.8
/** A return never counts more than with this part of all marks: a few of a kind say little. */
const LEAST_OF_A_KIND = 1 / 64

export class Departed {
  /** The part of the room that new entries may take. */
  newShare = FIRST_SHARE
  /** One for each key: one key in a thousand is taken for another. In rows of {@link MARKS_TOGETHER}, the newest first. 0 = none. */
  #marks = new Uint16Array(0)
  /** How many marks there are of each kind. */
  readonly #counts = [0, 0, 0]

  /**
   * Remembers a key that leaves.
   *
   * @param hash - the same in each process, so that the same gets lead to the same evictions
   * @param uses - after its first one, up to {@link MOST_USES}; 0 = the entry was new
   * @param isDropped - it leaves for lack of room
   * @param most - about so many keys are remembered. If there was room for fewer, all are forgotten
   */
  add (hash: number, uses: number, isDropped: boolean, most: number): void {
    if (this.#marks.length < most) {
      this.#marks = new Uint16Array(MARKS_TOGETHER * Math.ceil(1.25 * most / MARKS_TOGETHER))
      this.#counts.fill(0)
    }
    const marks = this.#marks
    const row = this.#row(hash)
    this.#count(marks[row + MARKS_TOGETHER - 1] as number, -1)
    for (let at = row + MARKS_TOGETHER - 1; at > row; at--) marks[at] = marks[at - 1] as number
    const mark = marks[row] = (isDropped ? DROPPED_BIT : 0) | uses << USES_SHIFT | markOf(hash)
    this.#count(mark, 1)
  }

  /** Forgets a key that is stored again. @returns its uses after the first one, this return included; 0 = it has not left lately */
  comesBack (hash: number): number {
    const row = this.#row(hash)
    const mark = markOf(hash)
    for (let at = row; at < row + MARKS_TOGETHER; at++) {
      const found = this.#marks[at] as number
      if ((found & HASH_BITS) !== mark) continue
      this.#marks[at] = 0
      this.#count(found, -1)
      const kind = kindOf(found)
      // a key that is written again and again, and never read, must not become popular by that
      if (kind === REMOVED) return Math.max(1, usesOf(found))
      if (at < row + LATELY) this.#learn(kind)
      return Math.min(MOST_USES, usesOf(found) + 1)
    }
    return 0
  }

  #learn (kind: number): void {
    const step = 1 / (this.#counts[kind] as number + LEAST_OF_A_KIND * this.#marks.length)
    this.newShare = Math.min(MOST_SHARE, Math.max(LEAST_SHARE, this.newShare + (kind === DROPPED_NEW ? step : -step)))
  }

  #count (mark: number, change: number): void {
    const kind = kindOf(mark)
    if (mark !== 0) this.#counts[kind] = this.#counts[kind] as number + change
  }

  /** By the upper bits: the lower ones are the mark. */
  #row (hash: number): number {
    return MARKS_TOGETHER * Math.floor((hash >>> 0) / 2 ** 32 * this.#marks.length / MARKS_TOGETHER)
  }
}

function markOf (hash: number): number {
  return hash & HASH_BITS || 1
}

function usesOf (mark: number): number {
  return mark >>> USES_SHIFT & MOST_USES
}

function kindOf (mark: number): number {
  return (mark & DROPPED_BIT) === 0 ? REMOVED : usesOf(mark) === 0 ? DROPPED_NEW : DROPPED_PROVEN
}
