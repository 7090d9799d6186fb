// How a member leaves. If a replacement is waiting, the member sends it all values first, so that no get waits for a
// process that has just started. Then the member announces that it owns nothing any more, and hands over what is left
// while it goes on answering. Then it says goodbye.

import { within } from '../util/clock.js'
import { LEAVE_TIMEOUT } from '../util/constants.js'
import type { Membership } from '../membership/membership.js'
import type { RingCore } from './ring-core.js'
import type { HandOverLimits } from '../transfer/hand-over.js'

/**
 * The replacement's share of the hand-over's time: if the replacement hangs, the rest is left to send the other members
 * the most recently used values.
 */
const REPLACEMENT_SHARE = 3 / 4

/**
 * Resolves when the others have what this member had, or the time is up. Gets are answered all the while, and after it.
 */
export async function handOver (core: RingCore, membership: Membership, limits: HandOverLimits): Promise<void> {
  const { succession, transfers, context: { clock } } = core
  const end = clock.now() + limits.timeout
  const replacement = await within(clock, LEAVE_TIMEOUT, succession.findReplacement(), () => undefined)
  if (replacement !== undefined && limits.timeout > 0) {
    await transfers.handOver.toReplacement(replacement, { ...limits, timeout: REPLACEMENT_SHARE * limits.timeout })
  }
  const successor = await succession.handOn(replacement)
  if (replacement !== undefined && successor === undefined) transfers.handOver.unmarkSent(replacement)
  if (limits.timeout === 0 || !transfers.handOver.hasWork) return
  await within(clock, LEAVE_TIMEOUT, membership.announceWithdrawal(), () => {})
  membership.applyToRing()
  await transfers.handOver.finish({ ...limits, timeout: Math.max(0, end - clock.now()) })
}

/**
 * Resolves when the others know that this member leaves, or after LEAVE_TIMEOUT. From now on it answers with no value
 * of another owner. Otherwise:
 * 1. It says goodbye.
 * 2. An owner loses their connection, and takes that for its end.
 * 3. The owner removes a key, and waits for no lease.
 * 4. This member has noticed nothing, and answers with its stale copy.
 */
export async function sayGoodbye (core: RingCore, membership: Membership): Promise<void> {
  core.coherence.fence.leasedFrom = Infinity
  await within(core.context.clock, LEAVE_TIMEOUT, membership.leave(), () => {})
}
