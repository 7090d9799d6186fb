// Gets of many keys, waited for together: one promise for all of them, and one question to each owner for what it has in memory. What is not there takes
// the way of a single get: many begin in one tick, so that the keys of one owner travel together. No more are under way than members work on at a time, so that a long batch takes its time instead of being refused.

import { nextRound } from '../clock.js'
import { MAX_ASKED_UNITS, MAX_BATCH_KEYS } from '../constants.js'
import { OverloadedError } from '../errors.js'
import { checkKey } from './cache-group.js'
import type { Entry } from '../cache/entry.js'
import type { Flight, Listener } from '../flight/flights.js'
import type { CacheGroup, Part } from './cache-group.js'
import type { Found } from './remote-reads.js'

export class Batch<V> implements Listener<Entry<V>> {
  /** Resolves when all have an outcome; rejects with the first failure, if one ends it. */
  readonly settled: Promise<void>
  readonly #group: CacheGroup<V>
  readonly #keys: readonly unknown[]
  readonly #endsAtFailure: boolean
  readonly #values: V[]
  readonly #failures = new Map<number, unknown>()
  /** Keys that are there a second time: their places, and the first one's. */
  readonly #repeated: Array<readonly [number, number]> = []
  /** By index: those that are waited for. */
  readonly #flights: Array<Pick<Flight<Entry<V>>, 'leave'> | undefined> = []
  /** By owner: what is to be asked for when all have begun. */
  readonly #parts = new Map<string, PartOfBatch<V>>()
  readonly #resolve: () => void
  readonly #reject: (err: unknown) => void
  #left: number
  /** Different keys, by the index where they stand first, that have not begun; the next one last. */
  #waiting: number[] = []
  #underWay = 0
  /** The most that are under way at a time: fewer, once some were refused. */
  #most = MAX_BATCH_KEYS
  #isBeginning = false
  /** Keys that may begin before others have had their turn: what is in memory ends at once, and so may a load. */
  #mayBegin = MAX_BATCH_KEYS
  /** Nobody waits for the rest. */
  #isOver = false

  /** @param endsAtFailure - one failure is the failure of all */
  constructor (group: CacheGroup<V>, keys: readonly unknown[], endsAtFailure: boolean) {
    this.#group = group
    this.#keys = keys
    this.#endsAtFailure = endsAtFailure
    this.#left = keys.length
    this.#values = new Array<V>(keys.length)
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    this.settled = promise
    this.#resolve = resolve
    this.#reject = reject
  }

  /** To be called once. A bad key fails alone. */
  begin (): void {
    if (this.#left === 0) this.#resolve()
    // a Set takes half the time of the Map that says where. A value that its reader may change is another one for each place
    const isEachOnce = this.#group.settings.clone !== false || new Set(this.#keys).size === this.#keys.length
    if (isEachOnce) for (let i = this.#keys.length - 1; i >= 0; i--) this.#waiting.push(i)
    else this.#waiting = this.#findRepeated().reverse()
    this.#left = this.#waiting.length
    this.#beginSome()
  }

  /** @returns where each key stands first */
  #findRepeated (): number[] {
    const firsts = new Map<unknown, number>()
    // not forEach(): what is missing in an array is no key, and is not to be passed over
    for (let i = 0; i < this.#keys.length; i++) {
      const key = this.#keys[i]
      const first = firsts.get(key)
      if (first === undefined) firsts.set(key, i)
      else this.#repeated.push([i, first])
    }
    return [...firsts.values()]
  }

  /** Begins as many as may be under way, once half of them have ended: few at a time would be a request for each. */
  #beginSome (): void {
    if (this.#isBeginning || this.#mayBegin === 0 || !this.#hasRoom) return
    this.#isBeginning = true
    /** {@link Clock.now}: of all that begin here. */
    let now: number | undefined
    for (; this.#underWay < this.#most && this.#mayBegin > 0; this.#mayBegin--) {
      const index = this.#waiting.pop()
      if (index === undefined) break
      this.#underWay++
      try {
        const key = this.#keys[index]
        checkKey(key)
        now = now === undefined ? this.#group.begin() : this.#group.beginAnother(now)
        this.#get(index, key, now)
      } catch (err) {
        this.#fail(index, err)
      }
    }
    for (const part of this.#parts.values()) part.ask()
    this.#parts.clear()
    this.#isBeginning = false
    // keys that were refused at once have made room, and nothing may be under way that would begin the next ones
    if (this.#mayBegin > 0 && !this.#hasRoom) return
    this.#mayBegin = 0
    nextRound(() => {
      this.#mayBegin = MAX_BATCH_KEYS
      this.#beginSome()
    })
  }

  /** Keys wait, and at most half as many are under way as may be. */
  get #hasRoom (): boolean {
    return this.#waiting.length > 0 && this.#underWay <= this.#most / 2
  }

  #get (index: number, key: string, now: number): void {
    const group = this.#group
    const entry = group.inMemory(key, now)
    if (entry !== undefined) {
      this.#land(index, entry)
      return
    }
    const owner = group.ownerToAsk(key, now)
    if (owner === undefined) {
      this.#getAlone(index, key, now)
      return
    }
    let part = this.#parts.get(owner)
    if (part?.hasRoomFor(key) === false) {
      part.ask()
      part = undefined
    }
    if (part === undefined) this.#parts.set(owner, part = new PartOfBatch(group, owner, this.#partEvents))
    part.add(index, key)
    this.#flights[index] = part
  }

  #getAlone (index: number, key: string, now: number): void {
    const flight = this.#group.flightFor(key, now)
    this.#flights[index] = flight
    flight.tell(this, index)
  }

