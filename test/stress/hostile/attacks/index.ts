// All attacks, in the order in which they are made: those that change who the members are come last.

import { announcedSlowly } from './announced-slowly.ts'
import { badOwners } from './bad-owners.ts'
import { connectionFloods } from './connections.ts'
import { endlessGets } from './endless-gets.ts'
import { ghosts, gossipFlood, tableFlood } from './ghosts.ts'
import { muxerPings } from './muxer-pings.ts'
import { neverReads } from './never-reads.ts'
import { openRequestFloods } from './open-requests.ts'
import { removalFloods } from './removals.ts'
import { storms } from './storms.ts'
import { streamFloods } from './streams.ts'
import { trickle } from './trickle.ts'
import { unfinishedParts } from './unfinished-parts.ts'
import { violations } from './violations.ts'
import type { Attack } from '../attack.ts'

export const attacks: readonly Attack[] = [
  endlessGets,
  ...violations,
  announcedSlowly,
  ...openRequestFloods,
  neverReads,
  trickle,
  ...streamFloods,
  ...connectionFloods,
  unfinishedParts,
  ...removalFloods,
  ...storms,
  muxerPings,
  ...badOwners,
  tableFlood,
  gossipFlood,
  ghosts
]
