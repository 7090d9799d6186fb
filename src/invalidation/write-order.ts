// Makes the writes of this process to one key take effect in the order of their calls.
//
// Writes to one owner share a stream, which keeps their order, so they are normally pipelined. A write can be overtaken
// only if it is sent in parts, is retried, or was sent before the ring changed:
//
// 1. A large value is set, and its first part is sent.
// 2. The key is removed. That short request travels between two parts.
// 3. The last part arrives. The owner stores the removed value.
//
// After such an event, a new write waits for the earlier ones that it conflicts with.

import { addTo } from '../util/limits.js'
import { namesOf, type Removal } from '../rpc/wire/removal.js'

export type Write =
  | Removal
  | { readonly kind: 'set', readonly group: string, readonly keys: readonly string[], readonly tags: readonly string[] }

export class WriteOrder {
  readonly #view: { readonly version: number }
  /** The writes in progress that a new write may follow at once, and their results. */
  readonly #pipelined = new Map<Write, Promise<void>>()
  /** The version of the view under which they were sent. */
  #route: number | 'interrupted' = 'interrupted'
  /** For each {@link subjectsOf subject}, what a conflicting write has to wait for. */
  readonly #sets = new Map<string, Promise<void>>()
  readonly #removals = new Map<string, Promise<void>>()

  constructor (view: { readonly version: number }) {
    this.#view = view
  }

  /** Reports that a write in progress may be overtaken. */
  interrupt (): void {
    this.#route = 'interrupted'
  }

  /** Calls `send` when it is the write's turn, in this tick if it can be. */
  run (write: Write, send: () => Promise<void>): Promise<void> {
    this.#checkRoute()
    const earlier = this.#sets.size + this.#removals.size === 0 ? [] : this.#conflictsOf(write)
    return earlier.length === 0 ? this.#start(write, send) : this.#startAfter(earlier, write, send)
  }

  async #startAfter (earlier: Array<Promise<void>>, write: Write, send: () => Promise<void>): Promise<void> {
    const turn = Promise.withResolvers<void>()
    this.#block(write, turn.promise)
    await Promise.all(earlier)
    this.#checkRoute()
    const done = this.#start(write, send)
    turn.resolve(this.#route === 'interrupted' ? done : undefined)
    return done
  }

  #start (write: Write, send: () => Promise<void>): Promise<void> {
    const done = send()
    const end = (): void => { this.#pipelined.delete(write) }
    done.then(end, end)
    this.#pipelined.set(write, done)
    return done
  }

  #checkRoute (): void {
    if (this.#route === this.#view.version) return
    this.#route = this.#view.version
    for (const [write, done] of this.#pipelined) this.#block(write, done)
    this.#pipelined.clear()
  }

  /** The order of two removals does not matter, nor that of sets of different keys. */
  #conflictsOf (write: Write): Array<Promise<void>> {
    const find = (pending: Map<string, Promise<void>>, of: Write): Array<Promise<void>> =>
      subjectsOf(of).flatMap(subject => pending.get(subject) ?? [])
    return write.kind === 'set'
      ? [...find(this.#sets, { ...write, kind: 'keys' }), ...find(this.#removals, write)]
      : find(this.#sets, write)
  }

  /** Makes conflicting writes wait for `until`, in addition to what they would wait for already. */
  #block (write: Write, until: Promise<void>): void {
    const pending = write.kind === 'set' ? this.#sets : this.#removals
    const byEarlier = new Map<Promise<void> | undefined, Set<string>>()
    for (const subject of subjectsOf(write)) addTo(byEarlier, pending.get(subject), subject)
    for (const [earlier, subjects] of byEarlier) {
      const both: Promise<void> = Promise.allSettled([earlier, until]).then(() => {
        for (const subject of subjects) if (pending.get(subject) === both) pending.delete(subject)
      })
      for (const subject of subjects) pending.set(subject, both)
    }
  }
}

/** Names what a removal removes, or for a set, all that a removal of its values could name. */
function subjectsOf (write: Write): string[] {
  const { group } = write
  if (write.kind === 'set') return [...subjectsOf({ ...write, kind: 'keys' }), ...write.tags, group]
  // a tag that happens to equal another subject only causes a needless wait
  return namesOf(write).map(name => write.kind === 'keys' ? `${group}\n${name}` : name)
}
