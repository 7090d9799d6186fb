// A member that was out of touch with a peer asks that peer which removals it missed, before it answers
// any of the peer's gets: after a partition, after a freeze, and when the two first meet.

import { pause, within } from '../util/clock.js'
import {
  CATCH_UP_TIMEOUT,
  LEASE,
  MAX_MEMBERS,
  MAX_STANDSTILL,
  MISSED_MARGIN,
  REJOIN_TIME,
  REMOVALS_KEPT_FOR
} from '../util/constants.js'
import { ConnectionLostError, PeerUnreachableError } from '../api/errors.js'
import { CATCH_UP } from '../rpc/messages/invalidation.js'
import { PING } from '../rpc/messages/cluster.js'
import type { Clock } from '../util/clock.js'
import type { Announced } from '../rpc/wire/removal.js'
import type { Others } from '../rpc/port.js'
import type { InvalidatedGroup, Ring } from './ports.js'
import type { RecentRemovals } from './removal-memory.js'
import type { Logger } from '@libp2p/interface'

/** Milliseconds that a node needs, after meeting its first member, to meet the rest of that cluster. */
const COMPANY = 2 * LEASE
/** Milliseconds to wait before asking a member again after a failed attempt. */
const RETRY_PAUSE = 200
/** Milliseconds between the background attempts to catch up with a member that could not be asked. */
const CATCH_UP_PAUSE = 500

/** This node asks for the removals of so many milliseconds to get all that a peer remembers. */
const ALL_REMEMBERED = REMOVALS_KEPT_FOR - MISSED_MARGIN

export interface CatchUpInit {
  network: Pick<Others, 'peer' | 'endLeases'>
  groups: ReadonlyMap<string, InvalidatedGroup>
  recent: RecentRemovals
  /** Peer ids of the members, and of the peers that members name as present but that have not spoken yet. */
  named: () => readonly string[]
  /** Applies the missed removals. */
  learn: (missed: readonly Announced[], from: string) => void
  clock: Clock
  log: Logger
}

export class CatchUp {
  /** When this node last dropped everything because a peer's log was too short. It may have missed removals before. */
  droppedAt = -Infinity
  /** How often this node has dropped everything. After a change, it does not know what was removed meanwhile. */
  drops = 0
  readonly #init: CatchUpInit
  readonly #underWay = new Map<string, Promise<void>>()
  /** The members that have told this node which removals it missed. */
  readonly #told = new Set<string>()
  #startedAt = 0
  /** When this node met its first member. Before that, it had nobody to take values over from. */
  #firstMetAt: number | undefined
  /** The members that joined within COMPANY of the first member. At most MAX_MEMBERS. */
  readonly #companions = new Set<string>()
  /** The peers that this node knew of when it first took over a value; undefined = it has taken over none. */
  #knownAtTakeOver: ReadonlySet<string> | undefined

  constructor (init: CatchUpInit) {
    this.#init = init
  }

  /** From now on this node may hold values. */
  start (): void {
    this.#startedAt = this.#init.clock.now()
    this.droppedAt = -Infinity
    this.#firstMetAt = undefined
    this.#companions.clear()
    this.#knownAtTakeOver = undefined
    this.#told.clear()
  }

  /**
   * Notes that this node holds values that are `elapsed` milliseconds old. Members that it meets from now on are asked
   * for the removals since then.
   */
  holdSince (elapsed: number): void {
    this.#startedAt = Math.min(this.#startedAt, this.#init.clock.now() - elapsed)
  }

