// Keeps the members' copies of each other's values coherent. Runs the removals of this node's callers, does this node's
// part in the removals of other members, and catches up before this node may answer from memory.

import { NotStartedError } from '@libp2p/interface'
import { pause, within } from '../util/clock.js'
import { LEASE, MAX_MEMBERS, TAKE_OVER_TIMEOUT, REMOVALS_KEPT_FOR } from '../util/constants.js'
import { InvalidationIncompleteError } from '../api/errors.js'
import { untilAborted } from '../util/abort-signal.js'
import { putLast } from '../util/limits.js'
import { Announcer } from './announcer.js'
import { CatchUp, Reunion } from './catch-up.js'
import { Coordinator } from './coordinator.js'
import { RecentRemovals, RemovalLog } from './removal-memory.js'
import { Remover } from './remover.js'
import { ReadFence } from './read-fence.js'
import { TakeOverCheck } from '../transfer/take-over-check.js'
import { CATCH_UP, EXPIRE, FORGET, FORGET_EXPIRED, REMOVE, SET, STORE } from '../rpc/messages/invalidation.js'
import type { Logger } from '@libp2p/interface'
import type { Clock } from '../util/clock.js'
import type { Announced, Hop, Removal, Replacement, Ticket } from '../rpc/wire/removal.js'
import type { Answerers } from '../rpc/answerers.js'
import type { Others } from '../rpc/port.js'
import type { CoordinatorInit } from './coordinator.js'
import type { InvalidatedGroup, Ring } from './ports.js'
import type { RemoverInit } from './remover.js'

/** Milliseconds to wait before asking members again that have not told this node what it missed. */
const RETRY_PAUSE = 200
/**
 * Milliseconds that gets wait for a returning member of weight 0. Short, because serverless functions wake all the
 * time, and may be frozen again already.
 */
const ASKER_PATIENCE = 300

export interface CoherenceInit
  extends Pick<CoordinatorInit, 'ownedLately'>, Pick<RemoverInit, 'lacksLease' | 'hasOldMembers'> {
  ring: Ring
  network: Others
  groups: ReadonlyMap<string, InvalidatedGroup>
  /** @throws GroupNotFoundError */
  group: (name: string) => InvalidatedGroup
  clock: Clock
  /** From 0 to 1, as Math.random. */
  random: () => number
  /** Called after this process stood still for `elapsed` milliseconds: the others may have given it up. */
  onStandstill?: (elapsed: number) => void
  /** Whether a member has weight 0. For this node: whether the user gave it that weight. */
  onlyAsks: (id: string) => boolean
  /** Peers that members name as present, but that have not spoken to this node yet. @default none */
  strangers?: (() => readonly string[]) | undefined
  log: Logger
}

export class Coherence {
  readonly fence: ReadFence
  readonly takeOverCheck: TakeOverCheck
  readonly removals: RemovalLog
  readonly coordinator: Coordinator
  readonly catchUp: CatchUp
  /** The recent removals that this node has heard of. */
  readonly #recent = new RecentRemovals()
  readonly #init: CoherenceInit
  readonly #announcer: Announcer
  readonly #remover: Remover
  readonly #reunion: Reunion
  /** Members that left the ring, and may come back with values. */
  readonly #lost = new Map<string, true>()
  #isRunning = false
  /**
   * When this process last woke. The log does not age for a while after that: 1. this process logs a removal, and is
   * frozen for an hour; 2. it wakes, logs another removal, and forgets the first; 3. a member asks what it missed in
   * that hour and some seconds before; 4. this process cannot say, and that member drops everything.
   */
  #wokenAt = -Infinity
  /**
   * A reject function for each removal under way. Stopping the node calls them, because those removals may not be
   * complete. One shared promise would leak: it would keep a reaction for each removal for as long as the node runs.
   */
  readonly #underWay = new Set<(err: Error) => void>()
  #stoppedWith: Error | undefined

