// Clears two timers that outlive a stop:
// gossipsub's heartbeat, and the address manager's delayed update of addresses. Each fires
// uselessly within a second, and until then the process cannot end by itself. libp2p has no option for that, so this
// code clears them through private fields. If those fields have changed, it touches nothing, and the process ends a
// second later.

import { warnUnpatched } from './internals.js'
import type { GroupcacheComponents } from '../base/types/groupcache.js'

/** What is relied on of `@libp2p/gossipsub` 17 and of libp2p 3, besides the public interface. */
interface Gossipsub { status?: { heartbeatTimeout?: NodeJS.Timeout } }
interface Addresses { _updatePeerStoreAddresses: { stop: () => void } }

/** Call this before a node stops. @returns a function that clears the timers; call it after the stop */
export function leftoverTimers ({
  pubsub,
  addressManager
}: Pick<GroupcacheComponents, 'pubsub' | 'addressManager'>): () => void {
  // gossipsub replaces `status` when it stops; until then this object holds the timer of the latest heartbeat
  const { status } = pubsub as unknown as Gossipsub
  const addresses = (addressManager as unknown as Partial<Addresses>)._updatePeerStoreAddresses
  return () => {
    // clearTimeout ignores anything that is not a timer
    clearTimeout(status?.heartbeatTimeout)
    if (typeof addresses?.stop === 'function') addresses.stop()
    else warnUnpatched('libp2p', 'a process ends up to a second after its node has stopped')
  }
}
