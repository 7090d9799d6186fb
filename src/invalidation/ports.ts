// What the removal protocol needs from the node: the ring, the network and the groups. Members are named by peer id.

import type { Network } from '../rpc/network.js'
import type { Removal, NewValue } from '../rpc/wire/removal.js'
import type { Clock } from '../util/clock.js'
import type { Logger } from '@libp2p/interface'

/** All classes of this folder share one such object. */
export interface Ports {
  readonly view: ClusterView
  readonly network: Network
  readonly groups: ReadonlyMap<string, InvalidatedGroup>
  readonly clock: Clock
  /** From 0 to 1, as Math.random. */
  readonly random: () => number
  readonly log: Logger
  /** Whether this node owned any of the keys until less than a lease ago. */
  readonly ownedLately: (keys: readonly string[], group: string) => boolean
  /** Whether a member has weight 0. For this node: whether the user gave it that weight. */
  readonly isClientOnly: (id: string) => boolean
  /** Whether a peer has announced that it keeps no values. */
  readonly lacksLease: (id: string) => boolean
  /** Peers that members name as present, but that have not spoken to this node yet. */
  readonly candidates: () => readonly string[]
  /** Called after this process was frozen for `elapsed` milliseconds: the others may have declared it dead. */
  readonly onStandstill: (elapsed: number) => void
}

export interface ClusterView {
  /** Changes whenever the ring of any group may have changed. */
  readonly version: number
  readonly self: string
  /** This node is running. */
  readonly isOpen: boolean
  /** Whether the peer is a member. */
  has (id: string): boolean
  get (id: string): { readonly displayName?: string } | undefined
  /** All members but this node. */
  others (): readonly string[]
  ringOf (group: string): { owner (key: string): string | undefined, successor (key: string): string | undefined }
}

/** A group's part in removals. */
export interface InvalidatedGroup {
  /** Drops the removed values, and detaches their loads in progress. */
  invalidate (removal: Removal): void
  /** Drops only copies from other members. This member's own values stay, because they are newer than the removal. */
  invalidateCopies (removal: Removal): void
  /** Whether the group has given values to other members, which may therefore have copies. */
  readonly hasAnswered: boolean
  /** Stores the new value of a set. `bytes` may be a view of a larger buffer. */
  store (newValue: NewValue): void
  /**
   * Resolves when a value stored in this tick has its replica, or the member for that replica is found silent;
   * undefined = there is nothing to wait for.
   */
  replicated (key: string): Promise<void> | undefined
  /** Detaches all gets and loads in progress, so that no later caller joins them. */
  detachAll (): void
}
