// The bars: removals that this member has applied, but that other members may not have applied yet. A value that it
// gets from them meanwhile may be outdated, and so may a value that it builds from one. So a flight that begins under a
// bar treats the removal as if it had arrived right after the flight began. machine.ts raises and lifts the bars.

import { ANY_TAG } from '../../model/reserved-tags.ts'
import { Dependents } from '../dependents.ts'
import { isKeyRemoval, type Announced, type KeyRemoval } from '../../model/removal.ts'

export class Bars {
  /** Each bar also covers the values that were built from what it names. */
  readonly dependents = new Dependents()
  /** The bars of tags and groups, in the lists that were raised together. Flights find them in flight-log.ts. */
  readonly #wide = new Set<readonly Announced[]>()
  /**
   * The barred removals of keys, by key. There may be thousands of bars, since each set has its own at the owner, but
   * one key has few.
   */
  readonly #byKey = new Map<string, readonly Announced[]>()
  readonly #overAll = new Set<() => void>()

  /**
   * The removals whose bars are raised.
   * @param key - leaves out those of other keys
   */
  all (key?: string): Announced[] {
    const ofKeys = key === undefined ? [...this.#byKey.values()].flat() : this.#byKey.get(key)
    return [...[...this.#wide].flat(), ...new Set(ofKeys)]
  }

  /** @returns a function that lifts the bar; for keys, optionally only from the values that were built from them */
  raise (removals: readonly Announced[]): (part?: 'dependents') => void {
    const wide = removals.filter(({ removal }) => !isKeyRemoval(removal))
    if (wide.length > 0) this.#wide.add(wide)
    const lifts: Array<() => void> = []
    // copies, because one removal may have several bars
    const copies: Array<Announced & { removal: KeyRemoval }> = []
    for (const { ticket, removal } of removals) {
      if (isKeyRemoval(removal)) {
        const copy = { ticket, removal }
        copies.push(copy)
        for (const key of removal.keys) this.#addToKey(key, copy)
      }
      lifts.push(this.dependents.log.raise(removal))
    }
    return part => {
      for (const lift of lifts.splice(0)) lift()
      if (part === 'dependents') return
      this.#wide.delete(wide)
      for (const copy of copies.splice(0)) for (const key of copy.removal.keys) this.#deleteFromKey(key, copy)
    }
  }

  #addToKey (key: string, bar: Announced): void {
    this.#byKey.set(key, this.#byKey.get(key)?.concat(bar) ?? [bar])
  }

  #deleteFromKey (key: string, bar: Announced): void {
    const others = this.#byKey.get(key)?.filter(each => each !== bar) ?? []
    if (others.length === 0) this.#byKey.delete(key)
    else this.#byKey.set(key, others)
  }

  /** Lifts all bars of removals, for a node that has stopped, and may start again. */
  clear (): void {
    this.#wide.clear()
    this.#byKey.clear()
    this.dependents.log.liftAll()
  }

  /** Bars all values. A member that no removal waits for must keep none. @returns a function that lifts the bar */
  raiseOverAll (): () => void {
    const lift = (): void => { this.#overAll.delete(lift) }
    this.#overAll.add(lift)
    return lift
  }

  /**
   * Whether a flight is barred, whatever tags its result has.
   * @param key - the key of a get. A load passes none, because bars over keys do not concern it: it reads the database,
   * or checks a value that it takes over against the log
   */
  isOver (group: string, key?: string): boolean {
    const ofKey = key === undefined ? undefined : this.#byKey.get(key)
    return this.#overAll.size > 0 || ofKey?.some(({ removal }) => removal.group === group) === true
  }

  /** Whether a bar may cover a value of a key, of which the tags are unknown. */
  mayCover (group: string, key: string): boolean {
    const { log } = this.dependents
    return this.isOver(group, key) || log.judge(group, [ANY_TAG], log.mark()) !== undefined
  }
}