  /** A member has come. */
  onJoin (id: string): void {
    const now = this.#init.clock.now()
    this.#firstMetAt ??= now
    if (now < this.#firstMetAt + COMPANY && this.#companions.size < MAX_MEMBERS) this.#companions.add(id)
  }

  /** This node is about to take over values from another member. */
  onTakeOver (): void {
    this.#knownAtTakeOver ??= new Set(this.#init.named())
  }

  /** Catches up with a peer on the whole time without contact. Rejects when the peer does not answer. */
  with (id: string): Promise<void> {
    const underWay = this.#underWay.get(id)
    if (underWay !== undefined) return underWay
    this.#told.delete(id)
    const asked = this.#isLateCompanion(id)
      ? this.#withLateCompanion(id)
      : this.after(id, this.#init.clock.now() - this.#knownUntil(id))
    const work = asked
      .then(() => {
        this.#told.add(id)
      })
      .finally(() => {
        this.#underWay.delete(id)
      })
    this.#underWay.set(id, work)
    return work
  }

  /** Whether each of these peers has told this node what it missed. */
  isToldBy (ids: readonly string[]): boolean {
    return ids.every(id => this.#told.has(id))
  }

  /**
   * Whether a peer has told this node what it missed, and was in touch lately. Such a peer waits MAX_STANDSTILL for
   * this node before it completes a removal without it.
   */
  isUpToDateWith (id: string): boolean {
    const { network, clock } = this.#init
    return this.#told.has(id) && clock.now() < (network.peer(id).lastContact ?? -Infinity) + MAX_STANDSTILL / 2
  }

  /** Catches up with each of these peers that has not yet told this node what it missed. Never rejects. */
  async hear (ids: readonly string[]): Promise<void> {
    await Promise.allSettled(ids.filter(id => !this.#told.has(id)).map(id => this.with(id)))
  }

  /** A member has left: it may come back having removed something. */
  onLost (id: string): void {
    this.#told.delete(id)
  }

  /** Returns the {@link Clock.now} until which this node has missed no removal that the peer knows of. */
  #knownUntil (id: string): number {
    const now = this.#init.clock.now()
    const contactAt = this.#init.network.peer(id).lastContact ?? -Infinity
    const at =
      contactAt >= this.#startedAt ? contactAt : this.#isCompanion(id, now) ? this.#startedAt : now - ALL_REMEMBERED
    return Math.max(at, this.droppedAt)
  }

  /**
   * Whether a peer belongs to the cluster that this node joined, and so has told its removals to the members whose
   * values this node takes over. Any other peer is asked for all that it remembers: 1. A and B are apart; 2. B removes
   * a key; 3. this node starts beside A, and takes over what A still has; 4. it meets B.
   */
  #isCompanion (id: string, now: number): boolean {
    return now < (this.#firstMetAt ?? now) + COMPANY || this.#companions.has(id)
  }

  /**
   * Whether this node meets a companion for the first time, and had taken over values before anybody named it. That
   * peer may be B, a second after a partition.
   */
  #isLateCompanion (id: string): boolean {
    if (this.#knownAtTakeOver?.has(id) !== false || this.droppedAt > this.#startedAt) return false
    return (
      (this.#init.network.peer(id).lastContact ?? -Infinity) < this.#startedAt &&
      this.#isCompanion(id, this.#init.clock.now())
    )
  }

  /**
   * Asks for all that the peer remembers. If that is too little, this node drops its values and goes on as if it had
   * just met the cluster: 1. two new processes find each other first, and pass a value; 2. they meet members whose logs
   * are full; 3. after {@link dropAll} they would refuse the values that those members hand over.
   */
  async #withLateCompanion (id: string): Promise<void> {
    const { clock, learn } = this.#init
    const missed = await this.#ask(id, ALL_REMEMBERED, CATCH_UP_TIMEOUT)
    if (missed !== 'all') {
      learn(missed, id)
      return
    }
    this.#dropValues()
    this.#knownAtTakeOver = undefined
    await this.after(id, clock.now() - this.#startedAt)
  }

  /**
   * Like {@link after}, but retries while the peer cannot be asked: 1. this process is frozen; 2. the peer gives it up,
   * and cuts their connections; 3. this process wakes, and asks on the dead connections. Rejects after
   * CATCH_UP_TIMEOUT, or when the peer is gone.
   */
  async insist (id: string, elapsed: number): Promise<void> {
    const { clock, network, log } = this.#init
    const begin = clock.now()
    for (;;) {
      const passed = clock.now() - begin
      try {
        await this.after(id, elapsed + passed, CATCH_UP_TIMEOUT - passed)
        return
      } catch (err) {
        if (network.peer(id).isGone || clock.now() + RETRY_PAUSE >= begin + CATCH_UP_TIMEOUT) throw err
        log('%s could not be asked yet what was missed - %e', id, err)
      }
      await pause(clock, RETRY_PAUSE)
    }
  }

  /** Catches up with a peer on the last `elapsed` milliseconds. Rejects when the peer does not answer. */
  async after (id: string, elapsed: number, timeout = CATCH_UP_TIMEOUT): Promise<void> {
    const { clock } = this.#init
    const missed = await this.#ask(id, elapsed, timeout)
    if (missed === 'all') {
      // a peer keeps answering 'all' for some seconds after this node dropped everything, although this node was told
      // of every removal since
      if (Math.max(elapsed, clock.now() - this.droppedAt) < MAX_STANDSTILL) return
      this.dropAll()
      // later catch-ups start here; otherwise each would get 'all' again
      this.droppedAt = clock.now()
      return
    }
    this.#init.learn(missed, id)
  }

  #ask (id: string, elapsed: number, timeout: number): Promise<readonly Announced[] | 'all'> {
    const { clock, network } = this.#init
    return within(clock, timeout, network.peer(id).call(CATCH_UP, elapsed), () => {
      throw new PeerUnreachableError(id, `it did not say within ${Math.round(timeout)} ms what was missed`)
    })
  }

  /** Drops all values, and takes over none for a while, because nobody can tell this node what it missed. */
  dropAll (): void {
    this.#init.recent.lose(this.#init.clock.now())
    this.#dropValues()
  }

  #dropValues (): void {
    const { groups, network, log } = this.#init
    log('dropping everything: too much was missed')
    this.drops++
    for (const [group, holder] of groups) holder.invalidate({ kind: 'all', group })
    // this node does not know either which of its peers' copies were removed
    network.endLeases(new ConnectionLostError('this node does not know what was removed'))
  }
}

export interface ReunionInit {
  ring: Pick<Ring, 'others'>
  network: Pick<Others, 'peer'>
  catchUp: Pick<CatchUp, 'with' | 'insist' | 'dropAll'>
  isRunning: () => boolean
  clock: Clock
  log: Logger
}

/** The result of asking one member. A member that is gone tells nothing, and removals that only it knew of are lost. */
type Outcome = 'told' | 'gone' | 'unreachable'

/**
 * Catches up when this process was frozen, when the others had given it up, or when a lost member is back. Meanwhile
 * this process answers nothing from memory. It drops everything if nobody can tell it what it missed.
 */
export class Reunion {
  readonly #init: ReunionInit
  /** The members that this process keeps pinging after a freeze, and until when. */
  readonly #touchUntil = new Map<string, number>()
  /** When the last of the other members was lost. */
  #aloneSince = -Infinity

  constructor (init: ReunionInit) {
    this.#init = init
  }

  /** A member has left the ring. */
  onLost (): void {
    const { ring, clock } = this.#init
    if (ring.others().length === 0) this.#aloneSince = clock.now()
  }

  /** Catches up after this process stood still for `elapsed` milliseconds. */
  async afterStandstill (elapsed: number): Promise<void> {
    const { ring, catchUp, clock } = this.#init
    const members = ring.others()
    // the last member's goodbye arrived during the standstill, so nobody is left to ask
    if (members.length === 0 && clock.now() - this.#aloneSince <= elapsed) catchUp.dropAll()
    await this.#askEach(members, async id => {
      await catchUp.insist(id, elapsed)
      void this.#stayInTouchWith(id)
    })
  }

  /** Catches up after the others had given this process up. */
  async afterGivenUp (): Promise<void> {
    const { ring, catchUp } = this.#init
    await this.#askEach(ring.others(), id => catchUp.with(id))
  }

  /**
   * Catches up with a member that is back.
   * @param onlyAsks - the member owns no keys: if it cannot be asked, this node drops nothing, as if it were still
   * away, and catches up before answering it
   */
  async with (id: string, onlyAsks = false): Promise<void> {
    // if the member is gone, the removals that only it knew of are lost with it
    if (await this.#isCaughtUpWith(id) || this.#init.network.peer(id).isGone) return
    if (!onlyAsks) this.#init.catchUp.dropAll()
    void this.#keepCatchingUpWith(id)
  }

  /**
   * Drops everything if a member cannot be asked, or if all members are gone: 1. this process is frozen; 2. new members
   * join, and remove values that it holds; 3. all members that it knew stop; 4. it wakes, and has not met the new
   * members yet.
   */
  async #askEach (ids: readonly string[], ask: (id: string) => Promise<void>): Promise<void> {
    const outcomes = await Promise.all(ids.map(id => this.#ask(id, ask)))
    if (outcomes.includes('unreachable') || (ids.length > 0 && !outcomes.includes('told'))) this.#init.catchUp.dropAll()
  }

  async #ask (id: string, ask: (id: string) => Promise<void>): Promise<Outcome> {
    const { network, log } = this.#init
    try {
      await ask(id)
      return 'told'
    } catch (err) {
      log('%s could not be asked what was missed - %e', id, err)
      if (network.peer(id).isGone) return 'gone'
      void this.#keepCatchingUpWith(id).then(() => this.#stayInTouchWith(id))
      return 'unreachable'
    }
  }

  /**
   * Pings a member for REJOIN_TIME: 1. the member gives this process up while it is frozen; 2. this process wakes, and
   * asks what it missed; 3. a key is removed before that member has it on its ring again. The pings get this process
   * told, like any peer that was in touch within the last lease.
   */
  async #stayInTouchWith (id: string): Promise<void> {
    const { network, clock, log } = this.#init
    const isUnderWay = this.#touchUntil.has(id)
    this.#touchUntil.set(id, clock.now() + REJOIN_TIME)
    if (isUnderWay) return
    while (clock.now() < (this.#touchUntil.get(id) ?? -Infinity)) {
      await pause(clock, LEASE / 2)
      if (!this.#isWith(id)) break
      await network.peer(id).call(PING, undefined).catch((err: unknown) => { log('no touch with %s - %e', id, err) })
    }
    this.#touchUntil.delete(id)
  }

  /**
   * Retries until the member answers or leaves, which may take a while. Values that this node takes from other members
   * meanwhile may be old, if those members have not caught up either.
   */
  async #keepCatchingUpWith (id: string): Promise<void> {
    do {
      await pause(this.#init.clock, CATCH_UP_PAUSE)
      if (!this.#isWith(id)) return
    } while (!await this.#isCaughtUpWith(id))
  }

  async #isCaughtUpWith (id: string): Promise<boolean> {
    try {
      await this.#init.catchUp.with(id)
      return true
    } catch (err) {
      this.#init.log('%s is back but could not be asked what was missed - %e', id, err)
      return false
    }
  }

  #isWith (id: string): boolean {
    return this.#init.isRunning() && this.#init.ring.others().includes(id)
  }
}
