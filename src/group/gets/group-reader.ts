// Decides where a get of this node's callers goes. Keys that take the same route travel together.
//
//   in memory ─────────────► answer, in the caller's tick
//   this member owns it ───► load it here (loads.ts)
//   else ask the owner ────► answer, and keep a local copy
//        grants a turn ────► make the value here (makers.ts)
//        unreachable ──────► ask the successor ──► unreachable, or is this member ──► load here, for a few seconds
//        stalled ──────────► the same in a second flight, the hedge; the first value wins
//        its load failed ──► load here, or fail with its error (loadLocallyOnLoadError)

import {
  CodecError, GroupNotFoundError, LoadError, OwnerUnreachableError, PeerUnreachableError, isAnswer, isLoadFailure,
  messageOf
} from '../../base/errors.js'
import { LOAD, RPC } from '../../base/tracing.js'
import { isVariant } from '../../base/variants.js'
import { MISS } from '../../store/group-store.js'
import { rightAfter } from '../../util/clock.js'
import { DEFAULT_HEDGE, MAX_ASKED, MAX_BATCH_KEYS, VERDICTS_WITHIN } from '../../util/constants.js'
import { MAX_COPY_TTL } from '../../util/time-windows.js'
import { noteRead, type Dependencies } from '../tags/dependencies.js'
import { ClassLearner } from './class-learner.js'
import { isGone, nextAttempt, withoutLoader, type GetAttempt } from './failover.js'
import { NOTHING, type OnResult } from '../flights.js'
import { Gathering } from '../turns/gathering.js'
import { GetFlight } from './get-flight.js'
import { Makers, NO_TURN } from '../turns/makers.js'
import { MakeOffer } from '../turns/offer.js'
import { unstoredValue, untilCurrent } from './own-writes.js'
import { RemoteRead, type FailedRead, type ReadHandler } from './remote-read.js'
import { decodeResult } from '../decode-result.js'
import type { Turn } from '../../rpc/turns.js'
import type { Value } from '../../rpc/wire/ask.js'
import type { Content } from '../../store/types.js'
import type { GroupState } from '../group-state.js'
import type { Loads } from '../loads/loads.js'

/** Fewer keys than this are not worth a write to the socket of their own; see {@link GroupReader.fetch}. */
const MIN_HALF = 8
/** Milliseconds for which {@link GroupReader.fetchAfter} holds a request back. */
const HOLD_BACK = 10
/** Once a group has this many {@link Flights.duplicates}, it holds a request back until the earlier one has ended. */
const MAX_DUPLICATES = 1_024
/** A copy must not outlive its owner's entry, even if this machine's clock runs slower by this factor. */
const SLOW_CLOCK = 0.999

export class GroupReader<V> implements ReadHandler<V> {
  readonly group: GroupState<V>
  readonly learner: ClassLearner<V>
  private readonly loads: Loads<V>
  private readonly makers: Makers<V>
  /** The gathering of this tick, if there is one. */
  private gathering: Gathering | undefined = undefined
  /** The request to each owner that the gets of this tick share, and the number of keys in them all. */
  private unsent = new Map<string, RemoteRead<V>>()
  private unsentKeys = 0
  /** How many gets were waiting at the end of the last tick that sent requests. */
  private lastWaiting = 0

  constructor (group: GroupState<V>, loads: Loads<V>) {
    this.group = group
    this.loads = loads
    this.makers = new Makers(group, loads.loader)
    this.learner = new ClassLearner(group, this.makers)
  }

  /**
   * Counts a get of a valid key, and looks it up in memory.
   * @param dependencies - those of the load that makes the get
   * @param canMake - the caller can make the value, so it takes none whose class this process has yet to learn
   * @throws NotStartedError | CodecError
   */
  lookUp (key: string, now: number, dependencies: Dependencies | undefined, canMake = false): V | typeof MISS {
    const { group } = this
    const { memory, counts, reads, host: { usage } } = group
    group.checkOpen()
    counts.gets++
    if (--usage.left < 0) usage.look(group.name, key)
    const unstored = unstoredValue(group, key)
    if (unstored !== undefined) return this.readUnstored(key, unstored, dependencies)
    const isWatched = dependencies !== undefined
    let value
    try {
      value = memory.get(key, now, isWatched, canMake)
    } catch (cause) {
      throw new CodecError({ action: 'decode', ...group.subject(key), cause })
    }
    if (value === MISS || (memory.hitLacksClass && canMake)) {
      dependencies?.beginRead(reads)
      return MISS
    }
    if (memory.hit === 'copy') counts.hotHits++
    else counts.mainHits++
    if (memory.hit === 'stale') {
      counts.staleHits++
      if (isWatched) noteRead(reads, dependencies, key, { tags: memory.hitTags, ttl: 0, age: 0 })
      if (!group.isMemoized) this.loads.refresh(memory.hitKey)
    } else if (isWatched) noteRead(reads, dependencies, key, { tags: memory.hitTags })
    return value
  }