  /** What becomes of keys that were asked for together, unless the batch has left them. */
  readonly #partEvents: PartEvents<V> = {
    isWanted: index => this.#flights[index] !== undefined,
    got: (index, value) => { this.#have(index, value) },
    failed: (index, err) => { this.#fail(index, err) },
    getAlone: (index, key, now) => {
      try {
        this.#getAlone(index, key, now)
      } catch (err) {
        this.#fail(index, err)
      }
    }
  }

  /** For flights: those that the batch has left tell it as well. */
  landed (index: number, entry: Entry<V>): void {
    if (this.#flights[index] !== undefined) this.#land(index, entry)
  }

  /** As {@link landed}. */
  failed (index: number, err: unknown): void {
    if (this.#flights[index] !== undefined) this.#fail(index, err)
  }

  /** Those that have no outcome yet fail; nobody waits for them any more. */
  abort (reason: Error): void {
    if (!this.#isOver && this.#left > 0) this.#group.givenUp(reason, this.#left)
    this.#isOver = true
    for (const index of this.#waiting.splice(0)) {
      this.#underWay++
      this.#fail(index, reason)
    }
    for (const [index, flight] of this.#flights.entries()) {
      if (flight === undefined) continue
      this.#fail(index, reason)
      flight.leave()
    }
  }

  #land (index: number, entry: Entry<V>): void {
    let value: V
    try {
      value = this.#group.decode(this.#keys[index] as string, entry)
    } catch (err) {
      this.#fail(index, err)
      return
    }
    this.#have(index, value)
  }

  #have (index: number, value: V): void {
    this.#values[index] = value
    if (this.#most < MAX_BATCH_KEYS) this.#most++
    this.#settle(index)
  }

  #fail (index: number, err: unknown): void {
    if (err instanceof OverloadedError && this.#underWay > 1 && !this.#isOver) {
      // the others of the batch are work enough: it is tried again when some of them have ended
      this.#flights[index] = undefined
      this.#most = Math.max(1, Math.min(this.#most, --this.#underWay))
      this.#waiting.push(index)
      return
    }
    this.#failures.set(index, err)
    if (this.#endsAtFailure) {
      this.#isOver = true
      this.#waiting = []
      this.#reject(err)
    }
    this.#settle(index)
  }

  #settle (index: number): void {
    this.#flights[index] = undefined
    this.#underWay--
    if (--this.#left > 0) {
      this.#beginSome()
      return
    }
    for (const [again, first] of this.#repeated) {
      this.#values[again] = this.#values[first] as V
      if (this.#failures.has(first)) this.#failures.set(again, this.#failures.get(first))
    }
    this.#resolve()
  }

  get values (): V[] {
    return this.#values
  }

  get outcomes (): Array<PromiseSettledResult<V>> {
    return Array.from(this.#values, (value, i) => this.#failures.has(i) ? { status: 'rejected', reason: this.#failures.get(i) } : { status: 'fulfilled', value })
  }
}

interface PartEvents<V> {
  isWanted: (index: number) => boolean
  got: (index: number, value: V) => void
  failed: (index: number, err: unknown) => void
  getAlone: (index: number, key: string, now: number) => void
}

/** The keys of one owner. */
class PartOfBatch<V> implements Part {
  readonly keys: string[] = []
  /** Where they stand in the batch. */
  readonly #indices: number[] = []
  readonly #group: CacheGroup<V>
  readonly #owner: string
  readonly #events: PartEvents<V>
  #units = 0
  #hasLeft = false

  constructor (group: CacheGroup<V>, owner: string, events: PartEvents<V>) {
    this.#group = group
    this.#owner = owner
    this.#events = events
  }

  hasRoomFor (key: string): boolean {
    return this.#units + key.length <= MAX_ASKED_UNITS
  }

  add (index: number, key: string): void {
    this.keys.push(key)
    this.#indices.push(index)
    this.#units += key.length
  }

  ask (): void {
    // one by itself is a get, and so is one that is too long to be together with others
    if (this.keys.length === 1) this.#getAlone([0])
    else this.#group.askMany(this.#owner, this)
  }

  answered (found: Found<unknown> | undefined): void {
    const missing: number[] = []
    for (let i = 0; i < this.keys.length; i++) {
      const index = this.#indices[i] as number
      const isThere = found?.next() === true
      if (!this.#events.isWanted(index)) continue
      try {
        if (isThere) this.#events.got(index, found.take(this.keys[i] as string) as V)
        else missing.push(i)
      } catch {
        // what cannot be decoded is loaded in the course of a single get
        missing.push(i)
      }
    }
    this.#getAlone(missing)
  }

  failed (reason: Error): void {
    for (const index of this.#indices) if (this.#events.isWanted(index)) this.#events.failed(index, reason)
  }

  #getAlone (missing: readonly number[]): void {
    if (missing.length === 0) return
    let now: number
    try {
      now = this.#group.goOn()
    } catch (err) {
      this.failed(err as Error)
      return
    }
    for (const i of missing) this.#events.getAlone(this.#indices[i] as number, this.keys[i] as string, now)
  }

  /** Told for each of its keys when nobody waits for the batch any more. */
  leave (): void {
    if (this.#hasLeft) return
    this.#hasLeft = true
    this.#group.leaveMany(this)
  }
}
