// A batch gets many keys with one promise, and asks each owner in one request for the values that it has in memory. The
// other keys become single gets. Many of those begin in one tick, so that the keys of one owner travel together. A
// batch runs no more gets at a time than members work on, so a long batch is slow instead of being refused.

import { nextRound } from '../util/clock.js'
import { MAX_ASKED_UNITS, MAX_BATCH_KEYS } from '../util/constants.js'
import { OverloadedError } from '../api/errors.js'
import { checkKey } from '../api/validation.js'
import type { Entry } from '../store/entry.js'
import type { Flight, Listener } from './flights.js'
import type { CacheGroup, Part } from './cache-group.js'
import type { Found } from './remote-reads.js'

export class Batch<V> implements Listener<Entry<V>> {
  /** Resolves when all keys have an outcome. With `endsAtFailure`, rejects with the first failure. */
  readonly settled: Promise<void>
  readonly #group: CacheGroup<V>
  readonly #keys: readonly unknown[]
  readonly #endsAtFailure: boolean
  readonly #values: V[]
  readonly #failures = new Map<number, unknown>()
  /** Each pair holds the index of a repeated key and the index of its first occurrence. */
  readonly #repeated: Array<readonly [number, number]> = []
  /** Holds, at a key's index, the flight or part that the batch is waiting for. */
  readonly #flights: Array<Pick<Flight<Entry<V>>, 'leave'> | undefined>
  /** Maps an owner to the keys collected for it. `#beginSome` sends them after its loop. */
  readonly #parts = new Map<string, PartOfBatch<V>>()
  readonly #resolve: () => void
  readonly #reject: (err: unknown) => void
  #left: number
  /** Indexes of the keys that have not begun, the next key last. */
  #waiting: number[] = []
  #underWay = 0
  /** Limits the keys under way at a time. It shrinks when a get is refused for overload. */
  #most = MAX_BATCH_KEYS
  #isBeginning = false
  /** The batch asks its group once for all keys that begin together. */
  #mayAskMany: boolean | undefined
  /**
   * How many more keys may begin before the batch yields to the event loop. Hits in memory end at once, and so may
   * loads.
   */
  #mayBegin = MAX_BATCH_KEYS
  /** The batch has failed or was aborted: nobody waits for the remaining keys. */
  #isOver = false

  /** @param endsAtFailure - the first key that fails rejects the whole batch */
  constructor (group: CacheGroup<V>, keys: readonly unknown[], endsAtFailure: boolean) {
    this.#group = group
    this.#keys = keys
    this.#endsAtFailure = endsAtFailure
    this.#left = keys.length
    this.#values = new Array<V>(keys.length)
    this.#flights = new Array<undefined>(keys.length)
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    this.settled = promise
    this.#resolve = resolve
    this.#reject = reject
  }

  /** Starts the batch; call it once. An invalid key fails like any other key. */
  begin (): void {
    if (this.#left === 0) this.#resolve()
    // a Set takes half the time of the Map in #findRepeated(). With `clone`, readers may change values, so each
    // occurrence of a key gets its own
    const isEachOnce = this.#group.settings.clone !== false || new Set(this.#keys).size === this.#keys.length
    if (isEachOnce) this.#waiting = countdown(this.#keys.length)
    else this.#waiting = this.#findRepeated().reverse()
    this.#left = this.#waiting.length
    this.#beginSome()
  }

  /** @returns the index of each key's first occurrence */
  #findRepeated (): number[] {
    const firsts = new Map<unknown, number>()
    // not forEach(): it skips the holes of a sparse array, which must fail as invalid keys
    for (let i = 0; i < this.#keys.length; i++) {
      const key = this.#keys[i]
      const first = firsts.get(key)
      if (first === undefined) firsts.set(key, i)
      else this.#repeated.push([i, first])
    }
    return [...firsts.values()]
  }

  /**
   * Begins keys up to the limit, once at most half of the limit is under way. Keys begun a few at a time would each
   * cost a request.
   */
  #beginSome (): void {
    if (this.#isBeginning || this.#mayBegin === 0 || !this.#hasRoom) return
    this.#isBeginning = true
    this.#mayAskMany = undefined
    /** One {@link Clock.now} serves all keys that begin here. */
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
    // keys that were refused at once have made room, and there may be no running get whose end would begin the next
    // keys
    if (this.#mayBegin > 0 && !this.#hasRoom) return
    this.#mayBegin = 0
    nextRound(() => {
      this.#mayBegin = MAX_BATCH_KEYS
      this.#beginSome()
    })
  }

  /** Whether keys wait to begin, and at most half of the limit is under way. */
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
    this.#mayAskMany ??= group.mayAskMany(now)
    const owner = this.#mayAskMany ? group.ownerToAsk(key) : undefined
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

  /** Receives the outcomes of keys that were asked for together. A part skips the keys that the batch has left. */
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

  /** A flight calls this when it lands, even if the batch has left it. */
  landed (index: number, entry: Entry<V>): void {
    if (this.#flights[index] !== undefined) this.#land(index, entry)
  }

  /** As {@link landed}. */
  failed (index: number, err: unknown): void {
    if (this.#flights[index] !== undefined) this.#fail(index, err)
  }

  /** Fails all keys that have no outcome yet, and leaves their flights. */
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
      // the batch's other keys are work enough: retry this key when some of them have ended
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
      if (this.#waiting.length > 0) this.#beginSome()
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
    return Array.from(this.#values, (value, i) =>
      this.#failures.has(i) ? { status: 'rejected', reason: this.#failures.get(i) } : { status: 'fulfilled', value }
    )
  }
}

/** The numbers from `count` − 1 down to 0. */
function countdown (count: number): number[] {
  const numbers = new Array<number>(count)
  for (let i = 0; i < count; i++) numbers[i] = count - 1 - i
  return numbers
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
  /** The index of each key in the batch. */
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
    // a lone key becomes a single get, as does a key too long to share a request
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
        // a value that cannot be decoded is left to a single get, which loads it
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

  /** The batch calls this once for each key of the part when it is aborted. */
  leave (): void {
    if (this.#hasLeft) return
    this.#hasLeft = true
    this.#group.leaveMany(this)
  }
}
