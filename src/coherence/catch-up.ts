// A member that was out of touch with another one is told by it which removals it missed, before it
// answers it anything: after a partition, after a freeze, and when the two first meet.

import { pause, within } from '../clock.js'
import { CATCH_UP_TIMEOUT, LEASE, MAX_MEMBERS, MAX_STANDSTILL, MISSED_MARGIN, REJOIN_TIME, REMOVALS_KEPT_FOR } from '../constants.js'
import { ConnectionLostError, PeerUnreachableError } from '../errors.js'
import { CATCH_UP, PING } from '../wire/messages.js'
import type { Clock } from '../clock.js'
import type { Announced } from '../wire/removal.js'
import type { Others } from '../peer/port.js'
import type { Forgetful, Ring } from './network.js'
import type { RecentRemovals } from './removal-memory.js'
import type { Logger } from '@libp2p/interface'

/** Milliseconds in which a node that has met one member meets those who are there. */
const COMPANY = 2 * LEASE
/** Milliseconds until a member is asked again that could not be. */
const RETRY_PAUSE = 200
/** And until a member is asked again that is back. */
const CATCH_UP_PAUSE = 500

export interface CatchUpInit {
  network: Pick<Others, 'peer' | 'endLeases'>
  groups: ReadonlyMap<string, Forgetful>
  recent: RecentRemovals
  /** Peer ids of the members, and of the peers that members name as present but that have not spoken yet. */
  named: () => readonly string[]
  /** Takes in what was missed. */
  learn: (missed: readonly Announced[], from: string) => void
  clock: Clock
  log: Logger
}

export class CatchUp {
  readonly #init: CatchUpInit
  readonly #underWay = new Map<string, Promise<void>>()
  /** Members that have said what this node missed. */
  readonly #told = new Set<string>()
  #startedAt = 0
  /** When everything was dropped because too much was missed; −Infinity = not since the start. */
  #droppedAt = -Infinity
  /** When the first member came: before that there was nobody to take anything over from. */
  #firstMetAt: number | undefined
  /** Who came soon after that one. At most MAX_MEMBERS. */
  readonly #companions = new Set<string>()
  /** Whom this node knew of when it first took over a value; undefined = it has taken over none. */
  #knownAtTakeOver: ReadonlySet<string> | undefined
  #drops = 0

  constructor (init: CatchUpInit) {
    this.#init = init
  }

  /** From now on this node may hold values. */
  start (): void {
    this.#startedAt = this.#init.clock.now()
    this.#droppedAt = -Infinity
    this.#firstMetAt = undefined
    this.#companions.clear()
    this.#knownAtTakeOver = undefined
    this.#told.clear()
  }

  /** This node has values that are so old. Members that it meets from now on tell what they removed since. */
  holdSince (elapsed: number): void {
    this.#startedAt = Math.min(this.#startedAt, this.#init.clock.now() - elapsed)
  }

