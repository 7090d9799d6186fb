// Keeps what members hold of each other's values coherent: the removals of this node's callers, its
// part in those of others, and what it has to know before it may answer from memory.

import { NotStartedError } from '@libp2p/interface'
import { pause, within } from '../clock.js'
import { LEASE, MAX_MEMBERS, TAKE_OVER_TIMEOUT, REMOVALS_KEPT_FOR } from '../constants.js'
import { abortReason, onAbortOf } from '../flight/abort-signal.js'
import { Announcer } from './announcer.js'
import { CatchUp, Reunion } from './catch-up.js'
import { Coordinator } from './coordinator.js'
import { RecentRemovals, RemovalLog } from './removal-memory.js'
import { Remover } from './remover.js'
import { Standing } from './standing.js'
import { TakeOverCheck } from './take-over-check.js'
import { CATCH_UP } from '../wire/messages.js'
import type { Logger } from '@libp2p/interface'
import type { Clock } from '../clock.js'
import type { Announced, Hop, Removal, Replacement, Ticket } from '../wire/removal.js'
import type { Others } from '../peer/port.js'
import type { CoordinatorInit } from './coordinator.js'
import type { Forgetful, Ring } from './network.js'
import type { WideRemoval } from './removal-memory.js'

/** Milliseconds until members are asked again that have not said what this node missed. */
const RETRY_PAUSE = 200
/** Milliseconds that gets wait for a member of weight 0 that is back: a serverless function may be frozen again already, and one wakes all the time. */
const ASKER_PATIENCE = 300

export interface CoherenceInit extends Pick<CoordinatorInit, 'ownedLately'> {
  ring: Ring
  network: Others
  groups: ReadonlyMap<string, Forgetful>
  /** @throws GroupNotFoundError */
  group: (name: string) => Forgetful
  clock: Clock
  /** From 0 to 1, as Math.random. */
  random: () => number
  /** This process stood still for so many milliseconds: the others may have given it up. */
  onStandstill?: (elapsed: number) => void
  /** Whether a member has weight 0. @default none has */
  onlyAsks?: (id: string) => boolean
  /** Peers that members name as present, but that have not spoken to this node yet. @default none */
  strangers?: (() => readonly string[]) | undefined
  log: Logger
}

export class Coherence {
  readonly standing: Standing
  readonly takeOverCheck: TakeOverCheck
  /** What this node was told of. */
  readonly #recent = new RecentRemovals()
  readonly #init: CoherenceInit
  readonly #removals: RemovalLog
  readonly #announcer: Announcer
  readonly #coordinator: Coordinator
  readonly #remover: Remover
  readonly #catchUp: CatchUp
  readonly #reunion: Reunion
  /** Members that left the ring, and may come back with values. */
  readonly #lost = new Set<string>()
  #isRunning = false
  /**
   * When this process last woke. 1. It logs a removal, and is frozen for an hour; 2. it wakes, logs another one, and forgets the first; 3. a member asks what it has missed in
   * that hour and some seconds before; 4. this process cannot say, and that member drops everything. So the log does not age for a while.
   */
  #wokenAt = -Infinity
  /**
   * Rejects each removal under way when the node stops: what is pending then is not known to be done. Not one promise that they
   * all wait for: it would keep something of each of them for as long as the node runs.
   */
  readonly #underWay = new Set<(err: Error) => void>()
  #stoppedWith: Error | undefined

