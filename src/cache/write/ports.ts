// What the removal protocol needs from the node: the ring, the network and the groups. Members are named by peer id.

import type { Mailbox } from '../rpc/mail/mailbox.ts'
import type { Network } from '../rpc/network.ts'
import type { Removal, NewValue } from '../model/removal.ts'
import type { Clock } from '../runtime/time/clock.ts'
import type { Warn } from '../runtime/process/warnings.ts'
import type { Logger } from '@libp2p/interface'

/** All classes of this folder share one such object. */
export interface Ports {
  readonly view: ClusterView
  readonly network: Network
  readonly mailbox: Pick<Mailbox, 'on' | 'empty' | 'runningPeersOf'>
  readonly groups: ReadonlyMap<string, InvalidatedGroup>
  readonly clock: Clock
  /** The clock of the waits for a peer; see model/awake-clock.ts. */
  readonly awake: Clock
  /** From 0 to 1, as Math.random. */
  readonly random: () => number
  readonly log: Logger
  readonly warnOfWrite: Warn
  /** Whether this node owned a key until less than a lease ago. */
  readonly ownedLately: (key: string, group: string) => boolean
  /** Whether a member has weight 0. For this node: whether it has that weight for good. */
  readonly ownsNothing: (id: string) => boolean
  /** Whether a peer has announced that it keeps no values. */
  readonly lacksLease: (id: string) => boolean
  /**
   * Waits until this node may keep values. The call also waits for the peer's member table, if the table may name
   * previous owners of this node's keys. Never rejects.
   */
  readonly meet: (id: string) => Promise<unknown> | undefined
  /** Peers that members name as present, but that have not spoken to this node yet. */
  readonly candidates: () => readonly string[]
  /** Whether a peer has announced that it leaves. */
  readonly saidGoodbye: (id: string) => boolean
  /** The option `quorum`. */
  readonly quorum?: number | undefined
  /** The option `maxWriteWait`, in milliseconds. */
  readonly maxWriteWait?: number | undefined
  /**
   * This node's first search for members; see discovery/search.ts. Absent = the node knows its members from the start.
   */
  readonly search?: {
    readonly ending: Promise<Error | undefined> | undefined
    readonly failure: Error | undefined
  } | undefined
  /** Called when this member lacks its quorum, and when it has it again. */
  readonly onQuorum: (isHeld: boolean) => void
  /** Called when this member has applied a new expiry. */
  readonly onExpiry: (removal: Removal) => void
  /** Called after this process was frozen, if the others may have declared it dead. */
  readonly onStandstill: () => void
}

export interface ClusterView {
  readonly self: string
  /** This node is running. */
  readonly isOpen: boolean
  /** Whether the peer is a member. */
  has (id: string): boolean
  /** Undefined until the member's own record has come. */
  versionOf (id: string): string | undefined
  get (id: string): { readonly displayName?: string } | undefined
  /** All other members; only the owners if this node is a client. */
  peers (): readonly string[]
  /** Those of them that are sent broadcasts: all but the clients without a lease. */
  notifiedPeers (): readonly string[]
  /** The other members that are not client-only. */
  otherOwners (): readonly string[]
  /** False only if this node and that member are both clients. */
  isPeer (id: string): boolean
  /** Whether a member is client-only, and so never owns keys. */
  isClient (id: string): boolean
  /** False if a member has caching turned off. */
  isEnabled (id: string): boolean
  /** All members but this node. */
  others (): readonly string[]
  ringOf (group: string): {
    /** Values depend on keys of the group, and any member may own those values. */
    readonly isSource?: boolean
    owner (key: string): string | undefined
    successor (key: string): string | undefined
  }
}

