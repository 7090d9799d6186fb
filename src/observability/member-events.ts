// Remembers which members came, left and died, as this one saw it, and who is still missing. Members tell each other,
// so that also the page of a member that has just started says what happened before.
//
// A dead member is missing until another member takes its place on the ring, or a new place. A newcomer of weight 0 may
// be waiting for a place (see transfer/succession.ts), or be a script that only asks. Only time tells which, so each
// one that comes after a death stands in for the dead member for a while.

import type { Clock } from '../util/clock.js'
import type { MemberEvent } from '../rpc/wire/figures.js'
import { dropOldest } from '../util/limits.js'

const MAX_EVENTS = 60
const MAX_MISSING = 100
/**
 * Members found within this many milliseconds of this member's start are not recorded as joining, unless an event was
 * recorded before: they were there already.
 */
const FINDING = 10_000
/** Milliseconds after which a newcomer has a place, unless it only asks. */
const PLACED_WITHIN = 90_000
/** Milliseconds that a member's replacement may be there before its death is known here. */
const NOTICED_WITHIN = 15_000

interface NotedMember { readonly name: string, readonly displayName: string, readonly id: string, readonly at: number }
interface Dead extends NotedMember { readonly place: string, readonly hadKeys: boolean }
/** `at` is when it joined, or took its place. */
interface Newcomer { readonly at: number, readonly hasPlace: boolean }

/** The display name of the dead member whose place another one takes, and how many milliseconds ago it died. */
export interface Replaced { readonly name: string, readonly ago: number }

export class MemberEvents {
  /** Changes with each event. */
  count = 1
  readonly #clock: Clock
  #startedAt: number
  /** The latest first. */
  readonly #events: Array<NotedMember & Pick<MemberEvent, 'kind'>> = []
  /** Members that died and were not replaced, by name, the first to die first. */
  readonly #dead = new Map<string, Dead>()
  /** Members that joined with weight 0 and have not yet replaced a member that had keys, by id. */
  readonly #newcomers = new Map<string, Newcomer>()
  /** By id, the last place that each member had: one that is about to leave holds it no more. */
  readonly #places = new Map<string, { readonly place: string, isHeld: boolean }>()

  constructor (clock: Clock) {
    this.#clock = clock
    this.#startedAt = clock.now()
  }

  /** How many are missing. */
  get missing (): number {
    return this.#missing().length
  }

  /** This member starts, perhaps anew. */
  start (): void {
    this.#startedAt = this.#clock.now()
    this.#newcomers.clear()
    this.#places.clear()
  }

  /** Records an event. @returns the dead member that a joining member replaces, if any */
  note (
    kind: MemberEvent['kind'],
    member: { name: string; displayName?: string; id: string; weight?: number }
  ): Replaced | undefined {
    const { name, displayName = name, id, weight = 1 } = member
    const at = this.#clock.now()
    const place = this.#places.get(id)?.place ?? name
    this.#places.delete(id)
    this.#newcomers.delete(id)
    // a member that has left in order, and is back under its name, takes its own place
    const isNew = kind === 'join' && this.#events.find(event => event.name === name)?.kind !== 'leave'
    const replaced = isNew ? this.#forget(this.#dead.get(name) ?? this.#firstDead(weight > 0)) : undefined
    // a member with a name waits for no place
    if (isNew && weight === 0 && name === id) this.#newcomers.set(id, { at, hasPlace: false })
    if (kind === 'fail') this.#died({ name, displayName, id, at, place, hadKeys: weight > 0 })
    else this.#dead.delete(name)
    // the page dismisses a member by its display name, but one without a name is listed under its id
    if (kind === 'dismiss') this.#dead.delete(id)
    if (kind === 'join' && this.#events.length === 0 && at - this.#startedAt < FINDING) return undefined
    this.#events.unshift({ kind, name, displayName, id, at })
    this.#events.length = Math.min(this.#events.length, MAX_EVENTS)
    this.count++
    return replaced
  }

  /**
   * Call this for each member when the ring has changed.
   *
   * @param place - its name on the ring: its id where it has no name, or the id of a member whose heir it is; undefined
   * = it has weight 0
   * @returns the dead member that it replaces, if any
   */
  onRing (id: string, place: string | undefined, isSelf = false): Replaced | undefined {
    const newcomer = this.#newcomers.get(id)
    if (place === undefined) {
      const last = this.#places.get(id)
      if (last !== undefined) last.isHeld = false
      // this member is not told that it has joined
      if (isSelf && newcomer === undefined) this.#newcomers.set(id, { at: this.#startedAt, hasPlace: false })
      return undefined
    }
    this.#places.set(id, { place, isHeld: true })
    const hasWaited = newcomer?.hasPlace === false
    const isNewPlace = hasWaited && place === id
    const replaced = this.#forget(
      [...this.#dead.values()].find(dead => dead.place === place) ?? (isNewPlace ? this.#firstDead(true) : undefined)
    )
    if (isNewPlace && replaced === undefined) this.#newcomers.set(id, { at: this.#clock.now(), hasPlace: true })
    else if (hasWaited) this.#newcomers.delete(id)
    return replaced
  }

  #died (dead: Dead): void {
    if ([...this.#places.values()].some(({ place, isHeld }) => isHeld && place === dead.place)) return
    const [early] = [...this.#newcomers].find(([, { at, hasPlace }]) => hasPlace && dead.at - at < NOTICED_WITHIN) ?? []
    if (early === undefined) this.#dead.set(dead.name, dead)
    else this.#newcomers.delete(early)
    dropOldest(this.#dead, MAX_MISSING)
  }

  /**
   * Picks the dead member that a new member replaces. A member with keys replaces any dead member; a member that only
   * asks replaces only another such member.
   */
  #firstDead (hasKeys: boolean): Dead | undefined {
    const all = [...this.#dead.values()]
    return all.find(({ hadKeys }) => hadKeys === hasKeys) ?? (hasKeys ? all[0] : undefined)
  }

  #forget (dead: Dead | undefined): Replaced | undefined {
    if (dead === undefined) return undefined
    this.#dead.delete(dead.name)
    this.count++
    return { name: dead.displayName, ago: this.#clock.now() - dead.at }
  }

  /** The dead members for which no newcomer stands in. */
  #missing (): Dead[] {
    const now = this.#clock.now()
    const waiting = [...this.#newcomers.values()].filter(({ at, hasPlace }) => !hasPlace && now - at < PLACED_WITHIN)
    const missing: Dead[] = []
    for (const dead of this.#dead.values()) {
      // a newcomer that waits when a member dies takes a place at once
      const standIn = dead.hadKeys ? waiting.findIndex(({ at }) => at >= dead.at) : -1
      if (standIn === -1) missing.push(dead)
      else waiting.splice(standIn, 1)
    }
    return missing
  }

  tell (): { events: MemberEvent[], missing: Array<Omit<MemberEvent, 'kind'>> } {
    const now = this.#clock.now()
    const told = ({ displayName: name, id, at }: NotedMember): Omit<MemberEvent, 'kind'> => ({
      name,
      id,
      ago: Math.round(now - at)
    })
    return {
      events: this.#events.map(event => ({ kind: event.kind, ...told(event) })),
      missing: this.#missing().map(told)
    }
  }
}
