// Closes the read fence and catches up: when this process was frozen, when the others had declared it dead, and when a
// lost member is back. It drops everything if nobody can say what it missed.

import { PeerUnreachableError } from '../../base/errors.js'
import { pause, within, withinAwake } from '../../util/clock.js'
import { MAX_MEMBERS } from '../../util/constants.js'
import { CATCH_UP_TIMEOUT, LEASE, MAX_STANDSTILL, REJOIN_TIME } from '../../util/time-windows.js'
import { putLast } from '../../util/limits.js'
import { retry } from '../../util/retry.js'
import { singleFlight } from '../../util/single-flight.js'
import { ReadFence } from './read-fence.js'
import type { Report } from '../../rpc/messages/invalidation.js'
import type { CatchUp, CaughtUp } from './catch-up.js'
import type { Ports } from '../ports.js'

/** Milliseconds before a member is asked again what this one has missed. Gets may be waiting meanwhile. */
export const CATCH_UP_BACKOFF = { first: 10, max: 250 }
/** The same in the background, once the gets go on without that member. */
const BACKGROUND_BACKOFF = { first: 500, max: 2_000 }
/**
 * Milliseconds that gets wait for a returning client-only member. Short, because serverless functions wake all the
 * time, and may be frozen again already.
 */
const CLIENT_PATIENCE = 300

/**
 * Milliseconds. A resync gives nobody up while answers keep coming this often, nor for the time in which it is frozen
 * again. Members that all lack CPU time would otherwise drop everything, and load it again.
 */
const PROGRESS = 1_500

/** Among more than `among` members, `size` are asked first after a freeze, and get `patience` milliseconds. */
const SAMPLE = { among: 6, size: 2, patience: 500 }

/**
 * What a member contributes to a resync.
 *
 * - `witness`: it knows all removals of the time in question.
 * - `partial`: it hides none of its own removals, but may lack those of others. It was frozen too, or dead all the
 *   time, or has no lease, so that no owner has waited for it.
 * - `absent`: it does not answer, has restarted, or has lost track, so only a witness can report its removals.
 */
type Testimony = 'witness' | 'partial' | 'absent'

