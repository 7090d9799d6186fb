// What the parts of a transfer use of their node.

import type { Logger } from '@libp2p/interface'
import type { Coherence } from '../invalidation/coherence.js'
import type { GroupContext, TransferGroup } from './transfer-group.js'

export interface TransferContext extends GroupContext {
  readonly groups: () => TransferGroup[]
  /** A store creates each group that is looked up. */
  readonly groupNamed: (name: string) => TransferGroup | undefined
  readonly coherence: Coherence
  /** Whether this node is about to replace a member, and so keeps replicas of all its values. */
  readonly isPredecessor: (id: string) => boolean
  /** From 0 to 1, as Math.random. */
  readonly random: () => number
  readonly log: Logger
}

/** A whole number above 0 that an earlier process under the same peer id is unlikely to have used. */
export function randomId ({ random }: TransferContext): number {
  return 1 + Math.floor(random() * 2 ** 52)
}

/** Resolves when this member may answer from memory, or has stopped. */
export async function untilFenceOpen ({ view, clock, coherence: { fence } }: TransferContext): Promise<void> {
  while (view.isOpen && !fence.isOpen(clock.now())) await fence.resync()
}