  /** {@link lookUp} for a key whose set is in progress in this process. */
  private readUnstored (
    key: string, unstored: Content | 'overtaken', dependencies: Dependencies | undefined
  ): V | typeof MISS {
    const { group } = this
    if (unstored === 'overtaken') {
      dependencies?.beginRead(group.reads)
      return MISS
    }
    group.counts.hotHits++
    group.memory.hitKey = key
    group.memory.hit = unstored.ttl > 0 ? 'copy' : 'stale'
    noteRead(group.reads, dependencies, key, unstored)
    return decodeResult(group, key, unstored)
  }

  /** Whether a get offers to run this process's loader: by option, or because its owner may have another version. */
  private loadsAsCaller (key: string, owner: string | undefined): boolean {
    const { isReadThrough, settings, versions } = this.group
    if (!isReadThrough) return false
    return settings.loadAt === 'caller' || (owner !== undefined && (isVariant(key) || versions.differsAt(owner)))
  }

  /** The offer of such a get. */
  private offerLoader (): MakeOffer {
    const { clock, settings: { loadMany, hedge } } = this.group
    const offer = new MakeOffer({}, 'make')
    if (loadMany === undefined) return offer
    if (this.gathering === undefined) {
      const gathering = this.gathering = new Gathering(clock, Math.min(hedge || Infinity, DEFAULT_HEDGE))
      // more gets may come in this tick
      gathering.add()
      rightAfter(() => {
        this.gathering = undefined
        gathering.leave()
      })
    }
    offer.gather(this.gathering)
    return offer
  }

  /**
   * Does the work of at most MAX_BATCH_KEYS new flights: loads this member's own keys, and asks for the others.
   *
   * A request that has half of all waiting gets leaves at once. The owner then works on one half while this process
   * works on the other, instead of alternating. A list is not split, because the second message would cost what the
   * overlap saves. Nor are keys for `loadMany`, because each request costs a query.
   */
  fetch (flights: readonly GetFlight[]): void {
    const { group } = this
    const half = Math.max(this.lastWaiting, group.gets.waiting) / 2
    const maySplit = this.lastWaiting >= 2 * MIN_HALF && group.settings.loadMany === undefined
    if (this.unsentKeys + flights.length > MAX_BATCH_KEYS) this.sendAll()
    const earlierRemovals = group.peers.removals.earlierRemovals()
    for (const flight of flights) {
      if (this.waitsForSet(flight)) continue
      flight.earlierRemovals = earlierRemovals
      const owner = group.remoteOwner(flight.key)
      if (this.loadsAsCaller(flight.key, owner)) flight.offer ??= this.offerLoader()
      if (owner === undefined) {
        this.loadHere(flight)
        continue
      }
      const read = this.addTo(this.unsent, { member: owner, route: 'get', number: 1 }, flight)
      if (this.unsentKeys++ === 0) rightAfter(this.sendAll)
      if (maySplit && flight.offer === undefined && read.flights.length >= half && flight === flights.at(-1)) {
        this.unsent.delete(owner)
        read.send().sendNow()
      }
    }
    // a request belongs to one trace, so traced gets cannot share it
    if (RPC.start.hasSubscribers || LOAD.start.hasSubscribers) this.sendAll()
  }

  /**
   * Holds a flight back while a set of its key is overtaken (see own-writes.ts), because other members may have a value
   * from before that set. If the set takes longer than a hedge would wait, the value is made here and not kept, or the
   * get misses.
   *
   * @returns whether it does
   */
  private waitsForSet (flight: GetFlight): boolean {
    const { group } = this
    const { key } = flight
    if (flight.hasAwaitedSet || !group.peers.removals.hasSets) return false
    const canMake = flight.offer !== undefined || group.isReadThrough
    const patience = canMake || group.hedging.missesIfStalled(key) ? group.hedging.delay : Infinity
    const decided = group.peers.removals.untilDecided(group.name, key, patience)
    if (decided === undefined) return false
    flight.hasAwaitedSet = true
    void decided.then(isInTime => {
      if (flight.isOver) return
      if (isInTime) this.fetchMissing([flight])
      else if (canMake) {
        flight.offer ??= new MakeOffer({}, 'make')
        this.onTurn(flight, NO_TURN)
      } else {
        if (flight.isCounted) group.counts.misses++
        flight.settle(NOTHING)
      }
    })
    return true
  }

