// One group's part in transfers. It gives the values their new roles when the ring changes, and is all that the read
// path sees of this folder.

import { TAKE_OVER_WINDOW } from '../util/constants.js'
import { hash32 } from '../cluster/ring/hash-ring.js'
import { placement } from '../cluster/ring/placement.js'
import { PreviousValues } from './previous-values.js'
import { RingHistory } from './ring-history.js'
import type { HashRing } from '../cluster/ring/hash-ring.js'
import type { TransferHooks } from '../read/peers.js'
import type { Pulled } from '../rpc/messages/transfer.js'
import type { ServedGet } from '../rpc/served-get.js'
import type { Group, TransferContext } from './context.js'
import type { Found } from './previous-values.js'
import type { Transfers } from './transfers.js'

export class GroupTransfer implements TransferHooks {
  readonly history: RingHistory
  readonly previous: PreviousValues
  /** Counts the values that came from other members or from replicas instead of the loader. */
  takenOver = 0
  /** Whether other members may have local copies from here without having asked as readers do. */
  hasAnswered = false
  /** The members for which values wait here; undefined = the hand-over has not selected them yet. */
  receivers: ReadonlySet<string> | undefined = new Set()
  /**
   * From this {@link Clock.now} on, members that have gone may have removed moving values without notifying this
   * member. Infinity = no value is in doubt.
   */
  doubtSince = Infinity
  readonly #transfers: Transfers
  readonly #context: TransferContext
  readonly #group: Group
  /** This member may have lost keys since the ring was last stable. */
  #mayHaveMoving = false
  #wasAlone: boolean

  constructor (transfers: Transfers, group: Group) {
    const { view } = this.#context = transfers.context
    this.#transfers = transfers
    this.#group = group
    this.#wasAlone = view.size <= 1
    this.history = new RingHistory(view.self)
    this.previous = new PreviousValues(transfers, group)
  }

  // ---- for the read path; see TransferHooks ----

  fetch (keys: readonly string[], now: number): Promise<Found> | undefined {
    const isFutile = !this.previous.hasSources && !this.#mayHaveMoving && this.#group.settings.copies === 1
    return isFutile ? undefined : this.previous.fetch(keys, now)
  }

  serve (request: ServedGet, now: number): Promise<void> {
    this.hasAnswered = true
    return this.previous.serve(request, now)
  }

  stored (key: string): void {
    this.#transfers.replication.stored(this.#group, key)
  }

  replicated (key: string): Promise<void> | undefined {
    return this.#transfers.replication.replicated(this.#group, key)
  }

  configured (): void {
    this.#transfers.replication.ringChanged(this.#group)
  }

  // ---- changes of the ring ----

  /** This member begins the group, and takes its keys over from the others, as one that joins does. */
  begin (): void {
    const { view, clock } = this.#context
    const ring = view.ringOf(this.#group.name).current
    this.history.record(ring, clock.now(), true)
    this.previous.expect(ring.has(view.self) ? this.history.members : [])
  }

  /**
   * Applies a change of the group's ring, if there is one.
   * @param hasJoined - others may have owned this member's keys on rings that it has not seen
   * @returns whether anything has changed
   */
  update (hasJoined = false): boolean {
    const { view, clock } = this.#context
    const before = this.history.current
    const ring = view.ringOf(this.#group.name).current
    if (ring === before && !hasJoined) return false
    const wasOnlyOwner = before.peers.every(({ id }) => id === view.self)
    this.history.record(ring, clock.now(), hasJoined || wasOnlyOwner)
    this.receivers = undefined
    this.#group.onRingChange()
    // when other members are replaced, no value moves to or from this one, and its loads wait for nobody
    const keepsKeys = !hasJoined && ring.keepsKeys(view.self, before)
    if (!keepsKeys) this.previous.expect(ring.has(view.self) ? this.history.members : [])
    this.#reassign(ring, this.#mayHaveMoving && before.peers.some(({ id }) => !view.has(id)))
    this.#mayHaveMoving ||= !keepsKeys && view.size > 1
    if (ring !== before) this.#transfers.replication.ringChanged(this.#group, before)
    return true
  }

  /** The others were asked what members that have gone had removed. @param isComplete - they have reported all of it */
  resolveDoubt (isComplete: boolean): void {
    if (this.doubtSince === Infinity && this.#group.memory.count('replica') === 0) return
    this.receivers = undefined
    this.#reassign(this.history.current, true, isComplete)
  }

  /**
   * @param mayDoubt - the store must report its values in doubt at once
   * @param isNotified - see {@link resolveDoubt}; undefined = the others have not been asked
   */
  #reassign (ring: HashRing, mayDoubt: boolean, isNotified?: boolean): void {
    const { view, network, hasLeft } = this.#context
    const { memory } = this.#group
    // nobody notifies a member that is alone of removals, so it must hear from a new owner before it serves its values
    const wasAlone = this.#wasAlone
    this.#wasAlone = view.size <= 1
    memory.sweep()
    this.doubtSince = Infinity
    memory.reassign({
      self: view.self,
      members: view.ids,
      ownerAt: hash => ring.owner(hash),
      lease: id => network.peer(id).lease,
      isSought: id => !wasAlone && network.peer(id).isSought === true,
      hasLeft,
      isNotified: since => {
        if (isNotified === undefined) this.doubtSince = Math.min(this.doubtSince, since)
        return isNotified
      }
    })
    if (mayDoubt) memory.sweep()
  }

  /** Keeps up contact with a new owner, so that this member may answer with the values that wait for it. */
  async keepInTouch (owner: string): Promise<void> {
    const { network, clock } = this.#context
    const lease = await network.peer(owner).touch()
    if (typeof lease !== 'object') return
    lease.need(clock.now() + TAKE_OVER_WINDOW)
    this.#group.memory.inTouch()
  }

  /** Whether values wait here for a member. @param mark - the fingerprint of that member's ring */
  holding (owner: string, mark: number): Pulled['holding'] {
    if (mark !== this.history.current.mark) return 'unknown'
    return (this.receivers?.has(owner) ?? this.#group.memory.count('moving') > 0) ? 'some' : 'none'
  }

  /** The ring has been stable for so long that no value moves any more. */
  settle (): void {
    const { self } = this.#context.view
    this.#mayHaveMoving = false
    this.receivers = new Set()
    this.#group.memory.endTakeOver(key => placement(this.history.current, hash32(key), 2)[1] === self)
  }
}
