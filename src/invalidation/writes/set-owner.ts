// Stores the value of a set: at the key's owner, and at the members that answer for the key if the owner does not.

import { GroupNotFoundError } from '../../base/errors.js'
import { FILL, HEARD, REPLACE, STORE, type Setting } from '../../rpc/messages/invalidation.js'
import { concerns, removalOf, type Announced, type NewValue, type Ticket } from '../../base/removal.js'
import { ANSWER_TIME, TICK } from '../../util/patience.js'
import { INVALIDATION_TIMEOUT } from '../../util/time-windows.js'
import { mayCallerLeave } from './set-ticket.js'
import type { Applier } from '../applier.js'
import type { Bars } from '../broadcast/bars.js'
import type { Broadcaster } from '../broadcast/broadcaster.js'
import type { RequestOrigin } from '../broadcast/machine.js'
import type { FillCheck } from '../fills/fill-check.js'
import type { FillNotices } from '../fills/fill-notices.js'
import type { InvalidatedGroup, Ports } from '../ports.js'
import type { RemovalLog } from '../removal-log.js'

/** The options of a request that asks a member to store a value. */
export const PATIENTLY = { timeout: INVALIDATION_TIMEOUT }

/**
 * A larger value would be sent in parts, which later requests overtake. So it reaches its holder later, like any other
 * replica.
 */
const MAX_REPLACED_BYTES = 48 * 1024
/** Milliseconds after which the sender of a set without a deadline is told that only the replica is missing. */
const SLOW_REPLICA = TICK / 4

interface SetOwnerParts {
  readonly removalLog: RemovalLog
  readonly applier: Applier
  readonly bars: Bars
  readonly broadcaster: Broadcaster
  readonly fills: FillCheck
  readonly notices: FillNotices
}

export class SetOwner {
  readonly #ports: Ports
  readonly #parts: SetOwnerParts

  constructor (ports: Ports, parts: SetOwnerParts) {
    this.#ports = ports
    this.#parts = parts
  }

  /**
   * Resolves when the value and its replica are stored. The caller of the set must still be waiting; see set-gate.ts.
   *
   * @param onReplicating - called if the value is stored, and the set goes on waiting for its replica
   * @returns whether the set is complete, because it was a fill. Otherwise its sender has it broadcast
   * @throws GroupNotFoundError
   */
  async store (from: RequestOrigin, { ticket, newValue, hop }: Setting, onReplicating: () => void): Promise<boolean> {
    const { view, network, clock, groups, ownedLately } = this.#ports
    const { removalLog, applier, broadcaster, fills, notices } = this.#parts
    const { group: name, key } = newValue
    const announced = { ticket, removal: removalOf(newValue) }
    // a set that is repeated, because its owner or its stream was lost, keeps its position among the writes of its key
    if (removalLog.partOf(ticket) === 'stored' || removalLog.isSuperseded(ticket, newValue)) return false
    const owner = view.ringOf(name).owner(key) ?? view.self
    if (hop === 'owner' && owner !== view.self) {
      return network.peer(owner).call(STORE, { ticket, newValue, hop: 'forwarded' }, PATIENTLY)
    }
    const group = groups.get(name)
    if (group === undefined) throw new GroupNotFoundError(name)
    // the value would never reach the new owner from here. The sender is about to hear of that owner, and tries again
    if (owner !== view.self && ownedLately(key, name) && network.peer(owner).lease !== undefined) {
      group.checkOwner(key)
      throw new Error('the key has just got another owner')
    }
    const wasHeard = removalLog.has(ticket)
    const isFill = owner === view.self && !wasHeard && fills.replacesNothing(group, newValue)
    if (wasHeard) {
      // 1. The owner sends this member the value, and dies.
      // 2. This member begins to load the key.
      // 3. It stores the value in place of the owner, and the load would overwrite it.
      removalLog.touch(announced)
      group.invalidate(announced.removal)
    }
    if (isFill) applier.hear([announced])
    else broadcaster.expect(announced, from)
    group.store(newValue)
    removalLog.setPart(ticket, 'stored')
    const holder = group.transfer.holderOf(key)
    const backingUp = this.#backUp(group, announced, newValue, holder, isFill)
    // A caller that may leave needs to know at once, because its set would end as a removal. So would the next set of
    // the key, which may have a deadline and waits for this one
    let timer
    if (holder !== undefined && mayCallerLeave(ticket)) onReplicating()
    else if (holder !== undefined) timer = clock.setTimeout(onReplicating, SLOW_REPLICA)
    const isComplete = await backingUp
    clock.clearTimeout(timer)
    if (!isComplete) return false
    notices.add(announced, group.transfer.steadyMark())
    return true
  }