  /** As {@link fetch}, for flights that have waited, so that their values may be in memory by now. */
  fetchMissing (flights: readonly GetFlight[]): void {
    const now = this.group.clock.now()
    this.fetch(flights.filter(flight => this.group.isMissing(flight, now)))
  }

  /**
   * Holds a flight back for a moment, because an earlier one of its key is under way that its callers may not join.
   * Later callers join this one meanwhile. Otherwise, while tags are being removed, each of many concurrent callers
   * would send a request of its own. The requests that wait for a slow database would fill the owner's quota, which all
   * groups share.
   */
  fetchAfter (earlier: GetFlight, flight: GetFlight): void {
    const { group } = this
    if (group.remoteOwner(flight.key) === undefined) return
    const send = async (): Promise<void> => {
      await group.resync(group.clock.now())
      if (!flight.isHeldBack) return
      flight.isHeldBack = false
      group.clock.clearTimeout(timer)
      this.fetchMissing([flight])
    }
    const hasTooManyDuplicates = group.gets.duplicates > MAX_DUPLICATES
    const timer = hasTooManyDuplicates ? undefined : group.clock.setTimeout(() => { void send() }, HOLD_BACK)
    flight.isHeldBack = true
    earlier.whenOver(() => { void send() }, flight)
  }

  /** Sends the requests of this tick now. Call it before a write, which must not overtake an earlier get. */
  readonly sendAll = (): void => {
    if (this.unsentKeys === 0) return
    const reads = this.unsent
    this.unsent = new Map()
    this.unsentKeys = 0
    this.lastWaiting = this.group.gets.waiting
    for (const read of reads.values()) read.send()
  }

  /** Adds a flight to the request that takes its route. */
  private addTo (reads: Map<string, RemoteRead<V>>, attempt: GetAttempt, flight: GetFlight): RemoteRead<V> {
    const { member, route } = attempt
    const purpose = flight.offer?.purpose
    const name = route === 'get' && purpose === undefined ? member : `${purpose} ${route} ${member}`
    let read = reads.get(name)
    if (read === undefined) reads.set(name, read = new RemoteRead(this, attempt, purpose))
    read.add(flight)
    return read
  }

  /** Completes a flight with a member's answer, and keeps a local copy if that is allowed and worthwhile. */
  onAnswer (read: RemoteRead<V>, flight: GetFlight, value: Value | undefined, now: number): FailedRead | undefined {
    const { group } = this
    const { member } = read.attempt
    const { key, offer } = flight
    const isMiss = value === undefined || group.hasExpired(value)
    const mayBeFilled = group.transfer.mayBeFilled(now)
    if (mayBeFilled) flight.validUntil = read.sentAt + (isMiss ? 0 : Math.min(SLOW_CLOCK * value.ttl, MAX_COPY_TTL))
    if (isMiss && offer !== undefined) {
      this.askAgain(flight, read.attempt)
      return undefined
    }
    if (isMiss) {
      if (group.isReadThrough) {
        const err = withoutLoader(group, member)
        return { flight, err, isFinal: !(err instanceof GroupNotFoundError) }
      }
      void this.askLoaders(flight)
      return undefined
    }
    if (this.repeatsIfOld(flight, read.attempt, value.tags)) return undefined
    const { memory, encoder, settings: { hot } } = group
    const { bytes, ttl, tags, loadTime } = value
    if (loadTime !== undefined && loadTime > 0) group.times.took(loadTime)
    if (value.format !== encoder.format && !encoder.acceptFormat(value.format)) {
      return { flight, err: new Error(`${member} has another \`codec\` or other \`classes\``), isFinal: true }
    }
    // Check the owner again. Otherwise:
    // 1. The ring changes.
    // 2. The previous owner has not heard of that, and answers.
    // 3. The new owner removes the value, and waits for no lease of the previous owner. The copy is outdated.
    const isKept = value.mayKeep && hot !== false && (hot.promote === 'always' || value.isPopular) &&
      flight.mayKeep(tags) && group.ring.owner(key) === member
    let id, decoded
    try {
      id = isKept ? memory.put(key, value, now, 'copy', value.lease, flight.validUntil) : 0
      decoded = memory.decode(key, bytes, id)
    } catch (cause) {
      if (id === undefined) {
        // there was no memory for the copy
        flight.settle(undefined, cause)
        return undefined
      }
      // newer code wrote the value, or another codec without a name did
      memory.remove(key)
      const err = new Error(`what ${member} answered cannot be decoded: ${messageOf(cause)}`, { cause })
      return { flight, err, isFinal: true }
    }
    if (flight.isCounted) group.counts.peerHits++
    flight.settle({ bytes, ttl, tags, age: ageOf(value), id, decoded, isRenewable: ttl === 0 && value.mayKeep })
    return undefined
  }

