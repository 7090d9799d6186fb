// Checks whether a process that was frozen for long can catch up on all the fills that it has missed. A witness is not
// enough, because the other logs hear of a fill only after it has resolved. Otherwise a read is outdated:
//
// 1. This process is frozen, and declared dead. Half a minute later, the next owner fills one of its keys.
// 2. That owner dies, or has joined meanwhile and is unknown here.
// 3. This process wakes, catches up with members that have no notice of the fill yet, and serves its old value.
//
// Freezes that follow each other closely count as one, because the process may not have rejoined in between.

import { hash32 } from '../../ring/hash-ring.js'
import { NEW_OWNERS } from '../../rpc/messages/invalidation.js'
import { within } from '../../util/clock.js'
import { RETRY } from '../../util/patience.js'
import { retry } from '../../util/retry.js'
import { CATCH_UP_TIMEOUT, FILL_DELAY, LEASE, MAX_STANDSTILL } from '../../util/time-windows.js'
import type { Resync } from '../catch-up/resync.js'
import type { Ports } from '../ports.js'

/** Milliseconds for which an owner is asked. After a pause of the whole machine, all are slow. */
const ASK_TIMEOUT = 2 * LEASE

export class LongFreezeCheck {
  readonly #ports: Ports
  /** When the latest series of freezes began, and when this process last woke from one of them. */
  #frozenAt = -Infinity
  #wokenAt = -Infinity
  /** No value is outdated by a fill from before this time. */
  #checkedUntil = -Infinity

  constructor (ports: Ports) {
    this.#ports = ports
  }

  /**
   * After a long freeze, keeps the fence closed while it asks all owners. Unless all answer, and no owner has joined or
   * gone, it drops the values of the groups that allow fills.
   *
   * @param elapsed - the milliseconds for which this process was frozen
   */
  onWoken (resync: Resync, elapsed: number): void {
    const { view, groups, clock, log } = this.#ports
    const now = clock.now()
    if (now - elapsed > this.#wokenAt + MAX_STANDSTILL) this.#frozenAt = now - elapsed
    this.#wokenAt = now
    if (now - this.#frozenAt < FILL_DELAY - LEASE || view.isClient(view.self)) return
    const filled = [...groups].filter(([, group]) => group.transfer.mayBeFilled(now))
    const owners = view.peers().filter(id => !view.isClient(id))
    if (filled.length === 0) return
    const since = Math.max(this.#frozenAt, this.#checkedUntil)
    resync.fence.suspendFor(async () => {
      const answers = await Promise.all(owners.map(id => knowsNoNewOwner(this.#ports, id, since)))
      this.#checkedUntil = Math.max(this.#checkedUntil, now)
      if (!answers.includes(false) && !resync.hasLostOwnerSince(since)) return
      log('dropping the values that may have been filled during a freeze')
      for (const [name, group] of filled) group.invalidate({ kind: 'all', group: name })
      // The series ends, since no old value is left. Otherwise the wait for a silent owner, which the fence takes for
      // another freeze, would repeat forever
      this.#wokenAt = -Infinity
    })
  }
}

/** Never rejects. @returns false too if the owner does not answer */
function knowsNoNewOwner (ports: Ports, id: string, since: number): Promise<boolean> {
  const { view, network, clock, awake, log } = ports
  const peer = network.peer(id)
  const deadline = awake.now() + ASK_TIMEOUT
  const ask = async (): Promise<boolean> => {
    const joined = await peer.call(NEW_OWNERS, Math.ceil(clock.now() - since), { timeout: CATCH_UP_TIMEOUT })
    return joined.every(hash => hash === hash32(view.self))
  }
  const asking = retry(ports, RETRY, ask, err => {
    log('%s did not say which owners have joined - %e', id, err)
    return view.isOpen && view.has(id) && !peer.isGone && awake.now() < deadline
  })
  return within(awake, ASK_TIMEOUT, asking, () => false).catch(() => false)
}
