// Closes the read fence and catches up: when this process was frozen, when the others had declared it dead, and when a
// lost member is back. It drops everything if nobody can say what it missed.

import { PING } from '../rpc/messages/cluster.js'
import { pause, within } from '../util/clock.js'
import { CATCH_UP_TIMEOUT, LEASE, MAX_MEMBERS, REJOIN_TIME } from '../util/constants.js'
import { putLast } from '../util/limits.js'
import { ReadFence } from './read-fence.js'
import type { CatchUp } from './catch-up.js'
import type { Ports } from './ports.js'

/** Milliseconds to wait before asking a member again while gets wait. */
const RETRY_PAUSE = 200
/** Milliseconds between the background attempts to catch up with a member that could not be asked. */
const BACKGROUND_PAUSE = 500
/**
 * Milliseconds that gets wait for a returning client-only member. Short, because serverless functions wake all the
 * time, and may be frozen again already.
 */
const CLIENT_PATIENCE = 300

export class Resync {
  readonly fence: ReadFence
  /** When this process last woke from a freeze. */
  wokenAt = -Infinity
  readonly #ports: Ports
  readonly #catchUp: CatchUp
  /** Members that left the ring, and may come back with values. */
  readonly #lost = new Map<string, true>()
  /** The members that this process keeps pinging after a freeze, and until when. */
  readonly #pingUntil = new Map<string, number>()
  /** When the last of the other members was lost. */
  #aloneSince = -Infinity

  constructor (ports: Ports, catchUp: CatchUp) {
    this.#ports = ports
    this.#catchUp = catchUp
    this.fence = new ReadFence({
      clock: ports.clock,
      onLapse: () => { for (const group of ports.groups.values()) group.detachAll() },
      catchUp: elapsed => this.#afterFreeze(elapsed)
    })
  }

  stop (): void {
    this.fence.stop()
    this.#lost.clear()
  }

  /** A member has left the ring. */
  onLost (id: string): void {
    const { view, clock } = this.#ports
    if (view.others().length === 0) this.#aloneSince = clock.now()
    putLast(this.#lost, id, true, MAX_MEMBERS)
  }

  /** A member that comes back may have been on the other side of a partition, where removals were made. */
  onJoin (id: string): void {
    const { view, network, clock, lacksLease, isClientOnly } = this.#ports
    if (!this.#lost.delete(id) || !view.isOpen) return
    network.peer(id).reached()
    // a member without a lease has completed no removal without an owner, and may be frozen again already
    if (lacksLease(id)) return
    if (!isClientOnly(id)) {
      this.fence.suspendFor(async () => {
        if (!await this.#askReturned(id)) this.#catchUp.dropAll()
      })
    } else if (!this.#catchUp.isUpToDateWith(id)) {
      // it owns no keys: if it cannot be asked, this node drops nothing, as if it were still away
      this.fence.suspendFor(() => within(clock, CLIENT_PATIENCE, this.#askReturned(id), () => {}))
    }
  }

  /**
   * 1. This process is starved of CPU: its event loop turns, but it answers the others too late; 2. they declare it
   * dead, and remove values that it still holds; 3. it hears of that, and refutes it. From just before that, it answers
   * nothing from memory until it knows what it missed.
   */
  onDeclaredDead (): void {
    if (this.#ports.view.isOpen) this.fence.suspendFor(() => this.#askAll(id => this.#catchUp.with(id)))
  }

  /** Catches up after this process was frozen for `elapsed` milliseconds. */
  #afterFreeze (elapsed: number): Promise<void> {
    const { view, clock, onStandstill } = this.#ports
    this.wokenAt = clock.now()
    onStandstill(elapsed)
    // the last member's goodbye arrived during the freeze, so nobody is left to ask
    if (view.others().length === 0 && clock.now() - this.#aloneSince <= elapsed) this.#catchUp.dropAll()
    return this.#askAll(async id => {
      await this.#insist(id, elapsed)
      void this.#keepPinging(id)
    })
  }

  /**
   * Retries while a member cannot be asked: 1. this process is frozen; 2. the member declares it dead, and cuts their
   * connections; 3. this process wakes, and asks on the dead connections. Rejects after CATCH_UP_TIMEOUT, or when the
   * member is gone.
   */
  async #insist (id: string, elapsed: number): Promise<void> {
    const { clock, network, log } = this.#ports
    const begin = clock.now()
    for (;;) {
      const passed = clock.now() - begin
      try {
        return await this.#catchUp.after(id, elapsed + passed, CATCH_UP_TIMEOUT - passed)
      } catch (err) {
        if (network.peer(id).isGone || clock.now() + RETRY_PAUSE >= begin + CATCH_UP_TIMEOUT) throw err
        log('%s could not be asked yet what was missed - %e', id, err)
      }
      await pause(clock, RETRY_PAUSE)
    }
  }

  /**
   * Drops everything if a member cannot be asked, or if all members are gone: 1. this process is frozen; 2. new members
   * join, and remove values that it holds; 3. all members that it knew stop; 4. it wakes, and has not met the new
   * members yet. If only some are gone, the removals that only they knew of are lost with them.
   */
  async #askAll (ask: (id: string) => Promise<void>): Promise<void> {
    const { view, network } = this.#ports
    const outcomes = await Promise.all(view.others().map(async id => {
      if (await this.#succeeds(id, ask(id))) return 'answered'
      if (network.peer(id).isGone) return 'gone'
      void this.#keepAsking(id).then(() => this.#keepPinging(id))
      return 'unreachable'
    }))
    if (outcomes.includes('unreachable') || (outcomes.length > 0 && !outcomes.includes('answered'))) {
      this.#catchUp.dropAll()
    }
  }

  /** Catches up with a member that is back. @returns false = it may be alive, and is asked on in the background */
  async #askReturned (id: string): Promise<boolean> {
    if (await this.#succeeds(id, this.#catchUp.with(id)) || this.#ports.network.peer(id).isGone) return true
    void this.#keepAsking(id)
    return false
  }

  /**
   * Retries until the member answers or leaves, which may take a while. Values that this node takes from other members
   * meanwhile may be old, if those members have not caught up either.
   */
  async #keepAsking (id: string): Promise<void> {
    do {
      await pause(this.#ports.clock, BACKGROUND_PAUSE)
    } while (this.#isMember(id) && !await this.#succeeds(id, this.#catchUp.with(id)))
  }

  /**
   * Pings a member for REJOIN_TIME: 1. the member declares this process dead while it is frozen; 2. this process wakes,
   * and asks what it missed; 3. a key is removed before that member has it on its ring again. The pings get this
   * process notified, like any peer that was in contact within the last lease.
   */
  async #keepPinging (id: string): Promise<void> {
    const { network, clock } = this.#ports
    const isPinging = this.#pingUntil.has(id)
    this.#pingUntil.set(id, clock.now() + REJOIN_TIME)
    if (isPinging) return
    while (clock.now() < (this.#pingUntil.get(id) as number)) {
      await pause(clock, LEASE / 2)
      if (!this.#isMember(id)) break
      await this.#succeeds(id, network.peer(id).call(PING, undefined))
    }
    this.#pingUntil.delete(id)
  }

  #succeeds (id: string, request: Promise<void>): Promise<boolean> {
    return request.then(() => true, (err: unknown) => {
      this.#ports.log('%s did not answer during a resync - %e', id, err)
      return false
    })
  }

  #isMember (id: string): boolean {
    return this.#ports.view.isOpen && this.#ports.view.has(id)
  }
}
