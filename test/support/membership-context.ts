// A context for one part of the membership.

import { TIMINGS } from '../../src/membership/timings.js'
import { Timers } from '../../src/util/timers.js'
import type { MembershipContext, MembershipTransport } from '../../src/membership/context.js'
import type { Clock } from '../../src/util/clock.js'

/** @param transport - the methods that the part calls */
export function contextOf (
  clock: Clock,
  random: () => number,
  transport: Partial<MembershipTransport>
): MembershipContext {
  return { clock, random, timers: new Timers(clock), timing: TIMINGS.lan, transport: transport as MembershipTransport }
}
