// How a member leaves. If it has an heir, a member that will take its place, it sends the heir its values first, so
// that no get waits for a process that has just started. Then the member says that it owns nothing any more, and hands
// over what is left while it goes on answering. Then it says goodbye.

import { within } from '../util/clock.js'
import { LEAVE_TIMEOUT } from '../util/constants.js'
import type { Clock } from '../util/clock.js'
import type { Membership } from '../cluster/membership/membership.js'
import type { RingCore } from '../cluster/ring-core.js'
import type { HandOverLimits } from './replicator.js'

export interface Departing {
  membership: Membership
  core: RingCore
  clock: Clock
}

/**
 * The heir's share of the hand-over's time: if the heir hangs, the rest is left to send the other members the most
 * recently used values.
 */
const HEIR_SHARE = 3 / 4

/**
 * Resolves when the others have what this member had, or the time is up. Gets are answered all the while, and after it.
 */
export async function handOver (
  { membership, core: { succession, replicator }, clock }: Departing,
  limits: HandOverLimits
): Promise<void> {
  const end = clock.now() + limits.timeout
  const heir = await within(clock, LEAVE_TIMEOUT, succession.findHeir(), () => undefined)
  if (heir !== undefined && limits.timeout > 0) {
    await replicator.bequeath(heir, { ...limits, timeout: HEIR_SHARE * limits.timeout })
  }
  await succession.handOn(heir)
  if (limits.timeout === 0 || !replicator.hasSomething) return
  await within(clock, LEAVE_TIMEOUT, membership.announceWithdrawal(), () => {})
  membership.applyToRing()
  await replicator.finish({ ...limits, timeout: Math.max(0, end - clock.now()) })
}

/**
 * Resolves when the others know that this member leaves, or after LEAVE_TIMEOUT. From now on it answers with no value
 * of another owner. Otherwise: 1. it says goodbye; 2. an owner loses their connection, and takes that for its end; 3.
 * the owner removes a key, and waits for no lease; 4. this member, which has noticed nothing, answers with its copy.
 */
export async function sayGoodbye ({ membership, core, clock }: Departing): Promise<void> {
  core.coherence.fence.leasedFrom = Infinity
  await within(clock, LEAVE_TIMEOUT, membership.leave(), () => {})
}
