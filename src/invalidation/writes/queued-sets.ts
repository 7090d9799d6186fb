// The sets of a burst that wait in a backlog. As with bulk-sets.ts, they seem to later calls to have begun already: a
// set begins as soon as a later call concerns its key, and a removal takes its place.

import { Backlog } from '../../base/backlog.js'
import { COST, type CallBudget } from '../../base/call-budget.js'
import { onAbortOf } from '../../util/abort-signal.js'
import { addTo } from '../../util/limits.js'
import { SubjectIndex, subjectsOf, subjectsOfValue } from './subjects.js'
import type { KeyRemoval, NewValue, Removal } from '../../base/removal.js'
import type { WriteCalls } from './write-calls.js'

interface QueuedSet {
  readonly newValue: NewValue
  /** Takes the set out of the queue. Its call ends with the given write, or else the set begins. */
  readonly leave: (write?: Promise<void>) => void
}

export class QueuedSets {
  readonly #calls: WriteCalls
  readonly #budget: CallBudget
  readonly #backlog: Backlog
  /** A key has at most one set here. */
  readonly #index = new SubjectIndex<QueuedSet>()
  /** The sets whose calls have not ended. To a stop they are one write in progress, which `#onDone` ends. */
  #open = 0
  #onDone = (): void => {}

  constructor (calls: WriteCalls) {
    this.#calls = calls
    this.#budget = calls.budget
    this.#backlog = new Backlog(calls.budget)
  }

  get isEmpty (): boolean {
    return !this.#index.hasKeys
  }

  /** Call {@link hurry} first. @param begin - also called when the signal aborts, to end the set as any other */
  add (newValue: NewValue, signal: AbortSignal | undefined, begin: () => Promise<void>): Promise<void> {
    const { group, key, tags, bytes } = newValue
    const cost = COST.queued + COST.tag * tags.length + bytes.length
    if (this.#open++ === 0) this.#calls.inBackground(group, () => new Promise(resolve => { this.#onDone = resolve }))
    return new Promise(resolve => {
      const leave: QueuedSet['leave'] = write => {
        for (const subject of subjectsOfValue(group, key, tags)) this.#index.delete(subject, set)
        stopListening()
        this.#budget.bytes -= cost
        // only the backlog's own call keeps a place in it
        const isEarly = this.#backlog.has(leave)
        const end = (): void => {
          if (!isEarly) this.#backlog.end(leave)
          if (--this.#open === 0) this.#onDone()
        }
        if (isEarly) this.#backlog.end(leave)
        write ??= begin()
        write.then(end, end)
        resolve(write)
      }
      const set = { newValue, leave }
      const stopListening = onAbortOf(signal, leave)
      for (const subject of subjectsOfValue(group, key, tags)) this.#index.add(subject, set)
      this.#budget.bytes += cost
      this.#backlog.add(leave)
    })
  }

  /** Begins the set of a key. */
  hurry (group: string, key: string): void {
    const [set] = this.#index.ofKey(group, key) ?? []
    set?.leave()
  }

  /** See {@link BulkSets.overtake}. */
  overtake (removals: readonly Removal[], remove: (removal: KeyRemoval) => Promise<void>): Array<Promise<void>> {
    const byGroup = new Map<string, Set<QueuedSet>>()
    for (const set of this.#index.find(subjectsOf(removals))) addTo(byGroup, set.newValue.group, set)
    return Array.from(byGroup, ([group, sets]) => {
      const done = remove({ kind: 'keys', group, keys: Array.from(sets, ({ newValue }) => newValue.key) })
      for (const set of sets) set.leave(done)
      return done
    })
  }
}