  /** Asks a member again if its answer may be older than a removal of this process. @returns whether it does */
  private repeatsIfOld (flight: GetFlight, attempt: GetAttempt, tags: readonly string[]): boolean {
    const current = untilCurrent(this.group, flight, attempt.member, tags)
    if (current === undefined) return false
    flight.offer?.answered()
    void current.then(() => { if (!flight.isOver) this.addTo(new Map(), attempt, flight).send() })
    return true
  }

  onTurn (flight: GetFlight, turn: Turn): void {
    const { hedge } = flight
    this.makers.take(flight, turn)
    flight.hedge = undefined
    hedge?.leave()
  }

  /** Repeats a get that has brought neither a value nor the turn. */
  private askAgain (flight: GetFlight, attempt?: GetAttempt): void {
    const offer = flight.offer as MakeOffer
    if (flight.isOver) return
    offer.answered()
    if (++offer.repeats > MAX_ASKED) this.onTurn(flight, NO_TURN)
    else if (attempt === undefined || attempt.route === 'get') this.fetch([flight])
    else this.addTo(new Map(), attempt, flight).send()
  }

  /**
   * Fails over with a hedge for each open flight of a request, while the flights go on waiting for the stalled member.
   * That member may have the value. So if a hedge finds nothing or fails, the get goes on waiting, unless its caller's
   * own function has run, or the group prefers a miss.
   */
  onStall (read: RemoteRead<V>): void {
    const { gets, counts } = this.group
    const err = new PeerUnreachableError(read.attempt.member, 'it has stalled')
    this.failOver(read.attempt, read.flights.flatMap(flight => {
      if (flight?.isOver !== false || flight.isHedge || flight.hedge?.isOver === false) return []
      const hedge = flight.hedge = new GetFlight(gets, flight.key, flight.kind)
      hedge.isCounted = flight.isCounted
      hedge.isHedge = true
      hedge.offer = flight.offer
      hedge.earlierRemovals = flight.earlierRemovals
      // Later gets must not join. Otherwise:
      // 1. The successor begins to load, and the key is removed.
      // 2. This member is notified first. A get begins, and its hedge joins that load.
      // 3. The successor is notified, and the removal completes.
      // 4. Another get joins that of step 2, and reads the removed value.
      flight.isDetached = hedge.isDetached = true
      counts.hedgedGets++
      const mayMiss = this.group.hedging.missesIfStalled(flight.key)
      hedge.join((result, failure) => {
        const isAnswered = result === undefined ? isAnswer(failure) : result !== NOTHING || mayMiss
        if (flight.isOver || hedge.reason !== undefined || (!isAnswered && flight.kind === 'plain')) return
        if (result === NOTHING && flight.isCounted) counts.misses++
        flight.request?.cancel(flight, err)
        flight.settle(result, failure)
      })
      return { flight: hedge, err }
    }))
  }

  onFailures ({ attempt }: RemoteRead<V>, failures: readonly FailedRead[]): void {
    const { peers, clock, times, counts } = this.group
    counts.peerErrors += failures.length
    times.unreached += failures.filter(({ err }) => !isLoadFailure(err)).length
    const isSilent = failures.some(({ err }) => err instanceof PeerUnreachableError && !err.refused)
    if (attempt.number > 1 || !isSilent || peers.members.has(attempt.member)) {
      this.failOver(attempt, failures)
      return
    }
    // Wait a moment. Otherwise:
    // 1. This node declares the owner dead.
    // 2. The successor has not done so yet, and loads a fallback value.
    // 3. The successor declares the owner dead too, and loads the value a second time.
    const timer = clock.setTimeout(() => { this.failOver(attempt, failures) }, VERDICTS_WITHIN)
    let waiting = failures.length
    for (const { flight } of failures) flight.whenAborted(() => { if (--waiting === 0) clock.clearTimeout(timer) })
  }

