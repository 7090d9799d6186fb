// What a group needs from the cluster, which lies above it. See cluster/ring-core.ts for the implementation.

import type { ReadFence } from '../invalidation/read-fence.js'
import type { MayTake } from '../transfer/take-over-check.js'
import type { Member } from '../api/types/group.js'
import type { Removal, Replacement } from '../rpc/wire/removal.js'
import type { Others } from '../rpc/port.js'

/** A member that owned a key up to `since`, by {@link Clock.now}. */
export interface FormerOwner {
  readonly id: string
  readonly since: number
  /** The member that had the second copy of the value. */
  readonly second?: string
}

/** The cluster as one group sees it: members that lack the group own none of its keys. */
export interface PastPeers {
  /** The node is started: gets are answered. */
  readonly isOpen: boolean
  readonly self: string
  /** The ids of all members, this node included. */
  readonly members: readonly string[]
  /** Whether this process may answer from memory. */
  readonly fence: Pick<ReadFence, 'isOpen' | 'resync' | 'lapses' | 'leasedFrom'>
  /** The member that is responsible for a key; undefined when no member is, not even this node. */
  owner (key: string): string | undefined
  /** The owner of each hash32 on the present ring, whatever changes later. */
  ownersNow (): (hash: number) => string | undefined
  /** The next member on the ring, which is asked when the owner cannot be. */
  successor (key: string): string | undefined
  /** The member that is to have the second copy of a key; see cluster/ring/placement.ts. */
  second (key: string): string | undefined
  /**
   * The member that follows `member` in a key's order; the key's owner if `member` is not on the ring. undefined =
   * nobody.
   */
  after (key: string, member: string): string | undefined
  isOwner (key: string): boolean
  /** Whether a process has left the cluster or died. False for a member that the user removed, which may still run. */
  hasLeft (id: string): boolean
  /** Records that a member lacks this group: from now on the other members own its keys. */
  lacksGroup (member: string): void
  /**
   * As {@link lacksGroup}, for an owner that has neither the value nor a loader.
   * @returns false = the member is a store that found nobody to load the value, and goes on owning its keys
   */
  lacksLoader (member: string): boolean
  /**
   * Other members that load the group, and those that may: they opened it a moment ago, and their announcement has not
   * come yet.
   */
  readonly mayLoad: readonly string[]
  /**
   * The members that can load values for this node to keep; see cluster/view.ts.
   * @param asker - the member that wants a value. It comes first if it may load the group
   */
  loaders (asker?: string): readonly string[]
  member (id: string): Member
  /** Sends requests to members. */
  readonly network: Pick<Others, 'peer' | 'waiting'>
  /** Identifies the current ring; see {@link HashRing.mark}. */
  readonly mark: number
  /** Whether the ring has changed lately, so that there are former owners. */
  readonly hasChanged: boolean
  /** The members that owned a key until a moment ago and may still have its value, the latest first. */
  formerOwners (key: string): readonly FormerOwner[]
  /** Describes a member that has the value of a key that this node owns, however long ago that member owned the key. */
  formerOwner (key: string, id: string): FormerOwner
  /**
   * Returns the check that a former owner's next answer must pass; undefined if that member may hold a removed value,
   * or takes longer than `timeout` to say which removals it knows.
   */
  takeOverCheck(
    owner: FormerOwner,
    group: string,
    key: string,
    timeout: number,
    tags?: readonly string[]
  ): MayTake | undefined | Promise<MayTake | undefined>
  /**
   * Asks all others what was removed lately, unless that was done a moment ago. Resolves with whether all that answered
   * have reported everything.
   */
  hearAll (): Promise<boolean>
  /**
   * Whether this node has been told of each completed removal of a key that began after `since`, by {@link Clock.now}.
   */
  isTold (key: string, since: number): boolean
  /** Reports a new value that this node owns, so that its second copy is made. */
  stored (key: string): void
  /**
   * Resolves when the second copy has arrived, or its holder is found silent; undefined = there is nobody to wait for.
   */
  copied (key: string): Promise<void> | undefined
  /** Resolves when no member can answer with a removed value any more. @throws InvalidationIncompleteError */
  remove (removal: Removal, signal?: AbortSignal): Promise<void>
  /**
   * As {@link remove}, and stores a new value at the owner.
   * @param wait - 'owner': resolves when the owner has the value
   * @throws OwnerUnreachableError
   */
  set (replacement: Replacement, wait: 'all' | 'owner', signal?: AbortSignal): Promise<void>
}
