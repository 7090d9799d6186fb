// Remembers which members came, left and died, as this one saw it, and who is still missing. Members tell each other, so that also the page of a member that
// has just started says what happened before.

import type { Clock } from '../clock.js'
import type { MemberEvent } from '../wire/figures.js'

const MAX_EVENTS = 60
const MAX_MISSING = 100
/** Who is found within so many milliseconds of this member's own start was there before, as long as nobody has gone. */
const FINDING = 10_000
/** Who comes within so many milliseconds after another one has left in order has its place. */
const REPLACED_WITHIN = 180_000

interface Known { readonly name: string, readonly id: string, readonly at: number, readonly onlyAsks: boolean }

export class MemberEvents {
  /** Changes with each event. */
  count = 1
  readonly #clock: Clock
  #startedAt: number
  /** The latest first. */
  readonly #events: Array<Known & Pick<MemberEvent, 'kind'>> = []
  /** Members that died, by name, the first to die first. */
  readonly #missing = new Map<string, Known>()
  /** Members that have left in order while another one was missing, and whose places nobody has taken. */
  #left: Known[] = []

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
  note (kind: MemberEvent['kind'], { name, id, weight }: { name: string, id: string, weight?: number }): { readonly name: string, readonly ago: number } | undefined {
    const at = this.#clock.now()
    const member = { name, id, at, onlyAsks: weight === 0 }
    const before = kind === 'join' ? this.#replacedBy(member) : undefined
    if (kind === 'fail') this.#missing.set(name, member)
    else this.#missing.delete(before?.name ?? name)
    if (this.#missing.size === 0) this.#left = []
    else if (kind === 'leave') this.#left = [...this.#left, member].slice(-MAX_MISSING)
    for (const oldest of this.#missing.keys()) {
      if (this.#missing.size <= MAX_MISSING) break
      this.#missing.delete(oldest)
    }
    if (kind === 'join' && before === undefined && this.#events.length === 0 && at - this.#startedAt < FINDING) return undefined
    this.#events.unshift({ kind, ...member })
    this.#events.length = Math.min(this.#events.length, MAX_EVENTS)
    this.count++
    return before === undefined ? undefined : { name: before.name, ago: at - before.at }
  }

  /** The missing member whose place a newcomer takes. Nobody's, where it takes that of one that has left in order. */
  #replacedBy ({ name, at, onlyAsks }: Known): Known | undefined {
    if (this.#missing.has(name)) return this.#missing.get(name)
    const left = this.#left.find(other => other.name === name) ?? this.#left.find(other => other.onlyAsks === onlyAsks && at - other.at < REPLACED_WITHIN)
    this.#left = this.#left.filter(other => other !== left)
    return left === undefined ? [...this.#missing.values()].find(other => other.onlyAsks === onlyAsks) : undefined
  }

  tell (): { events: MemberEvent[], missing: Array<Omit<MemberEvent, 'kind'>> } {
    const now = this.#clock.now()
    const told = ({ name, id, at }: Known): Omit<MemberEvent, 'kind'> => ({ name, id, ago: Math.round(now - at) })
    return { events: this.#events.map(event => ({ kind: event.kind, ...told(event) })), missing: [...this.#missing.values()].map(told) }
  }
}
