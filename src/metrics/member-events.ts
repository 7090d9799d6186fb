// Remembers which members came, left and died, as this one saw it, and who is still missing. Members tell each other, so that also the page of a member that
// has just started says what happened before.

import type { Clock } from '../clock.js'
import type { MemberEvent } from '../wire/figures.js'

const MAX_EVENTS = 60
const MAX_MISSING = 100
/** Who is found within so many milliseconds of this member's own start was there before, as long as nobody has gone. */
const FINDING = 10_000

interface Known { readonly name: string, readonly id: string, readonly at: number }

export class MemberEvents {
  /** Changes with each event. */
  count = 1
  readonly #clock: Clock
  #startedAt: number
  /** The latest first. */
  readonly #events: Array<Known & Pick<MemberEvent, 'kind'>> = []
  /** Members that died, by name, the first to die first. */
  readonly #missing = new Map<string, Known>()

  constructor (clock: Clock) {
    this.#clock = clock
    this.#startedAt = clock.now()
  }

  /** How many are missing. */
  get missing (): number {
    return this.#missing.size
  }

  /** This member starts, perhaps anew. */
  start (): void {
    this.#startedAt = this.#clock.now()
  }

  /** @returns for a member that came: when the one died that it is, or whose place it takes */
  note (kind: MemberEvent['kind'], { name, id }: { name: string, id: string }): { readonly name: string, readonly ago: number } | undefined {
    const at = this.#clock.now()
    const before = kind === 'join' ? this.#replacedBy(name) : undefined
    if (kind === 'fail') this.#missing.set(name, { name, id, at })
    else this.#missing.delete(before?.name ?? name)
    for (const oldest of this.#missing.keys()) {
      if (this.#missing.size <= MAX_MISSING) break
      this.#missing.delete(oldest)
    }
    if (kind === 'join' && before === undefined && this.#events.length === 0 && at - this.#startedAt < FINDING) return undefined
    this.#events.unshift({ kind, name, id, at })
    this.#events.length = Math.min(this.#events.length, MAX_EVENTS)
    this.count++
    return before === undefined ? undefined : { name: before.name, ago: at - before.at }
  }

  /** The missing member whose place a newcomer takes. One that has left in order, and is back under its name, takes its own. */
  #replacedBy (name: string): Known | undefined {
    if (this.#events.find(event => event.name === name)?.kind === 'leave') return undefined
    return this.#missing.get(name) ?? this.#missing.values().next().value
  }

  tell (): { events: MemberEvent[], missing: Array<Omit<MemberEvent, 'kind'>> } {
    const now = this.#clock.now()
    const told = ({ name, id, at }: Known): Omit<MemberEvent, 'kind'> => ({ name, id, ago: Math.round(now - at) })
    return { events: this.#events.map(event => ({ kind: event.kind, ...told(event) })), missing: [...this.#missing.values()].map(told) }
  }
}
