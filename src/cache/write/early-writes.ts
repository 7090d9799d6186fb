// Completes the writes that begin during a node's first search for members. A removal runs at once, among the members
// that are known by then, if any, and is broadcast again when the search has ended. It keeps its ticket, so a member
// that has heard of it keeps what was stored afterwards. A set or a touch needs the key's owner, so it waits, and so
// does an expiry.

import { InvalidationIncompleteError } from '../model/errors.ts'
import { framesByKind } from '../rpc/wire/removal-frames.ts'
import { whenSettled, within } from '../runtime/time/clock.ts'
import { INVALIDATION_TIMEOUT } from '../model/time-windows.ts'
import type { Announced } from '../model/removal.ts'
import type { Ports } from './ports.ts'

type Repeat = (frames: ReadonlyArray<readonly Announced[]>, deadline: number) => Promise<void>

export class EarlyWrites {
  readonly #ports: Ports
  readonly #repeat: Repeat
  readonly #broadcasts: Array<{ removals: readonly Announced[], done: Promise<void> }> = []
  /** Shared by all writes of one search. */
  #repetition: { search: Promise<unknown>, done: Promise<void>, isOver: boolean } | undefined

  constructor (ports: Ports, repeat: Repeat) {
    this.#ports = ports
    this.#repeat = repeat
  }

  /** Call this for each broadcast of a write of this node. */
  onBroadcast (removals: readonly Announced[], done: Promise<void>): void {
    const search = this.#ports.search?.ending
    if (search === undefined) return
    this.#broadcasts.push({ removals, done })
    void this.#repeatAfter(search)
  }

  /**
   * Call this in the tick in which a write begins.
   *
   * @param done - settles when the write is complete among the known members
   * @returns a promise that also waits for the members that the search finds, and rejects if they refuse this node
   */
  extend (group: string, done: Promise<void>): Promise<void> {
    const { search, awake } = this.#ports
    const ending = search?.ending
    if (ending === undefined) {
      const failure = search?.failure
      return failure === undefined ? done : done.then(() => { throw failure })
    }
    const repeated = this.#repeatAfter(ending)
    const ended = within(awake, INVALIDATION_TIMEOUT, ending, () => {
      const cause = new Error('the first search for them has not ended')
      throw new InvalidationIncompleteError({ group, members: [], target: 'the other members', cause })
    })
    return Promise.all([done, ended]).then(() => repeated)
  }

  /**
   * Resolves when a set or a touch may go to the key's owner. Without this wait, a value is lost:
   * 1. This node knows no other, and stores the value itself.
   * 2. This node meets the cluster, and hears of an earlier set of the key, which drops the value.
   * An overdue set loses its value too, so the wait takes at most half of `maxWriteWait`.
   *
   * @returns undefined if there is nothing to wait for. The promise never rejects
   */
  untilOwnersKnown (): Promise<void> | undefined {
    const { search, awake, maxWriteWait = Infinity } = this.#ports
    if (search?.ending !== undefined) void this.#repeatAfter(search.ending)
    if (this.#repetition?.isOver !== false) return undefined
    const patience = Math.min(maxWriteWait / 2, INVALIDATION_TIMEOUT)
    return within(awake, patience, this.#repetition.done.catch(() => {}))
  }

  #repeatAfter (search: Promise<Error | undefined>): Promise<void> {
    if (this.#repetition?.search !== search) {
      const done = search.then(async refusal => {
        await this.#repeatAll()
        if (refusal !== undefined) throw refusal
      })
      const repetition = { search, done, isOver: false }
      this.#repetition = repetition
      // the calls report a failure, unless they have failed before
      whenSettled(done, () => { repetition.isOver = true })
    }
    return this.#repetition.done
  }

  async #repeatAll (): Promise<void> {
    const { search, view, clock } = this.#ports
    const broadcasts = this.#broadcasts.splice(0)
    await Promise.allSettled(broadcasts.map(({ done }) => done))
    if (search?.failure !== undefined) throw search.failure
    if (view.others().length === 0) return
    const frames = framesByKind(broadcasts.flatMap(({ removals }) => removals))
    await this.#repeat(frames, clock.now() + INVALIDATION_TIMEOUT)
  }
}