  /** Sends each flight to the next member in line, or loads its key here. */
  private failOver (attempt: GetAttempt, failures: readonly FailedRead[]): void {
    const { group } = this
    const now = group.clock.now()
    const reads = new Map<string, RemoteRead<V>>()
    for (const failure of failures) {
      const { flight, err, isFinal } = failure
      // the member may have remembered the failure, for example of a row that has been inserted since
      if (flight.isOver || (isLoadFailure(err) && this.repeatsIfOld(flight, attempt, []))) continue
      flight.offer?.answered()
      if (flight.hedge?.isOver === false) {
        // the hedge has taken this route already
        flight.hedge.join(() => { this.failOver(attempt, [failure]) }, flight)
        continue
      }
      let next
      try {
        next = nextAttempt(group, attempt, flight.key, err, flight.isHedge)
      } catch (reason) {
        flight.settle(undefined, reason)
        continue
      }
      if (isFinal === true) next = undefined
      const isOwner = next !== undefined && next.member === group.ring.owner(flight.key)
      flight.divertedAt = isOwner ? undefined : flight.divertedAt ?? now
      if (!isOwner && group.mayBeFilledElsewhere(flight.key)) flight.isDetached = true
      // the value may have been loaded here for others, while this get waited for a member that could not answer
      if (!group.isMissing(flight, now)) continue
      // a fallback value would hide the one that was set at the owner, which this member cannot read
      if (isFinal === true && flight.offer !== undefined && !group.hasLoader) this.onTurn(flight, NO_TURN)
      else if (next === undefined) this.loadHere(flight, err)
      else {
        // as in onStall(). If the owner is gone, its successor notifies this member, and so hears of a removal first
        if (!isOwner && !isGone(err)) flight.isDetached = true
        this.addTo(reads, next, flight)
      }
    }
    for (const read of reads.values()) read.send()
  }

  /** @param earlier - why the members asked before could not answer */
  private loadHere (flight: GetFlight, earlier?: Error): void {
    const { key, offer, isHedge } = flight
    const done: OnResult = (result, err) => {
      if (flight.isOver) return
      if (result === NOTHING) {
        if (offer === undefined) void this.askLoaders(flight, earlier)
        else this.askAgain(flight)
        return
      }
      if (result !== undefined && flight.isCounted) this.group.counts.loaded++
      if (err instanceof LoadError && err !== earlier) err.earlier ??= earlier
      flight.settle(result, err)
    }
    this.loads.load({
      key,
      caller: flight,
      done,
      mode: offer?.purpose,
      onTurn: offer && (turn => { this.onTurn(flight, turn) }),
      earlier: isLoadFailure(earlier) ? earlier : undefined,
      isHedge
    })
  }

  /**
   * Asks the members that may load the group, when this node has no loader and the owner that it knows had nothing.
   * They may have opened the group in the same moment, as processes of one deploy do. They know, or find out, which of
   * them owns the key. Never rejects.
   *
   * @param earlier - why the members asked before could not answer
   */
  private async askLoaders (flight: GetFlight, earlier?: Error): Promise<void> {
    const { name, peers, ring, encoder, counts, hedging } = this.group
    const { key } = flight
    if (flight.isHedge) {
      flight.settle(NOTHING)
      return
    }
    try {
      for (const member of peers.isEnabled ? ring.mayLoad().slice(0, MAX_ASKED) : []) {
        const answer = peers.network
          .peer(member)
          .fetch(name, key, 'get', { caller: flight })
          .catch((err: unknown) => {
            if (isLoadFailure(err) || flight.isOver) throw err
            if (err instanceof GroupNotFoundError) ring.lacksGroup(member)
          })
        const value = await (hedging.missesIfStalled(key) ? hedging.unlessStalled(member, answer) : answer)
        if (value === undefined || value === 'stalled' || !encoder.isReadable(value.format, value.bytes)) continue
        const current = untilCurrent(this.group, flight, member, value.tags)
        if (current !== undefined) return await current.then(() => this.askLoaders(flight, earlier))
        if (flight.isCounted) counts.peerHits++
        flight.settle({ ...value, age: ageOf(value) })
        return
      }
      // the members that load the group failed or could not be asked: that is an error, not a miss
      if (earlier !== undefined && ring.loadedUnder(key) !== undefined) {
        if (isLoadFailure(earlier)) throw earlier
        const { peerId, displayName } = this.group.member(ring.owner(key) ?? peers.self)
        throw new OwnerUnreachableError({ ...this.group.subject(key), peerId, displayName, cause: earlier })
      }
      if (flight.isCounted) counts.misses++
      flight.settle(NOTHING)
    } catch (err) {
      flight.settle(undefined, err)
    }
  }
}

/** The age of another member's answer, 0 if it is not stated; undefined if the value was loaded for this request. */
function ageOf ({ loadTime, age = 0 }: Value): number | undefined {
  return loadTime === undefined ? age : undefined
}