  /** When everything was dropped last: removals before that may have been missed. */
  get droppedAt (): number {
    return this.#droppedAt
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

  /** How often everything was dropped: where that has changed, what was removed meanwhile is not known. */
  get drops (): number {
    return this.#drops
  }

  /** With one peer, for all the time without contact. Rejects when it does not answer. */
  with (id: string): Promise<void> {
    const underWay = this.#underWay.get(id)
    if (underWay !== undefined) return underWay
    this.#told.delete(id)
    const work = this.after(id, this.#init.clock.now() - this.#knownUntil(id)).then(() => { this.#told.add(id) }).finally(() => { this.#underWay.delete(id) })
    this.#underWay.set(id, work)
    return work
  }

  /** Whether each of these has said what this node missed. */
  isToldBy (ids: readonly string[]): boolean {
    return ids.every(id => this.#told.has(id))
  }

  /** Whether a peer has said what this node missed, and is in touch since: it lets no removal count as done without this node for MAX_STANDSTILL. */
  isUpToDateWith (id: string): boolean {
    const { network, clock } = this.#init
    return this.#told.has(id) && clock.now() < (network.peer(id).lastContact ?? -Infinity) + MAX_STANDSTILL / 2
  }

  /** Asks those of them that have not said it. Never rejects. */
  async hear (ids: readonly string[]): Promise<void> {
    await Promise.allSettled(ids.filter(id => !this.#told.has(id)).map(id => this.with(id)))
  }

  /** A member has left: it may come back having removed something. */
  onLost (id: string): void {
    this.#told.delete(id)
  }

  /** {@link Clock.now} up to which nothing that a peer knows of can have been missed. */
  #knownUntil (id: string): number {
    const now = this.#init.clock.now()
    const contactAt = this.#init.network.peer(id).lastContact ?? -Infinity
    const at = contactAt >= this.#startedAt ? contactAt : this.#isCompanion(id, now) ? this.#startedAt : now - (REMOVALS_KEPT_FOR - MISSED_MARGIN)
    return Math.max(at, this.#droppedAt)
  }

  /**
   * Whether a peer belongs to the cluster that this node joined, and so has told its removals to the members whose values this node takes over. Any other peer is asked for
   * all that it remembers: 1. A and B are apart; 2. B removes a key; 3. this node starts beside A, and takes over what A still has; 4. it meets B, perhaps a second later.
   */
  #isCompanion (id: string, now: number): boolean {
    if (this.#knownAtTakeOver?.has(id) === false) return false
    return now < (this.#firstMetAt ?? now) + COMPANY || this.#companions.has(id)
  }

  /**
   * With one peer, for the last `elapsed` milliseconds, again and again while it cannot be asked: 1. this process is frozen;
   * 2. the peer gives it up, and cuts their connections; 3. this one wakes, and asks on what is left of them. Rejects when
   * that took CATCH_UP_TIMEOUT, or when the peer is gone.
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

  /** With one peer, for the last `elapsed` milliseconds. Rejects when it does not answer. */
  async after (id: string, elapsed: number, timeout = CATCH_UP_TIMEOUT): Promise<void> {
    const { clock, network } = this.#init
    const missed = await within(clock, timeout, network.peer(id).call(CATCH_UP, elapsed), () => {
      throw new PeerUnreachableError(id, `it did not say within ${Math.round(timeout)} ms what was missed`)
    })
    if (missed === 'all') {
      // it says so for some seconds more, and of what was removed since then this node was told
      if (Math.max(elapsed, clock.now() - this.#droppedAt) < MAX_STANDSTILL) return
      this.dropAll()
      // there would be no end to it otherwise
      this.#droppedAt = clock.now()
      return
    }
    this.#init.learn(missed, id)
  }

  /** More was missed than anybody knows. */
  dropAll (): void {
    const { groups, network, recent, clock, log } = this.#init
    log('dropping everything: too much was missed')
    this.#drops++
    for (const [group, holder] of groups) holder.forget({ kind: 'all', group })
    recent.lose(clock.now())
    // nor is it known which copies the others should not have any more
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

/** How asking one of them ended. One that is gone tells nothing, and takes what only it knew with it. */
type Outcome = 'told' | 'gone' | 'unreachable'

/**
 * What this process asks the others when it comes back: it was frozen, or given up by them, or a member that it had lost is there again. It answers
 * nothing from memory meanwhile, and drops everything where nobody can tell what it missed.
 */
export class Reunion {
  readonly #init: ReunionInit
  /** Members that this process stays in touch with, having been frozen, and how long. */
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

  /** This process stood still for so many milliseconds. */
  async afterStandstill (elapsed: number): Promise<void> {
    const { ring, catchUp, clock } = this.#init
    const members = ring.others()
    // the goodbye of the last one was among what had come meanwhile
    if (members.length === 0 && clock.now() - this.#aloneSince <= elapsed) catchUp.dropAll()
    await this.#askEach(members, async id => {
      await catchUp.insist(id, elapsed)
      void this.#stayInTouchWith(id)
    })
  }

  /** The others had given this process up. */
  async afterGivenUp (): Promise<void> {
    const { ring, catchUp } = this.#init
    await this.#askEach(ring.others(), id => catchUp.with(id))
  }

  /** A member is back. @param onlyAsks - it has no keys: where it cannot be asked, all is as if it were still away, and it is asked before it gets an answer */
  async with (id: string, onlyAsks = false): Promise<void> {
    // what only it knew has gone with it
    if (await this.#isCaughtUpWith(id) || this.#init.network.peer(id).isGone) return
    if (!onlyAsks) this.#init.catchUp.dropAll()
    void this.#keepCatchingUpWith(id)
  }

  /**
   * Everything is dropped where one cannot be asked, and where nobody is left to ask: 1. this process is frozen; 2. others join, and remove what it
   * has; 3. all that it knew end; 4. it wakes, and has not met the others yet.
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
   * 1. A member gives this process up while it is frozen; 2. this one wakes, and asks what it missed; 3. something is removed
   * before it is a member again to that one. It is told, as whoever was in touch a lease ago.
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
   * It may be a while before that member can be reached from here. What is taken from others meanwhile may be
   * old, if they have not caught up either.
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