  /**
   * Gives the value to the members that may have to answer for its key, ahead of the broadcast. Otherwise the value is
   * lost:
   * 1. A member drops its replica of the old value.
   * 2. The owner dies before it has sent the new one.
   *
   * @returns whether the set is a complete fill. The holder may have the replica of a value that was evicted here, so
   * it must have heard of the set
   */
  async #backUp (
    { transfer }: InvalidatedGroup, announced: Announced, newValue: NewValue, holder: string | undefined,
    isFill: boolean
  ): Promise<boolean> {
    const { view, network, clock, log } = this.#ports
    const { key, bytes } = newValue
    const setting: Setting = { ticket: announced.ticket, newValue, hop: 'forwarded' }
    const isLarge = bytes.length > MAX_REPLACED_BYTES
    // a peer that is about to join may own the key already on its own ring
    const backups = [...transfer.backupsOf(key), ...network.asked(id => view.has(id)).map(({ id }) => id)]
    const answers = new Map<string, Promise<boolean>>()
    const holderAnswer = { hasCome: false }
    for (const id of isLarge ? [] : backups) {
      if (id === view.self || answers.has(id)) continue
      answers.set(id, network.peer(id).call(isFill && id === holder ? FILL : REPLACE, setting).then(isKept => {
        if (id === holder) holderAnswer.hasCome = true
        return isKept
      }, (err: unknown) => {
        log('%s did not take the value of a set - %e', id, err)
        return false
      }))
    }
    let broadcast: Promise<void> | undefined
    const announce = (): void => { broadcast ??= this.#parts.broadcaster.passOn([announced], { isRecovery: false }) }
    await transfer.replicated(key, answers, announce)
    if (!isFill) return false
    const hasHeard = holder === undefined || (isLarge ? await this.#hasHeard(holder, announced) : holderAnswer.hasCome)
    if (hasHeard && transfer.mayFill(key, clock.now())) return true
    // the sender may not live to broadcast it
    announce()
    return false
  }

  async #hasHeard (id: string, { ticket }: Announced): Promise<boolean> {
    const heard = await this.#ports.network.peer(id).tryCall(HEARD, { tickets: [ticket], ago: 0 }, ANSWER_TIME, [])
    return heard.length > 0
  }

  /** Answers a FILL. The holder sends a notice too, or nobody would if the owner died. */
  onFill (from: string, setting: Setting): boolean {
    const { ticket, newValue } = setting
    const isKept = this.onReplace(from, setting)
    const mark = this.#ports.groups.get(newValue.group)?.transfer.steadyMark() ?? 0
    this.#parts.notices.add({ ticket, removal: removalOf(newValue) }, mark)
    return isKept
  }

  /** Answers a REPLACE. @returns whether the value is kept */
  onReplace (from: string, { ticket, newValue }: Setting): boolean {
    const { removalLog, applier, bars } = this.#parts
    const { group, key } = newValue
    applier.hear([{ ticket, removal: removalOf(newValue) }])
    if (!['invalidated', 'replaced'].includes(removalLog.partOf(ticket))) return false
    removalLog.setPart(ticket, 'replaced')
    // the owner may hear of such a removal after the set, and then the value must not survive here
    const isContested = bars.all(key).some(({ ticket, removal }) =>
      concerns(removal, newValue) && removalLog.partOf(ticket) !== 'replaced')
    // Missed writes count too. Otherwise a read is outdated:
    // 1. This member is frozen, and the value waits at its sender for a stream.
    // 2. The set resolves, and the key is removed.
    // 3. This member wakes, hears of the set from a third member, and catches up on the removal.
    // 4. The value arrives, and is back.
    return !isContested && removalLog.isLatest(ticket, newValue) && !this.#mayBeOvertaken(ticket, newValue) &&
      this.#ports.groups.get(group)?.transfer.keep(from, newValue) === true
  }

  /**
   * Whether a removal that this member has heard before a set may be the later write. The replica is then sent with a
   * check of its own. Otherwise a read is outdated:
   * 1. The owner stores a value, whose REPLACE is held up. The caller leaves.
   * 2. The key is removed, and this member hears of that from a third one.
   * 3. The value arrives, and seems to be the latest.
   */
  #mayBeOvertaken (ticket: Ticket, { group, key, tags }: NewValue): boolean {
    const { removalLog } = this.#parts
    const since = this.#ports.clock.now() - INVALIDATION_TIMEOUT
    // the values of sets arrive in the owner's order
    const isEarlierSet = (other: Ticket): boolean => removalLog.partOf(other) === 'replaced'
    return mayCallerLeave(ticket) && !removalLog.isCurrent(group, key, tags, since, isEarlierSet)
  }
}
