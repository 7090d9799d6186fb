// What the parts of a transfer use of their node.

import type { Logger } from '@libp2p/interface'
import type { View } from '../cluster/view.js'
import type { Coherence } from '../invalidation/coherence.js'
import type { CacheGroup } from '../read/cache-group.js'
import type { Network } from '../rpc/network.js'
import type { Clock } from '../util/clock.js'

export type Group = CacheGroup<unknown>

export interface TransferContext {
  readonly view: View
  readonly groups: ReadonlyMap<string, Group>
  readonly network: Network
  readonly coherence: Coherence
  /** Whether this node is about to replace a member, and so keeps replicas of all its values. */
  readonly isPredecessor: (id: string) => boolean
  /** Whether a process has left the cluster or died. False for a member that the user removed, which may still run. */
  readonly hasLeft: (id: string) => boolean
  readonly clock: Clock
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
