// Keeps the members' copies of each other's values coherent. This file connects the parts of the removal protocol to
// each other, to the requests of peers, and to the changes of the ring. See docs/internals/removals.md.

import { isExpiry } from '../model/removal.ts'
import {
  CATCH_UP, CATCH_UP_EXCEPT, CONFIRM, FILLED, HEARD, IS_AWAITED, IS_MEMBER, NEW_OWNERS, REPLICATE, REPLICATING,
  SHORT_STORE, STORE, STORE_IF, VOTE, type Report
} from '../rpc/messages/invalidation.ts'
import { TOUCH, TOUCH_REPLICA } from '../rpc/messages/touch.ts'
import { RETRY } from '../model/patience.ts'
import { retry } from '../runtime/time/retry.ts'
import { LEASE, REMOVALS_KEPT_FOR } from '../model/time-windows.ts'
import { Applier } from './applier.ts'
import { Bars } from './broadcast/bars.ts'
import { Broadcaster } from './broadcast/broadcaster.ts'
import { CatchUp } from './catch-up/catch-up.ts'
import { MissedRemovals } from './catch-up/missed-removals.ts'
import { Resync } from './catch-up/resync.ts'
import { withoutKnownRuns } from './catch-up/ticket-runs.ts'
import { FillCheck } from './fills/fill-check.ts'
import { FillNotices } from './fills/fill-notices.ts'
import { LongFreezeCheck } from './fills/long-freeze.ts'
import { Confirmer } from './quorum/confirmer.ts'
import { Quorum } from './quorum/quorum.ts'
import { Voter } from './quorum/voter.ts'
import { RemovalLog } from './logs/removal-log.ts'
import { Completer } from './completer.ts'
import { OpenWrites } from './open-writes.ts'
import { OwnerRequests } from './owner-requests.ts'
import { ClusterWriter } from './writer.ts'
import { SetGate } from './sets/gate.ts'
import { SetHolder } from './sets/holder.ts'
import { SetOwner } from './sets/owner.ts'
import { Setter } from './sets/setter.ts'
import { Toucher } from './touches/toucher.ts'
import { WriteCalls } from './write-calls.ts'
import type { Answerers } from '../rpc/answering/answerers.ts'
import type { ReadFence } from './catch-up/read-fence.ts'
import type { Ports } from './ports.ts'

export class Coherence {
  readonly bars = new Bars()
  readonly removalLog: RemovalLog
  readonly broadcaster: Broadcaster
  readonly catchUp: CatchUp
  readonly resync: Resync
  readonly fence: ReadFence
  readonly calls: WriteCalls
  readonly writer: ClusterWriter
  readonly toucher: Toucher
  readonly openWrites: OpenWrites
  readonly fills: FillCheck
  readonly notices: FillNotices
  /** Undefined without the option `quorum`. This member votes for others in any case. */
  readonly quorum: Quorum | undefined
  readonly #ports: Ports
  readonly #missed: MissedRemovals
  readonly #holder: SetHolder
  readonly #gate: SetGate
  readonly #completer: Completer
  readonly #voter: Voter