  constructor (init: CoherenceInit) {
    this.#init = init
    const { groups, clock } = init
    this.#removals = new RemovalLog(clock, () => clock.now() < this.standing.until && clock.now() >= this.#wokenAt + REMOVALS_KEPT_FOR)
    this.#announcer = new Announcer(init)
    this.takeOverCheck = new TakeOverCheck({ ...init, recent: this.#recent })
    this.#coordinator = new Coordinator({ ...init, heardBy: id => this.takeOverCheck.heardBy(id), announcer: this.#announcer, removals: this.#removals, recent: this.#recent })
    this.#remover = new Remover({ ...init, isRunning: () => this.#isRunning, announcer: this.#announcer, coordinator: this.#coordinator })
    this.#catchUp = new CatchUp({ ...init, recent: this.#recent, named: () => [...init.ring.others(), ...init.strangers?.() ?? []], learn: (missed, from) => { this.#coordinator.learn(missed, from) } })
    this.#reunion = new Reunion({ ...init, catchUp: this.#catchUp, isRunning: () => this.#isRunning })
    this.standing = new Standing({
      clock,
      onLapse: () => { for (const group of groups.values()) group.detachAll() },
      catchUp: elapsed => {
        this.#wokenAt = clock.now()
        init.onStandstill?.(elapsed)
        return this.#reunion.afterStandstill(elapsed)
      }
    })
  }

  start (): void {
    this.#isRunning = true
    this.#stoppedWith = undefined
    this.#catchUp.start()
    this.standing.start()
  }

  stop (): void {
    this.#isRunning = false
    this.#stoppedWith = new NotStartedError('the node was stopped while a removal was under way')
    for (const reject of this.#underWay) reject(this.#stoppedWith)
    this.standing.stop()
    this.#lost.clear()
    this.takeOverCheck.clear()
  }

  // ---- for callers of this node ----

  /**
   * Resolves when no member holds what was removed, nor can answer with it.
   *
   * @throws InvalidationIncompleteError | NotStartedError when the node stops meanwhile
   */
  async remove (removal: Removal, signal?: AbortSignal): Promise<void> {
    await this.#until(signal, removal, isOver => this.#remover.remove(removal, isOver))
  }

  /** As {@link remove}, with a new value in its place. @param wait - 'owner': for that one alone, not for the others @throws OwnerUnreachableError */
  async set (replacement: Replacement, wait: 'all' | 'owner', signal?: AbortSignal): Promise<void> {
    const removal: Removal = { kind: 'keys', group: replacement.group, keys: [replacement.key] }
    await this.#until(signal, removal, isOver => this.#remover.set(replacement, wait, isOver))
  }

  // ---- for other members ----

  serveRemove (ticket: Ticket, removal: Removal, hop: Hop): Promise<number> {
    return this.#coordinator.remove(ticket, removal, hop)
  }

  async serveSet (ticket: Ticket, replacement: Replacement, hop: Hop): Promise<number> {
    return this.#unlessOverdue(ticket, replacement, hop, () => this.#coordinator.set(ticket, replacement, hop))
  }

  async serveStore (ticket: Ticket, replacement: Replacement, hop: Hop): Promise<void> {
    await this.#unlessOverdue(ticket, replacement, hop, () => this.#coordinator.store(ticket, replacement, hop))
  }

  /** A member that was frozen asks first whether others have seen to it meanwhile: then, or if nobody can say, it would store an old value. */
  #unlessOverdue<T> (ticket: Ticket, replacement: Replacement, hop: Hop, store: () => Promise<T>): Promise<T | number> {
    const { drops } = this.#catchUp
    const { group, key, tags } = replacement
    const since = this.#init.clock.now()
    const wasFrozen = since >= this.standing.until
    return this.#inGoodStanding(async () => wasFrozen && (drops !== this.#catchUp.drops || this.#recent.mayHave(group, key, tags, since))
      ? this.#coordinator.remove(ticket, { kind: 'keys', group, keys: [key] }, hop)
      : store())
  }

  serveForget (from: string, ticket: Ticket, removal: Removal): Promise<void> {
    return this.#coordinator.forget(from, ticket, removal)
  }

  serveCatchUp (elapsed: number): Announced[] | 'all' {
    return this.#removals.missedIn(elapsed)
  }

  /** What this node has heard of removals, for processes that begin when it is gone. */
  heardOf (): ReturnType<RemovalLog['all']> {
    const heard = this.#removals.all()
    return { ...heard, completeFor: Math.min(heard.completeFor, this.#init.clock.now() - this.#catchUp.droppedAt) }
  }

  /** See {@link CatchUp.holdSince}. */
  holdSince (elapsed: number): void {
    this.#catchUp.holdSince(elapsed)
  }

  /** See {@link CatchUp.onTakeOver}. */
  onTakeOver (): void {
    this.#catchUp.onTakeOver()
  }

  /** A peer begins to ask: it is answered when this resolves, not at all when it rejects. */
  onPeer (id: string): Promise<void> {
    return this.#catchUp.with(id)
  }

  /** Hears from a member what was removed in so many milliseconds. @returns false = it does not remember all of it; undefined = it does not answer */
  async hearFrom (id: string, elapsed: number, timeout = TAKE_OVER_TIMEOUT): Promise<boolean | undefined> {
    const { network, clock, log } = this.#init
    try {
      const missed = await within(clock, timeout, network.peer(id).call(CATCH_UP, elapsed), () => undefined)
      if (missed === undefined || missed === 'all') return missed && false
      this.#coordinator.learn(missed, id)
      return true
    } catch (err) {
      log('%s did not say what was removed - %e', id, err)
      // what only it knew is gone with it
      return network.peer(id).isGone ? true : undefined
    }
  }

  /**
   * Whether each member has said what this node missed. Until then it takes nothing over: 1. a key is set; 2. this node joins, and the owner brings it the new value; 3. another member
   * tells of what was set, and this node forgets the value.
   */
  get isToldAll (): boolean {
    return this.#catchUp.isToldBy(this.#init.ring.others())
  }

  /** Resolves when that is so, or some of them do not say it in time. */
  async toldAll (): Promise<void> {
    const { ring, clock } = this.#init
    if (!this.isToldAll) await within(clock, TAKE_OVER_TIMEOUT, this.#catchUp.hear(ring.others()), () => {})
  }

  /** Resolves when all members have said what this node missed. @returns false = some did not in {@link LEASE} */
  async mayTakeOver (): Promise<boolean> {
    const { clock } = this.#init
    const end = clock.now() + LEASE
    while (this.#isRunning) {
      if (clock.now() >= this.standing.until) await this.standing.regain()
      await this.toldAll()
      if (this.isToldAll || clock.now() >= end) break
      // another member has come meanwhile, or a question has failed, perhaps without a turn of the event loop
      await pause(clock, RETRY_PAUSE)
    }
    return this.#isRunning && this.isToldAll
  }

  /** Whether this node has heard of a removal. */
  knows (ticket: Ticket): boolean {
    return this.#coordinator.knows(ticket)
  }

  /** Another number than before means that all this node had was dropped. */
  get drops (): number {
    return this.#catchUp.drops
  }

  /** See {@link RemovalLog.wide}. */
  wideRemovals (most: number): WideRemoval[] {
    return this.#removals.wide(most)
  }

  // ---- what becomes of the ring ----

  /** @param lost - the member whose loss is all that has changed */
  onRingChange (lost?: string): void {
    this.#announcer.onRingChange(lost)
    this.#coordinator.onRingChange()
  }

  onLost (id: string): void {
    this.takeOverCheck.forget(id)
    this.#catchUp.onLost(id)
    this.#reunion.onLost()
    this.#lost.add(id)
    for (const oldest of this.#lost) {
      if (this.#lost.size <= MAX_MEMBERS) break
      this.#lost.delete(oldest)
    }
  }

  /** A member that comes back may have been on the other side of a partition, where removals were made. */
  onJoin (id: string): void {
    this.#catchUp.onJoin(id)
    this.#coordinator.joined(id)
    if (!this.#lost.delete(id) || !this.#isRunning) return
    this.#init.network.peer(id).reached()
    if (this.#init.onlyAsks?.(id) !== true) void this.standing.suspendFor(() => this.#reunion.with(id))
    else if (!this.#catchUp.isUpToDateWith(id)) void this.standing.suspendFor(() => within(this.#init.clock, ASKER_PATIENCE, this.#reunion.with(id, true), () => {}))
  }

  /**
   * 1. This process is starved of the CPU: its event loop turns, but what others ask it is answered too late; 2. they give it up, and
   * remove what it still has; 3. it hears of 2., and contradicts. Before it does, it answers no more from memory until it knows what it missed.
   */
  onGivenUp (): void {
    if (this.#isRunning) void this.standing.suspendFor(() => this.#reunion.afterGivenUp())
  }

  /** 1. this process was frozen, and given up by the others; 2. it removes, by its old ring, what others own now. So it asks them first. */
  async #inGoodStanding<T> (work: () => Promise<T>): Promise<T> {
    if (this.#init.clock.now() >= this.standing.until) await this.standing.regain()
    return work()
  }

  async #until (signal: AbortSignal | undefined, removal: Removal, work: (isOver: () => boolean) => Promise<void>): Promise<void> {
    let isOver = false
    const ended = Promise.withResolvers<never>()
    const listenNoMore = onAbortOf(signal, () => { ended.reject(abortReason(signal)) })
    this.#underWay.add(ended.reject)
    if (this.#stoppedWith !== undefined) ended.reject(this.#stoppedWith)
    try {
      const done = this.#inGoodStanding(() => work(() => isOver || !this.#isRunning))
      await Promise.race([done, ended.promise])
    } catch (err) {
      // the copies here are gone in any case
      this.#init.groups.get(removal.group)?.forget(removal)
      throw err
    } finally {
      isOver = true
      this.#underWay.delete(ended.reject)
      listenNoMore()
    }
  }
}
