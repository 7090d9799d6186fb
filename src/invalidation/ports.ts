// What the coherence rules need from the node: the ring, and the groups that they tell of removals. They talk to peers
// through rpc/port.ts. Members are named by peer id.

import type { Removal, Replacement } from '../rpc/wire/removal.js'

export interface Ring {
  readonly self: string
  /** Whether the peer is a member. */
  has (id: string): boolean
  /** All members but this node. */
  others (): readonly string[]
  ringOf (group: string): { owner (key: string): string | undefined, successor (key: string): string | undefined }
}

export type Told = 'members' | 'members and holders'

/** What a group does when it is told of a removal. */
export interface InvalidatedGroup {
  invalidate (removal: Removal): void
  /** Forgets only copies from other members. This member's own values stay, because they are newer than the removal. */
  invalidateCopies (removal: Removal): void
  /** Whether the group has given values to other members, which may therefore have copies. */
  readonly hasAnswered: boolean
  /** Stores a value in place of what was removed. `bytes` may be a view of a larger buffer. */
  store (replacement: Replacement): void
  /**
   * Resolves when a value stored in this tick has its second copy, or the member for that copy is found silent;
   * undefined = there is nothing to wait for.
   */
  replicated (key: string): Promise<void> | undefined
  /** Detaches all gets and loads in progress, so that no later caller joins them. */
  detachAll (): void
}