  constructor (ports: Ports) {
    this.#ports = ports
    const { clock } = ports
    // The log does not age for a while after a freeze. Otherwise values are lost:
    // 1. This process logs a removal, and is frozen for an hour.
    // 2. This process wakes, logs another removal, and drops the first.
    // 3. A member asks what it missed in that hour and some seconds before.
    // 4. This process cannot say, and that member drops everything.
    this.removalLog = new RemovalLog(clock, () =>
      this.fence.isOpenNow && clock.now() >= this.resync.wokenAt + REMOVALS_KEPT_FOR)
    const { removalLog, bars } = this
    const startRemovals = (): void => { this.writer.flush() }
    const open = this.openWrites = new OpenWrites(ports, startRemovals)
    const applier = new Applier(ports, removalLog, bars.dependents, announced => {
      if (open.hasSets && !this.#completer.isOwn(announced.ticket)) open.onForeignWrite(announced)
      if (isExpiry(announced.removal)) ports.onExpiry(announced.removal)
    })
    const broadcaster = this.broadcaster = new Broadcaster(ports, {
      removalLog,
      applier,
      bars,
      confirm: async confirmation => await confirmer?.confirm(confirmation) === true,
      isCurrent: () => fence.isOpenNow,
      hasJustWoken: () => clock.now() < this.resync.wokenAt + LEASE
    })
    const wasAbsentFrom = (id: string): boolean => this.#wasAbsentFrom(id)
    this.#missed = new MissedRemovals(ports, { removalLog, applier, broadcaster, wasAbsentFrom })
    const catchUp = this.catchUp = new CatchUp(ports, removalLog, this.#missed, () => fence.isUnnotified)
    const longFreezes = new LongFreezeCheck(ports, catchUp)
    this.resync = new Resync(ports, catchUp, elapsed => {
      this.#touchInProgress()
      longFreezes.onWoken(this.resync, elapsed)
      this.quorum?.onWoken()
    })
    const fence: ReadFence = this.fence = this.resync.fence
    const voter = this.#voter = new Voter(ports, applier, broadcaster)
    if (ports.quorum !== undefined) this.quorum = new Quorum(ports.quorum, ports, { fence, catchUp, voter })
    const confirmer: Confirmer | undefined = this.quorum && new Confirmer(ports, { quorum: this.quorum, voter, fence })
    const fills = this.fills = new FillCheck(ports, {
      removalLog,
      bars,
      own: open,
      startRemovals,
      cancelled: () => broadcaster.cancelled,
      caughtUpAt: () => Math.max(this.resync.wokenAt, catchUp.emptiedAt)
    })
    const notices = this.notices = new FillNotices(ports, { removalLog, applier, missed: this.#missed })
    const holder = this.#holder = new SetHolder(ports, { removalLog, applier, bars, notices })
    const requests = new OwnerRequests(ports, { holder, isAwaited: ticket => gate.isAwaited(ticket) })
    const owner = new SetOwner(ports, { removalLog, applier, broadcaster, fills, notices, requests })
    const gate: SetGate = this.#gate =
      new SetGate(ports, { removalLog, flightLog: bars.dependents.log, applier, own: open, owner, catchUp, fence })
    const completer = this.#completer = new Completer(ports, broadcaster, fence)
    const calls = this.calls = new WriteCalls(ports, completer.early)
    const setter = new Setter(ports, { broadcaster, completer, gate, requests })
    this.toucher =
      new Toucher(ports, { applier, calls, catchUp, completer, fence, open, owner, removalLog, requests, setter })
    this.writer = new ClusterWriter(ports, { applier, calls, completer, open, setter })
  }

  /** The members that have delayed a write for `ms` milliseconds, as far as this member sees. */
  findAwaitedMembers (ms: number): string[] {
    const owners = [...this.#completer.awaitedOwners, ...this.calls.findSilentOwners(ms)]
    return [...new Set([...this.broadcaster.findLatePeers(ms), ...owners])]
  }

  start (): void {
    this.fills.isEnded = false
    this.catchUp.start()
    this.resync.start()
    this.quorum?.start()
  }

  stop (): void {
    const { calls, openWrites, broadcaster, resync, quorum, notices, toucher } = this
    for (const part of [calls, openWrites, broadcaster, this.#missed, resync, quorum, notices, toucher]) part?.stop()
  }

  /** Call this before this member hands its values over, so that their receivers hear of its fills first. */
  endFills (): void {
    this.fills.isEnded = true
    this.notices.flush()
  }

  /** Registers the handlers of removals, sets and catch-ups. */
  handleRequests (answerers: Answerers): void {
    const { broadcaster, removalLog } = this
    const { store } = this.#gate
    broadcaster.handleRequests(answerers)
    this.#ports.mailbox
      .on(STORE, (sender, setting) => { this.#gate.onLetter(sender, setting) })
      .on(IS_AWAITED, (_sender, ticket, age) => { this.#gate.onConfirmation(ticket, age) })
      .on(TOUCH, (_sender, touch, age) => { this.toucher.onLetter(touch, age) })
    for (const kind of [STORE, STORE_IF, SHORT_STORE]) {
      answerers.on(kind, (peer, setting, stream) => store({ peer, stream }, setting))
    }
    answerers
      .on(REPLICATE, (peer, replica) => this.#holder.onReplicate(peer, replica))
      .on(TOUCH, (peer, touch, stream) => this.toucher.serve({ peer, stream }, touch))
      .on(TOUCH_REPLICA, (_peer, { group, key, ttl }) =>
        this.#ports.groups.get(group)?.transfer.extendReplica(key, ttl) === true)
      .on(FILLED, (peer, { notices, isSubmission }) => this.notices.onNotices(peer, notices, isSubmission))
      .on(REPLICATING, (peer, ticket) => { this.#gate.onReplicating(peer, ticket) })
      .on(IS_AWAITED, (_peer, ticket) => this.#gate.isAwaited(ticket))
      .on(VOTE, (peer, duration) => this.#voter.vote(peer, duration))
      .on(CONFIRM, (_peer, confirmation) => this.#voter.confirm(confirmation))
      .on(HEARD, (_peer, { tickets, ago }) => tickets.filter(ticket => removalLog.hadHeard(ticket, ago)))
      .on(IS_MEMBER, peer => this.#ports.view.has(peer))
      .on(NEW_OWNERS, (_peer, elapsed) => this.resync.ownersJoinedIn(elapsed))
      .on(CATCH_UP, (_peer, elapsed) => this.#report(elapsed))
      .on(CATCH_UP_EXCEPT, (_peer, { elapsed, known }) => withoutKnownRuns(this.#report(elapsed), known))
  }

  #report (elapsed: number): Report {
    this.notices.flush()
    return { ...this.removalLog.missedIn(elapsed), ...this.resync.knowledge() }
  }

  /**
   * Whether this member has answered nobody since it could have missed a peer's removals. If so, no other member has an
   * outdated value from it.
   */
  #wasAbsentFrom (id: string): boolean {
    const { view, groups, clock } = this.#ports
    const isNew = this.catchUp.isJoining && !groups.values().some(group => group.hasAnswered)
    const hadNoLease = view.isClient(view.self) && clock.now() < this.fence.leasedFrom
    return isNew || hadNoLease || this.resync.wasFrozenBeside(id)
  }

  /** A peer has opened a stream. Resolves when its gets may be answered, and rejects if it does not answer. */
  async onPeer (id: string): Promise<void> {
    await this.catchUp.syncOrDrop(id)
    await this.#missed.untilBroadcast()
  }

  /**
   * Logs the removals in progress as active now, at a change of the ring and after a freeze. Otherwise a read is
   * outdated:
   * 1. This member invalidates a key.
   * 2. This member becomes the key's owner, and takes the value over from the previous owner.
   * 3. Only then does the previous owner invalidate it. The removed value stays here.
   */
  #touchInProgress (): void {
    for (const announced of this.bars.all()) this.removalLog.touch(announced)
  }

  /** Returns this node's log of removals, for processes that start after it has stopped. */
  heardOf (): ReturnType<RemovalLog['all']> {
    const heard = this.removalLog.all()
    return { ...heard, completeFor: Math.min(heard.completeFor, this.#ports.clock.now() - this.catchUp.emptiedAt) }
  }

  /**
   * Resolves when this node has caught up with all owners.
   * @returns false = some did not answer within {@link LEASE}, or the node has stopped
   */
  async mayTakeOver (): Promise<boolean> {
    const { view, awake } = this.#ports
    const end = awake.now() + LEASE
    const attempt = async (): Promise<void> => {
      if (view.isOpen && !this.fence.isOpenNow) await this.fence.resync()
      await this.catchUp.syncAllOrDrop()
      if (!this.catchUp.isComplete) throw new Error('a member has not answered, or has come meanwhile')
    }
    const mayRetry = (): boolean => view.isOpen && awake.now() < end
    return retry(this.#ports, RETRY, attempt, mayRetry).then(() => view.isOpen, () => false)
  }

  /** @param lost - the member that left, if nothing else has changed */
  onRingChange (lost?: string): void {
    this.broadcaster.onRingChange(lost)
    this.#touchInProgress()
  }

  onJoin (id: string): void {
    this.catchUp.onJoin(id)
    this.resync.onJoin(id)
    this.quorum?.onJoin()
  }

  onLost (id: string, isClient: boolean): void {
    this.catchUp.onLost(id)
    if (!isClient) this.resync.onLost(id)
    this.#completer.onLost(id)
    this.quorum?.onLost(id)
  }
}