  constructor (init: CoherenceInit) {
    this.#init = init
    const { groups, clock } = init
    this.removals = new RemovalLog(clock, () =>
      this.fence.isOpen(clock.now()) && clock.now() >= this.#wokenAt + REMOVALS_KEPT_FOR)
    this.#announcer = new Announcer(init)
    this.takeOverCheck = new TakeOverCheck({ ...init, recent: this.#recent })
    this.coordinator = new Coordinator({
      ...init,
      heardBy: id => this.takeOverCheck.heardBy(id),
      announcer: this.#announcer,
      removals: this.removals,
      recent: this.#recent
    })
    const isRunning = (): boolean => this.#isRunning
    this.#remover = new Remover({ ...init, isRunning, announcer: this.#announcer, coordinator: this.coordinator })
    this.catchUp = new CatchUp({
      ...init,
      recent: this.#recent,
      named: () => [...init.ring.others(), ...init.strangers?.() ?? []],
      learn: (missed, from) => { this.coordinator.learn(missed, from) }
    })
    this.#reunion = new Reunion({ ...init, catchUp: this.catchUp, isRunning })
    this.fence = new ReadFence({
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
    this.catchUp.start()
    this.fence.start()
  }

  stop (): void {
    this.#isRunning = false
    this.#stoppedWith = new NotStartedError('the node was stopped while a removal was under way')
    for (const reject of this.#underWay) reject(this.#stoppedWith)
    this.fence.stop()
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

  /**
   * Like {@link remove}, but stores a new value.
   * @param wait - 'owner' = wait only for the owner, not for the other members
   * @throws OwnerUnreachableError
   */
  async set (replacement: Replacement, wait: 'all' | 'owner', signal?: AbortSignal): Promise<void> {
    const removal: Removal = { kind: 'keys', group: replacement.group, keys: [replacement.key] }
    await this.#until(signal, removal, isOver => this.#remover.set(replacement, wait, isOver))
  }

  // ---- for other members ----

  /** Registers the handlers of removals, sets and catch-ups. */
  handleRequests (answerers: Answerers): void {
    const { coordinator } = this
    answerers
      .on(REMOVE, (_peer, { ticket, removal, hop }) => coordinator.remove(ticket, removal, hop))
      .on(SET, (_peer, { ticket, replacement, hop }) => this.serveSet(ticket, replacement, hop))
      .on(STORE, (_peer, { ticket, replacement, hop }) => this.serveStore(ticket, replacement, hop))
      .on(FORGET, (peer, { ticket, removal }) => coordinator.forget(peer, ticket, removal))
      .on(EXPIRE, (_peer, { ticket, removal, hop }) => coordinator.remove(ticket, removal, hop))
      .on(FORGET_EXPIRED, (peer, { ticket, removal }) => coordinator.forget(peer, ticket, removal))
      .on(CATCH_UP, (_peer, elapsed) => this.serveCatchUp(elapsed))
  }

  async serveSet (ticket: Ticket, replacement: Replacement, hop: Hop): Promise<number> {
    return this.#unlessOverdue(ticket, replacement, hop, () => this.coordinator.set(ticket, replacement, hop))
  }

  async serveStore (ticket: Ticket, replacement: Replacement, hop: Hop): Promise<void> {
    await this.#unlessOverdue(ticket, replacement, hop, () => this.coordinator.store(ticket, replacement, hop))
  }

  /**
   * Runs `store`. A member that was frozen catches up first, and only removes the key if it was set or removed
   * meanwhile, or if nobody can say: the value may be old.
   */
  #unlessOverdue<T> (ticket: Ticket, replacement: Replacement, hop: Hop, store: () => Promise<T>): Promise<T | number> {
    const { drops } = this.catchUp
    const { group, key, tags } = replacement
    const since = this.#init.clock.now()
    const wasFrozen = !this.fence.isOpen(since)
    return this.#whenOpen(async () => wasFrozen &&
      (drops !== this.catchUp.drops || this.#recent.mayHave(group, key, tags, since))
      ? this.coordinator.remove(ticket, { kind: 'keys', group, keys: [key] }, hop)
      : store())
  }

  serveCatchUp (elapsed: number): Announced[] | 'all' {
    return this.removals.missedIn(elapsed)
  }

  /** Returns this node's log of removals, for processes that start after it has stopped. */
  heardOf (): ReturnType<RemovalLog['all']> {
    const heard = this.removals.all()
    return { ...heard, completeFor: Math.min(heard.completeFor, this.#init.clock.now() - this.catchUp.droppedAt) }
  }

  /**
   * Catches up with a peer that begins to ask. This node answers the peer once this resolves, and not at all if it
   * rejects.
   */
  onPeer (id: string): Promise<void> {
    return this.catchUp.with(id)
  }

  /**
   * Asks a member for the removals of the last `elapsed` milliseconds, and applies them.
   * @returns false = the member does not remember them all; undefined = it does not answer
   */
  async hearFrom (id: string, elapsed: number, timeout = TAKE_OVER_TIMEOUT): Promise<boolean | undefined> {
    const { network, clock, log } = this.#init
    try {
      const missed = await within(clock, timeout, network.peer(id).call(CATCH_UP, elapsed), () => undefined)
      if (missed === undefined || missed === 'all') return missed && false
      this.coordinator.learn(missed, id)
      return true
    } catch (err) {
      log('%s did not say what was removed - %e', id, err)
      // if the member is gone, the removals that only it knew of are lost with it
      return network.peer(id).isGone ? true : undefined
    }
  }

  /**
   * Whether each member has told this node what it missed. Until then this node takes nothing over: 1. a key is set; 2.
   * this node joins, and the owner brings it the new value;
   * 3. another member reports that set as a missed removal, and this node forgets the value.
   */
  get isToldAll (): boolean {
    return this.catchUp.isToldBy(this.#init.ring.others())
  }

  /** Resolves when {@link isToldAll} holds, a member fails to answer, or TAKE_OVER_TIMEOUT has passed. */
  async toldAll (): Promise<void> {
    const { ring, clock } = this.#init
    if (!this.isToldAll) await within(clock, TAKE_OVER_TIMEOUT, this.catchUp.hear(ring.others()), () => {})
  }

  /**
   * Resolves when all members have told this node what it missed.
   * @returns false = some did not within {@link LEASE}, or the node has stopped
   */
  async mayTakeOver (): Promise<boolean> {
    const { clock } = this.#init
    const end = clock.now() + LEASE
    while (this.#isRunning) {
      if (!this.fence.isOpen(clock.now())) await this.fence.resync()
      await this.toldAll()
      if (this.isToldAll || clock.now() >= end) break
      // another member has come meanwhile, or a question has failed, perhaps without a turn of the event loop
      await pause(clock, RETRY_PAUSE)
    }
    return this.#isRunning && this.isToldAll
  }

  // ---- changes of the ring ----

  /** @param lost - the member that left, if nothing else has changed */
  onRingChange (lost?: string): void {
    this.#announcer.onRingChange(lost)
    this.coordinator.onRingChange()
  }

  onLost (id: string): void {
    this.takeOverCheck.forget(id)
    this.catchUp.onLost(id)
    this.#reunion.onLost()
    putLast(this.#lost, id, true, MAX_MEMBERS)
  }

  /** A member that comes back may have been on the other side of a partition, where removals were made. */
  onJoin (id: string): void {
    this.catchUp.onJoin(id)
    this.coordinator.joined(id)
    if (!this.#lost.delete(id) || !this.#isRunning) return
    this.#init.network.peer(id).reached()
    // a member without a lease has completed no removal without an owner, and may be frozen again already
    if (this.#init.lacksLease?.(id) === true) return
    if (!this.#init.onlyAsks(id)) void this.fence.suspendFor(() => this.#reunion.with(id))
    else if (!this.catchUp.isUpToDateWith(id)) {
      const { clock } = this.#init
      void this.fence.suspendFor(() => within(clock, ASKER_PATIENCE, this.#reunion.with(id, true), () => {}))
    }
  }

  /**
   * 1. This process is starved of CPU: its event loop turns, but it answers the others too late; 2. they give it up,
   *    and remove values that it
   * still holds; 3. it hears of step 2, and contradicts. From just before that, it answers nothing from memory until it
   * knows what it missed.
   */
  onGivenUp (): void {
    if (this.#isRunning) void this.fence.suspendFor(() => this.#reunion.afterGivenUp())
  }

  /**
   * Catches up before `work` if needed: 1. this process was frozen, and the others gave it up; 2. it would use its old
   * ring to remove keys that others own now.
   */
  async #whenOpen<T> (work: () => Promise<T>): Promise<T> {
    if (!this.fence.isOpen(this.#init.clock.now())) await this.fence.resync()
    return work()
  }

  /**
   * False in a client-only member that reaches no member that keeps values. Its removals are not complete, since a
   * store may be running behind a proxy or a firewall. They are still logged, and the store asks for them on contact.
   */
  get #reachesKeeper (): boolean {
    const { ring, network, onlyAsks } = this.#init
    return !onlyAsks(ring.self) || ring.others().some(id => !onlyAsks(id) && !network.peer(id).isGone)
  }

  async #until (
    signal: AbortSignal | undefined,
    removal: Removal,
    work: (isOver: () => boolean) => Promise<void>
  ): Promise<void> {
    const wasInReach = this.#reachesKeeper
    let isOver = false
    const ended = Promise.withResolvers<never>()
    this.#underWay.add(ended.reject)
    if (this.#stoppedWith !== undefined) ended.reject(this.#stoppedWith)
    try {
      const done = this.#whenOpen(() => work(() => isOver || !this.#isRunning))
      await untilAborted(signal, Promise.race([done, ended.promise]))
    } catch (err) {
      // even if the removal fails, this node forgets its own copies
      this.coordinator.drop(removal)
      throw err
    } finally {
      isOver = true
      this.#underWay.delete(ended.reject)
    }
    if (wasInReach && this.#reachesKeeper) return
    const cause = new Error('this process has weight 0, and so have all members that it reaches')
    throw new InvalidationIncompleteError({ group: removal.group, members: [], cause })
  }
}
