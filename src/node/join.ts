// Waits until a process that joins has connected to the whole cluster. Every removal waits for those handshakes, so
// the process should not take requests meanwhile, and the one that it replaces should not be stopped yet.

import { pause } from '../util/clock.js'
import { SETTLE_PATIENCE } from '../util/constants.js'
import type { RingCore } from './ring-core.js'

/** Milliseconds between two checks. */
const JOIN_POLL = 10

/**
 * Resolves when this node has caught up with all members that own keys, or with no further one for SETTLE_PATIENCE:
 * the rest may be frozen. A client-only member does not wait.
 */
export async function untilConnected ({ context, view, coherence: { catchUp } }: RingCore): Promise<void> {
  const { self, clock, membership } = context
  let mostConnected = 0
  let deadline = clock.now() + SETTLE_PATIENCE
  while (view.isOpen && self.weight > 0 && clock.now() < deadline) {
    const owners = view.others().filter(id => view.get(id)?.weight !== 0)
    const connected = owners.filter(id => catchUp.hasSyncedWith(id)).length
    if (connected === owners.length && (membership().candidates ?? []).length === 0) return
    if (connected > mostConnected) {
      mostConnected = connected
      deadline = clock.now() + SETTLE_PATIENCE
    }
    await pause(clock, JOIN_POLL)
  }
}
