// What all parts of a node share from the start. context.ts adds the parts that are built from it.

import type { EventEmitter } from 'node:events'
import type { Member } from '../model/types/group.ts'
import type { HandOverProgress } from '../model/types/groupcache.ts'
import type { Search } from '../discovery/search.ts'
import type { CacheGroup } from '../read/cache-group.ts'
import type { MemberRecord } from '../membership/record.ts'
import type { AwakeClock } from '../model/awake-clock.ts'
import type { Removal } from '../model/removal.ts'
import type { Clock } from '../runtime/time/clock.ts'
import type { Warn } from '../runtime/process/warnings.ts'
import type { OwnGroups } from './group-ring.ts'
import type { Logger } from '@libp2p/interface'

/**
 * How a part reports to the layers above it. Listeners run at once, in the order in which their parts were built. So
 * removals and transfers have adapted to a change before the application hears of it.
 */
export interface NodeEvents {
  /** For `hasEnded`, see MemberChange. `isClient`: the member is client-only. */
  member: [
    kind: 'join' | 'leave' | 'fail', member: Member, facts: { isClient: boolean, hasEnded?: boolean | undefined }
  ]
  /** The record of a member is about to be added, changed or removed. */
  changing: [id: string]
  /** The ring of some group has changed. Emitted once for all changes of a tick. */
  ring: []
  /**
   * A member has left or died. Emitted after the ring has changed, and also if it has not: a member that stops
   * gracefully owns no keys by then.
   */
  gone: [id: string]
  /** A member has announced a change of its groups, or has gone with them. */
  groups: []
  /** A check of this node's name has ended; see name-check.ts. */
  nameChecked: []
  /** This node lacks its quorum, or has it again. */
  quorum: [isHeld: boolean]
  /** This node has applied a new expiry, its own or another member's. */
  expiry: [removal: Removal]
  handOver: [progress: HandOverProgress]
}

export interface NodeContext extends OwnGroups {
  /** This node's record as it starts. The membership has the current one. */
  readonly self: MemberRecord
  readonly groups: ReadonlyMap<string, CacheGroup<unknown>>
  readonly events: EventEmitter<NodeEvents>
  readonly clock: Clock
  /** The clock of every wait for a peer. */
  readonly awake: AwakeClock
  /** From 0 to 1, as Math.random. */
  readonly random: () => number
  readonly log: Logger
  /** Tells the operator of a write that has not ended as its caller expects. */
  readonly warnOfWrite: Warn
  /** Whether this node may take the ring position of a member that stops. */
  readonly mayReplace: boolean
  /** The option `quorum`. */
  readonly quorum?: number | undefined
  /** The option `maxWriteWait`, in milliseconds. */
  readonly maxWriteWait?: number | undefined
  /** This node's first search for members. */
  readonly search?: Search | undefined
  /** Whether a peer may be a member at all. @default every peer may */
  readonly mayJoin?: ((id: string) => boolean) | undefined
}
