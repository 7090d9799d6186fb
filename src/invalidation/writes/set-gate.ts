// Decides when the owner stores the value of a set, and whether it still may. Two rules order the value among the
// removals of its key:
//
// - The owner first catches up, also on the sets of the key's previous owner, so that it does not hear of an earlier
//   removal after it has stored the value.
// - It stores the value only if it has heard of no write that may have been called after the set's call was over.

import { IS_AWAITED, type Setting } from '../../rpc/messages/invalidation.js'
import { newTicket, removalOf, type Ticket } from '../../base/removal.js'
import { whenSettled } from '../../util/clock.js'
import { INVALIDATION_TIMEOUT, MAX_STANDSTILL } from '../../util/time-windows.js'
import { repetitionOf, type RequestOrigin } from '../broadcast/machine.js'
import type { CatchUp } from '../catch-up/catch-up.js'
import type { ReadFence } from '../catch-up/read-fence.js'
import type { Ports } from '../ports.js'
import type { RemovalLog } from '../removal-log.js'
import type { OwnRemovals } from './own-removals.js'
import type { SetOwner } from './set-owner.js'

/** The parts of the removal protocol that a set passes through. */
interface SetParts {
  readonly log: RemovalLog
  readonly own: OwnRemovals
  readonly owner: SetOwner
  readonly catchUp: CatchUp
  readonly fence: ReadFence
}

type IsAwaited = () => boolean | Promise<boolean>

/**
 * The ticket of a set is odd if its call may be over before the owner has answered, because of a signal or
 * `maxWriteWait`. In a healthy cluster, the owner asks the sender whether the caller still waits only for such a set.
 */
export function newSetTicket (random: () => number, mayLeave: boolean): Ticket {
  const ticket = newTicket(random)
  return ticket - ticket % 2 + Number(mayLeave)
}

export class SetGate {
  readonly #ports: Ports
  readonly #parts: SetParts
  /** The sets that this member has called, or may have forwarded. */
  readonly #open = new Map<Ticket, IsAwaited>()

  constructor (ports: Ports, parts: SetParts) {
    this.#ports = ports
    this.#parts = parts
  }

  /** Whether the caller of a set that this member has sent still waits for it. */
  isAwaited (ticket: Ticket): boolean | Promise<boolean> {
    return this.#open.get(ticket)?.() ?? false
  }

  /** Runs `work`, which may send a set. Meanwhile `isAwaited` answers the questions about it. */
  sending<T> (ticket: Ticket, isAwaited: IsAwaited, work: () => Promise<T>): Promise<T> {
    if (this.#open.has(ticket)) return work()
    this.#open.set(ticket, isAwaited)
    const done = work()
    whenSettled(done, () => { this.#open.delete(ticket) })
    return done
  }

  /**
   * Runs {@link SetOwner.store}.
   * @param waitsSince - when the set arrived, if it has waited here already
   * @throws Error if the value may be outdated by now
   */
  readonly store = async (sender: RequestOrigin, setting: Setting, waitsSince?: number): Promise<void> => {
    const { view, network, clock, groups } = this.#ports
    const { log, own, owner, catchUp, fence } = this.#parts
    const { ticket, hop, newValue: { group, key, tags } } = setting
    const from = sender.peer
    const now = clock.now()
    const arrivedAt = waitsSince ?? now
    // a resync covers only the members that were known when it began
    const catchingUp = fence.isOpen(now)
      ? catchUp.beforeValuesOf(from)
      : fence.resync().then(() => catchUp.beforeValuesOf(from))
    if (catchingUp !== undefined) await catchingUp
    const mayLeave = ticket % 2 === 1 && from !== view.self
    // a sender does not give up on this member within MAX_STANDSTILL of having answered it, so its caller still waits
    const isPrompt = !mayLeave && catchingUp === undefined && waitsSince === undefined && !log.has(ticket) &&
      (from === view.self || arrivedAt < (network.peer(from).lease?.knownUntil ?? -Infinity) + MAX_STANDSTILL)
    const since = arrivedAt - 2 * INVALIDATION_TIMEOUT
    const mayBeOld = !isPrompt && (catchUp.emptiedAt >= since || !log.isCurrent(group, key, tags, since, () => false) ||
      own.isUnlogged(setting.newValue, log))
    if (mayBeOld && from !== view.self) {
      const [askedAt, position, ownPosition] = [clock.now(), log.position, own.position]
      if (!await this.#ask(from, ticket)) throw notAwaited()
      // the caller may have left since it answered, so a write that has arrived meanwhile may be later than the set
      const isOvertaken = mayLeave && (own.isUnlogged(setting.newValue, log, ownPosition) ||
        !log.isCurrent(group, key, tags, askedAt, (_ticket, at) => at <= position))
      if (isOvertaken) return this.store(sender, setting, arrivedAt)
    }
    const isDiscarded = log.has(repetitionOf({ ticket, removal: removalOf(setting.newValue) }).ticket)
    if (isDiscarded || (from === view.self && this.isAwaited(ticket) === false)) throw notAwaited()
    const isOwner = view.ringOf(group).owner(key) === view.self
    // this comes last, because the key may have moved here during any of the waits above
    const takingOver = isOwner || hop === 'forwarded' ? groups.get(group)?.transfer.beforeSetOf(key) : undefined
    if (takingOver !== undefined) return takingOver.then(() => this.store(sender, setting, arrivedAt))
    const store = (): Promise<void> => owner.store(sender, setting)
    // only a member that does not own the key forwards the set, and is asked about it
    return isOwner ? store() : this.sending(ticket, () => this.#ask(from, ticket), store)
  }

  /**
   * Asks the sender of a set whether its caller still waits. Otherwise a read is outdated:
   * 1. The set is held up in the network, or this member is frozen.
   * 2. Another owner stores the value, and the set resolves.
   * 3. The key is removed.
   * 4. The set arrives here, and brings the removed value back.
   *
   * Rejects unless the answer comes promptly. A sender that still waits then sends the set again.
   */
  async #ask (from: string, ticket: Ticket): Promise<boolean> {
    const { view, network, clock } = this.#ports
    if (from === view.self) return this.isAwaited(ticket)
    const peer = network.peer(from)
    const deadline = clock.now() + MAX_STANDSTILL
    const isAwaited = await peer.call(IS_AWAITED, ticket, { timeout: MAX_STANDSTILL })
    // this process may have been frozen with the answer in its buffer
    if (clock.now() > deadline) throw new Error('the sender of a set did not say in time whether it still waits')
    return isAwaited
  }
}

function notAwaited (): Error {
  return new Error('nobody waits for the set any more')
}