/** Keeps the value of a set at the members that answer for its key if the owner does not. */
export interface Backups {
  /**
   * Resolves when this member has heard of the sets that a key's previous owners have stored, or has given up on them.
   * @returns undefined = there is nothing to wait for
   */
  beforeSetOf (key: string): Promise<unknown> | undefined
  /** The member that is to hold the replica of a key that this member owns, if the group has replicas. */
  holderOf (key: string): string | undefined
  /** As {@link holderOf}, for a key of any owner. */
  holderOnRing (key: string): string | undefined
  /** The owner of a key on the present or a recent ring with this fingerprint; undefined = there was no such ring. */
  ownerOnRing (mark: number, key: string): string | undefined
  /** As {@link keep}, for a replica that the sender of a set brings, because the key's owner is blocked. */
  keepForOwner (newValue: NewValue): boolean
  /** Lets a replica end in `ttl` milliseconds, for a blocked owner. @returns false if the owner has to decide */
  extendReplica (key: string, ttl: number): boolean
  /** The holder of a key's replica, and the members that may take themselves for its owner. */
  backupsOf (key: string): readonly string[]
  /** Keeps a value that member `from` has just stored, if this member owns the key or may hold its replica. */
  keep (from: string, newValue: NewValue): boolean
  /**
   * Resolves when a second member has the key's present value, if the group has replicas, or that member is silent or
   * blocked.
   *
   * @param answers - of the members that were sent the value: whether each keeps it
   * @param announce - called before the value moves like any other, because its receiver must hear of the set first
   */
  replicated (key: string, answers: ReadonlyMap<string, Promise<boolean>>, announce: () => void): Promise<void>
}

/** When the sets of a group may be fills; see transfer/fill-period.ts. */
export interface FillRules {
  /**
   * Whether other members hold only what this member has given them of a key: copies, and its present replica.
   */
  mayFill (key: string, now: number): boolean
  /** Whether other owners may store fills, and so rely on this member to keep the rules for them. */
  mayBeFilled (now: number): boolean
  /** The fingerprint of the last ring of the group that this member has had for a lease; 0 = there is none. */
  steadyMark (): number
  /** Whether this member has lately had that ring for a lease, and so has brought no values from elsewhere. */
  hasHadRing (mark: number): boolean
}

/**
 * A group's part in removals. The removal of a tag in all groups comes only to those that list the tag; see
 * memory/tag-directory.ts. Flights and failures look such a removal up in the flight log.
 */
export interface InvalidatedGroup {
  /** Drops the removed values, and detaches their loads in progress. */
  invalidate (removal: Removal): void
  /** As a removal of the whole group, but in this member alone: the others keep their copies. */
  discardAll (): void
  /** Drops only copies from other members. This member's own values stay, because they are newer than the removal. */
  invalidateCopies (removal: Removal): void
  /** Whether all its values are known to come from `set`, and none from a loader, a closure or a claim. */
  readonly isOnlySet?: boolean
  /** Whether the group has given values to other members, which may therefore have copies. */
  readonly hasAnswered: boolean
  /** Whether the group answers with an expired value while the key is loaded again. */
  readonly servesWhileRevalidating?: boolean
  /** Whether this member owns a fresh value of a key that has this digest. */
  owns (key: string, digest: number): boolean
  /** Stores the new value of a set. `bytes` may be a view of a larger buffer. */
  store (newValue: NewValue): void
  /**
   * Lets the fresh value that this member owns end in `ttl` milliseconds, unless it would end later anyway.
   * @returns in that case the value, to be set again; undefined if there is none
   */
  extend (key: string, ttl: number): 'extended' | NewValue | undefined
  /**
   * Fetches a fresh value that has not arrived from its previous owner. 'moving' = the value could not be stored yet.
   */
  takeOver (key: string): Promise<'owned' | 'moving' | 'absent'>
  /** Finds out whether the owner of a key on this member's ring has the group at all. */
  checkOwner (key: string): void
  /** Whether this member has a fresh value of a key, or somebody is making one. */
  mayHaveValue (key: string, now: number): boolean
  readonly transfer: Backups & FillRules
  /** Detaches all gets and loads in progress, so that no later caller joins them. */
  detachAll (): void
  /**
   * The read fence has closed, so no later caller may join a get or a load in progress. The result of a load is still
   * kept, because the catch-up reaches it like any value. Otherwise a starved process would load it again and again.
   */
  onLapse (): void
}
