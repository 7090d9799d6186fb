// Helpers that limit rates, concurrency and the size of maps.

/** A leaky bucket: the count drains at a constant rate. It limits both a burst and the rate per second after it. */
export class LeakyCount {
  readonly #perSecond: number
  #amount = 0
  #at = 0

  /** @param perSecond - how much drains in a second */
  constructor (perSecond: number) {
    this.#perSecond = perSecond
  }

  /** The amount that has not drained yet. @param now - {@link Clock.now} */
  left (now: number): number {
    return Math.max(0, this.#amount - (now - this.#at) * this.#perSecond / 1_000)
  }

  /** @param most - cap of the count; the excess is not added @returns whether all of `amount` was added */
  add (amount: number, now: number, most = Infinity): boolean {
    const sum = this.left(now) + amount
    this.#amount = Math.min(most, sum)
    this.#at = now
    return sum <= most
  }
}

/**
 * Limits how many tasks run at a time, such as dials or DNS look-ups for a long list: libp2p refuses dials that its
 * queue cannot take.
 */
export class Concurrency {
  readonly #limit: number
  #running = 0
  readonly #waiting: Array<() => void> = []
  readonly #urgent: Array<() => void> = []

  constructor (limit: number) {
    this.#limit = limit
  }

  /** How many tasks wait for a slot. */
  get waiting (): number {
    return this.#waiting.length + this.#urgent.length
  }

  /**
   * Runs `work` when a slot is free. Callers get slots in the order in which they came, urgent ones before
   * all others.
   */
  async run<T> (work: () => Promise<T>, isUrgent = false): Promise<T> {
    const queue = isUrgent ? this.#urgent : this.#waiting
    if (this.#running >= this.#limit) await new Promise<void>(resolve => queue.push(resolve))
    else this.#running++
    try {
      return await work()
    } finally {
      // the slot passes to the next task, so the number of running tasks stays
      const next = this.#urgent.shift() ?? this.#waiting.shift()
      if (next === undefined) this.#running--
      else next()
    }
  }
}

/**
 * Keeps a map small: puts an entry last, whether or not its key is there, and drops the first entry when there are more
 * than `max`.
 */
export function putLast<K, V> (map: Map<K, V>, key: K, value: V, max: number): void {
  map.delete(key)
  map.set(key, value)
  dropOldest(map, max)
}

/** Call after adding an entry: deletes the oldest one if there are more than `max`. */
export function dropOldest<K> (entries: Map<K, unknown> | Set<K>, max: number): void {
  if (entries.size > max) entries.delete(entries.keys().next().value as K)
}

/** Adds an item to the set of a key. */
export function addTo<K, V> (sets: Map<K, Set<V>>, key: K, item: V): void {
  sets.set(key, (sets.get(key) ?? new Set<V>()).add(item))
}