type AskMember = (id: string) => Promise<CaughtUp>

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
  /** One series of retries for each member. A starved process resyncs often, and they would pile up. */
  readonly #retries = new Map<string, Promise<void>>()
  #startedAt = 0
  /** When a member last joined, and when one was last lost while the fence was closed. */
  #joinedAt = -Infinity
  #lostAt = -Infinity
  /** When the latest freeze began. */
  #frozenAt = -Infinity
  /** When a member last said what this one has missed. */
  #answeredAt = -Infinity
  /** How many resyncs after a freeze are in progress. */
  #running = 0

  constructor (ports: Ports, catchUp: CatchUp, onWoken: () => void) {
    this.#ports = ports
    this.#catchUp = catchUp
    this.fence = new ReadFence({
      clock: ports.clock,
      onLapse: () => { for (const group of ports.groups.values()) group.onLapse() },
      catchUp: elapsed => {
        onWoken()
        return this.#afterFreeze(elapsed)
      }
    })
  }

  start (): void {
    this.#startedAt = this.#ports.clock.now()
    this.fence.start()
  }

  /** What this member tells others about its own knowledge of removals. */
  knowledge (): Pick<Report, 'witnessedFor' | 'isResyncing'> {
    const { view, clock } = this.#ports
    const now = clock.now()
    const isResyncing = this.#isResyncing()
    // the asker does not know, and so does not ask, a member that has joined while it was away
    const since = Math.max(this.#startedAt, this.#catchUp.emptiedAt, isResyncing ? this.#joinedAt : -Infinity)
    return { witnessedFor: view.isOpen ? Math.floor(now - since) : 0, isResyncing }
  }

  /** Whether this process has answered nothing since a freeze, before which it knew a member already. */
  wasFrozenBeside (id: string): boolean {
    return this.#isResyncing() && this.#ports.view.has(id) && this.#joinedAt <= this.#frozenAt
  }

  #isResyncing (): boolean {
    // this process may have been frozen, which nothing has noticed yet
    if (this.#ports.view.isOpen && !this.fence.isOpenNow) void this.fence.resync()
    return this.#running > 0
  }

  stop (): void {
    this.fence.stop()
    this.#lost.clear()
  }

  /** A member has left the ring. */
  onLost (id: string): void {
    if (!this.fence.renew()) this.#lostAt = this.#ports.clock.now()
    putLast(this.#lost, id, true, MAX_MEMBERS)
  }

  /** A member that comes back may have been on the other side of a partition, where removals were made. */
  onJoin (id: string): void {
    const { view, network, clock, lacksLease, isClientOnly } = this.#ports
    this.#joinedAt = clock.now()
    // if a freeze follows, the member must not seem to have restarted during it
    this.fence.renew()
    if (!this.#lost.delete(id) || !view.isOpen) return
    network.peer(id).reached()
    // a member without a lease has completed no removal without an owner, and may be frozen again already
    if (lacksLease(id)) return
    if (isClientOnly(id) && this.#catchUp.isUpToDateWith(id)) return
    const patience = isClientOnly(id) ? CLIENT_PATIENCE : CATCH_UP_TIMEOUT
    // if the member cannot be asked, this node drops nothing, as if that member were still away
    this.fence.suspendFor(() => within(clock, patience, this.#insist(id, () => this.#catchUp.syncOrDrop(id)), () => {}))
  }

  /**
   * Answers nothing from memory until this process knows what it missed. Stale otherwise:
   * 1. It is starved of CPU: its event loop turns, but it answers the others too late.
   * 2. They declare it dead, and remove values that it still holds.
   * 3. It refutes its death, and serves those values.
   */
  onDeclaredDead (): void {
    if (this.#ports.view.isOpen) this.fence.suspendFor(() => this.#askAll(id => this.#catchUp.syncOrDrop(id)))
  }

  /**
   * Catches up after this process was frozen for `elapsed` milliseconds. A member that has given it up has ended their
   * streams. If none has, as when all lack CPU time, the catch-up is all that the freeze costs.
   */
  async #afterFreeze (elapsed: number): Promise<void> {
    const { view, network, clock, onStandstill } = this.#ports
    this.wokenAt = clock.now()
    const since = this.#frozenAt = this.wokenAt - elapsed
    const hasGivenUp = (id: string): boolean => network.peer(id).openSince > since
    const ask: AskMember = async id => {
      const outcome = await this.#catchUp.syncLastOrDrop(id, clock.now() - since)
      if (hasGivenUp(id)) void this.#keepPinging(id)
      return outcome
    }
    this.#running++
    const sample = this.#sampleAfter(since, hasGivenUp)
    const vouches = async (id: string): Promise<boolean> => {
      const { witnessSince, isResyncing } = await ask(id)
      return witnessSince <= since && !isResyncing && !hasGivenUp(id)
    }
    const isVouchedFor = sample.length > 0 &&
      await withinAwake(clock, SAMPLE.patience, Promise.all(sample.map(vouches)), () => [false])
        .then(answers => !answers.includes(false), () => false)
    if (!isVouchedFor) await this.#askAll(ask, since)
    this.#running--
    if (!isVouchedFor && view.others().some(hasGivenUp)) onStandstill()
  }

  /**
   * The members to ask first. A removal completes without this process only when all that acknowledge it have given it
   * up. So if a few have been running, and have not, it has missed none, and need not ask the others.
   */
  #sampleAfter (since: number, hasGivenUp: (id: string) => boolean): string[] {
    const { view, random, lacksLease } = this.#ports
    const others = view.others()
    const isSimple = this.#lostAt < since && !lacksLease(view.self)
    const ids = others.filter(id => !lacksLease(id) && !hasGivenUp(id))
    if (!isSimple || ids.length <= SAMPLE.among) return []
    return ids.splice(Math.floor(random() * (ids.length - SAMPLE.size)), SAMPLE.size)
  }

  /**
   * Catches up with all members. Drops everything if one of them is absent and none is a witness. Stale otherwise:
   * 1. This process is frozen.
   * 2. A member removes a value that this process holds, and then stops or restarts.
   * 3. This process wakes. Those that answer have just started, or were frozen too, and report nothing.
   *
   * @param since - when this process froze. If it did not, every member that answers is a witness
   */
  async #askAll (ask: AskMember, since = Infinity): Promise<void> {
    const { view, network, lacksLease, isClientOnly } = this.#ports
    const isOnlyOwner = this.#lostAt < since && view.others().every(id => isClientOnly(id))
    const testimonies = await Promise.all(view.others().map(async (id): Promise<Testimony> => {
      const outcome = await this.#insist(id, ask)
      // no removal completes without this process within MAX_STANDSTILL
      if (since < Infinity && network.peer(id).goneSince < since + MAX_STANDSTILL / 2) return 'partial'
      if (outcome === 'absent' || outcome.witnessSince > since) return 'absent'
      return outcome.isResyncing || (lacksLease(id) && !isOnlyOwner) ? 'partial' : 'witness'
    }))
    if (!view.isOpen) return
    const needsWitness = testimonies.includes('absent') || this.#lostAt >= since
    if (needsWitness && !testimonies.includes('witness')) this.#catchUp.dropAll()
  }

  /**
   * Asks a member again and again for CATCH_UP_TIMEOUT, and after that in the background:
   * 1. One of the two is frozen.
   * 2. The other declares it dead, and cuts their connections.
   * 3. It wakes, and the first questions are lost with those connections.
   */
  async #insist (id: string, ask: AskMember): Promise<CaughtUp | 'absent'> {
    const { view, clock, network, log } = this.#ports
    let isLate = false
    try {
      const asking = retry(this.#ports, CATCH_UP_BACKOFF, () => ask(id), err => {
        log('%s could not be asked yet what was missed - %e', id, err)
        return !network.peer(id).isGone && !isLate && view.isOpen
      })
      const onLate = async (): Promise<CaughtUp> => {
        if (clock.now() < this.#answeredAt + PROGRESS) return await withinAwake(clock, PROGRESS, asking, onLate)
        isLate = true
        throw new PeerUnreachableError(id, 'it did not say in time what was missed')
      }
      const outcome = await withinAwake(clock, CATCH_UP_TIMEOUT, asking, onLate)
      this.#answeredAt = clock.now()
      return outcome
    } catch {
      if (!network.peer(id).isGone) void singleFlight(this.#retries, id, () => this.#keepAsking(id))
      return 'absent'
    }
  }

  /**
   * Retries until the member answers or leaves, which may take a while. Values that this node takes from other members
   * meanwhile may be old, if those members have not caught up either.
   */
  async #keepAsking (id: string): Promise<void> {
    await retry(this.#ports, BACKGROUND_BACKOFF, () => this.#catchUp.syncOrDrop(id), () => this.#isMember(id))
      .catch((err: unknown) => { this.#ports.log('%s has left without saying what was missed - %e', id, err) })
    void this.#keepPinging(id)
  }

  /**
   * Pings a member for REJOIN_TIME, because a peer that was in contact within the last lease is notified.
   * Stale otherwise:
   * 1. The member declares this process dead while it is frozen.
   * 2. This process wakes, and asks what it missed.
   * 3. A key is removed before that member has it on its ring again. This process keeps the value.
   */
  async #keepPinging (id: string): Promise<void> {
    const { network, clock } = this.#ports
    const isPinging = this.#pingUntil.has(id)
    this.#pingUntil.set(id, clock.now() + REJOIN_TIME)
    if (isPinging) return
    while (clock.now() < (this.#pingUntil.get(id) as number)) {
      await pause(clock, LEASE / 2)
      if (!this.#isMember(id)) break
      await network.ping(id, LEASE / 2)
    }
    this.#pingUntil.delete(id)
  }

  #isMember (id: string): boolean {
    return this.#ports.view.isOpen && this.#ports.view.has(id)
  }
}
