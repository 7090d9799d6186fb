// Sends values to the members that should have them (cluster/ring/placement.ts) and have not confirmed them, the most
// recently used first. When, and what:
//
//   a value is new                      its second copy
//   the ring has changed                what other members own now, and second copies that belong elsewhere now
//   this member is about to stop        all its values: to its heir, as second copies, before the heir takes its place on the ring; else to their next owners
//
// recipient.ts sends them, and keeper.ts takes them in at the other end.

import { Recipient, MAX_WAITING } from './recipient.js'
import { pause, within } from '../util/clock.js'
import { COPY_CHECK, COPY_DELAY, COPY_PATIENCE, HAND_OVER_DELAY, TAKE_OVER_WINDOW } from '../util/constants.js'
import { placement } from '../cluster/ring/placement.js'
import type { Clock, Timer } from '../util/clock.js'
import type { HandOverProgress } from '../api/types/groupcache.js'
import type { KeyOfGroup } from '../rpc/messages/read.js'
import type { Queue, RecipientInit } from './recipient.js'
import type { Rings, View } from '../cluster/view.js'
import type { CacheGroup } from '../read/cache-group.js'

export interface ReplicatorInit extends Omit<
  RecipientInit,
  'pace' | 'onRisk' | 'onGiven' | 'onCopied' | 'onBequeathed' | 'onReturned' | 'onLost'
> {
  self: string
  view: View
  onProgress: (progress: HandOverProgress) => void
}

export interface HandOverLimits {
  /** Milliseconds. */
  timeout: number
  /** Counts whole entries, with their keys and bookkeeping. */
  maxBytes: number
}

/** Keys that are looked at in one go. */
const KEYS_PER_LOOK = 512
/**
 * A hand-over that pauses looks at keys this many times as fast as it may send them. So the queues grow, and fill the
 * frames also where there are many groups.
 */
const LOOK_AHEAD = 1.5
/** Milliseconds after which a hand-over that pauses checks again whether its next value is at risk. */
const RISK_CHECK = 100
/** If the ring changes more often than this before a sweep ends, all second copies are sent again. */
const MOST_RINGS = 16
/**
 * This many new values of one group per recipient are sent without waiting for more: at a kilobyte each they fill a
 * frame, and they are still in the processor's cache.
 */
const ENOUGH_NEW = 48
/**
 * Milliseconds before values that a new owner did not take are sent again: it may not have heard of the change, or not
 * have the group yet.
 */
const PAUSES = [200, 400, 1_000, 3_000, 10_000]
/**
 * Pause per value sent to a new owner after a change of the ring, in milliseconds: all members are busy then. The owner
 * fetches what it needs sooner.
 */
const UNHURRIED = 3
/**
 * The pause per value shrinks so that a hand-over after a change of the ring fits into this time, however many values
 * wait.
 */
const BROUGHT_WITHIN = TAKE_OVER_WINDOW / 3
/**
 * Pause per value at a stop, in milliseconds, while other members ask this node for values: at full speed the new
 * owners would keep their callers waiting. The pauses end after GENTLE_FOR, since PM2 kills a process after 1.6 s, or
 * after GENTLE_PART of the time limit. A node with more than MOST_GENTLY, or with a time limit up to TIGHT, needs all
 * its time.
 */
const GENTLE = 0.3
export const GENTLE_FOR = 750
const GENTLE_PART = 0.15
const TIGHT = 2_000
const MOST_GENTLY = { values: 20_000, bytes: 32 * 1024 * 1024 }
/**
 * During a pause longer than this, the hand-over does not count as pending: the new owners have had time to hear of the
 * change.
 */
const LATE = 400
/** The most rounds in which this node sends its heir the values that it still lacks. */
const MOST_TURNS = 3
/** The pauses at a stop. A retry in which values are taken is repeated. */
const HURRIED_PAUSES = PAUSES.slice(0, 2)

/** Values on their way to new owners, because of one change of the ring or a stop. */
class HandOver {
  readonly reason: HandOverProgress['reason']
  /** Aborted when the hand-over has ended. */
  readonly controller = new AbortController()
  readonly maxBytes: number
  /** By group, the bytes that may still be sent; absent = no limit. */
  readonly room: Map<string, number>
  /** Only at a stop: by group, the keys whose values the new owners have taken. */
  readonly given = new Map<string, Set<string>>()
  offered = 0
  /**
   * Until it has looked at all keys: how many values it is to bring. If it ends before, it reports this number, so that
   * it does not seem complete.
   */
  planned = 0
  taken = 0
  bytes = 0
  /** Counts of this round's keys: `open` ones await an answer, `left` ones were not taken. */
  open = 0
  left = 0
  /**
   * The hand-over is in a long pause: new owners have not taken values for as long as members need to hear of a change.
   */
  isPausing = false
  /** Pause per value after a change of the ring, in milliseconds. */
  pace = 0
  /** Only at a stop: until when it spares the new owners, and how many gets this node had served when it began. */
  gentle: { readonly until: number, readonly served: number } | undefined
  onAnswered = (): void => {}

  constructor (reason: HandOverProgress['reason'], maxBytes = Infinity, room = new Map<string, number>()) {
    this.reason = reason
    this.maxBytes = maxBytes
    this.room = room
  }

  /** Continues the counts of an earlier hand-over. */
  goOnFrom ({ offered, taken, bytes }: HandOver): void {
    Object.assign(this, { offered, taken, bytes })
  }

  progress (isDone: boolean): HandOverProgress {
    const { reason, offered, taken, bytes } = this
    return { reason, offered: isDone ? Math.max(offered, this.planned) : offered, taken, bytes, isDone }
  }
}

export class Replicator {
  readonly #init: ReplicatorInit
  /** The members that this node sends values to, by id. */
  readonly #recipients = new Map<string, Recipient>()
  #isOpen = false

  /** Keys of new values, by group. */
  readonly #new = new Map<string, Set<string>>()
  #newTimer: Timer | undefined
  #checkTimer: Timer | undefined
  /** Members that may have lost their second copies, and are sent all of them again. */
  readonly #anew = new Set<string>()
  /** The rings of the last complete sweep, then those of the sweeps begun since. */
  #rings: Rings[]
  #sweeps = 0

  /** The member that will take the place of this node, which is about to stop. */
  #heir: string | undefined
  #handOver: HandOver | undefined
  #handOverTimer: Timer | undefined
  readonly #recipientInit: RecipientInit

  constructor (init: ReplicatorInit) {
    this.#init = init
    this.#rings = [init.view.rings()]
    this.#recipientInit = {
      ...init,
      pace: this.#pace,
      onRisk: this.#hurry,
      onGiven: this.#onGiven,
      onCopied: this.#onCopied,
      onBequeathed: this.#onBequeathed,
      onReturned: (group, keys) => { for (const key of keys) this.#add(group, key) },
      onLost: id => {
        if (id === this.#heir) for (const { memory } of init.groups.values()) memory.clearSent()
        this.#anew.add(id)
        void this.#sweep()
      }
    }
  }

  start (): void {
    this.#isOpen = true
    this.#rings = [this.#init.view.rings(this.#init.groups.keys())]
  }

  stop (): void {
    const { clock } = this.#init
    this.#isOpen = false
    this.#sweeps++
    this.#endHandOver()
    for (const timer of [this.#newTimer, this.#checkTimer]) clock.clearTimeout(timer)
    this.#newTimer = this.#checkTimer = undefined
    for (const recipient of this.#recipients.values()) recipient.release()
    this.#recipients.clear()
    this.#new.clear()
    this.#handOver = undefined
    this.#heir = undefined
  }

  ringChanged (): void {
    const { view, clock } = this.#init
    if (!this.#isOpen) return
    // the hand-over of a stop continues: values that one member has not taken yet go to the next owner
    const isStopping = this.#handOver?.reason === 'stop' && !this.#handOver.controller.signal.aborted
    if (!isStopping) this.#endHandOver()
    const waiting = [...this.#recipients.values()].flatMap(recipient => {
      if (view.get(recipient.id) === undefined) {
        recipient.release()
        this.#recipients.delete(recipient.id)
      }
      return recipient.takeCopies()
    })
    for (const { group, key } of waiting) this.#add(group, key)
    void this.#sweep()
    if (isStopping) return
    const handOver = this.#handOver = new HandOver('ring change')
    // once the ring is quiet
    this.#handOverTimer = clock.setTimeout(() => {
      void this.#bring(handOver, [0, ...PAUSES], TAKE_OVER_WINDOW)
    }, HAND_OVER_DELAY)
  }

  /**
   * The member that a value of this node should be sent to.
   * @param isMoved - true = the value waits for its new owner; false = this node owns it
   */
  #recipientOf (group: string, key: string, isMoved: boolean): Recipient | undefined {
    const { self, view, clock } = this.#init
    const id = isMoved ? view.ringOf(group).placement(key, 1)[0] : this.#holderOf(group, key)
    if (!this.#isOpen || id === undefined || id === self) return undefined
    if (!isMoved) this.#checkTimer ??= clock.setTimeout(this.#check, COPY_CHECK)
    return this.#recipient(id)
  }

  /** The member that should have the second copy of a value, if this node owns it. */
  #holderOf (group: string, key: string): string | undefined {
    const [owner, second] = this.#init.view.ringOf(group).placement(key, 2)
    return owner === this.#init.self ? this.#heir ?? second : undefined
  }

  #recipient (id: string): Recipient {
    let recipient = this.#recipients.get(id)
    if (recipient === undefined) this.#recipients.set(id, recipient = new Recipient(id, this.#recipientInit))
    return recipient
  }

  /** Queues the second copy of a value. */
  #add (group: string, key: string): void {
    this.#recipientOf(group, key, false)?.add(group, key, false)
  }

  #sendAll (): void {
    for (const recipient of this.#recipients.values()) if (recipient.waiting > 0) void recipient.send()
  }

  /**
   * Calls `look` for each value, in batches, and sends what it has queued after each batch.
   *
   * @param queue - the recipients' queue that must have room for the next batch @param rest - the pause between two
   * batches
   * @returns false = `isOver` ended it early
   */
  async #goThrough (
    values: Iterable<KeyOfGroup>,
    look: (value: KeyOfGroup) => void,
    isOver: () => boolean,
    queue: Queue = 'copies',
    rest: (next: KeyOfGroup) => Promise<void> = () => pause(this.#init.clock, 1)
  ): Promise<boolean> {
    const { clock } = this.#init
    let looked = 0
    for (const value of values) {
      if (looked === KEYS_PER_LOOK) {
        this.#sendAll()
        await rest(value)
        while (!isOver() && [...this.#recipients.values()].some(to => to[queue] > MAX_WAITING && !to.isSilent)) {
          await pause(clock, 1)
        }
        if (isOver()) return false
        looked = 0
      }
      look(value)
      looked++
    }
    this.#sendAll()
    return true
  }

  // ---- second copies ----

  /** This node has stored a new value that it owns. Schedules its second copy. */
  stored (group: string, key: string): void {
    const { view, groups } = this.#init
    if (
      !this.#isOpen ||
      (this.#heir === undefined && (view.ownerCount < 2 || groups.get(group)?.hasCopies !== true))
    ) { return }
    const keys = this.#new.get(group)
    if (keys === undefined) this.#new.set(group, new Set([key]))
    else keys.add(key)
    const { clock } = this.#init
    if (this.#newTimer !== undefined && keys?.size === ENOUGH_NEW * this.#recipients.size) {
      clock.clearTimeout(this.#newTimer)
      this.#newTimer = clock.setTimeout(this.#sendNew, 0)
    } else this.#newTimer ??= clock.setTimeout(this.#sendNew, COPY_DELAY)
  }

  readonly #sendNew = (): void => {
    this.#newTimer = undefined
    for (const [group, keys] of this.#new) for (const key of keys) this.#add(group, key)
    this.#new.clear()
    this.#sendAll()
  }

  /**
   * Resolves when the second copy of a new value is there, or its member is found silent; undefined = there is nobody
   * to wait for.
   */
  copied (group: string, key: string): Promise<void> | undefined {
    const to = this.#recipientOf(group, key, false)
    if (to === undefined || to.isSilent) return undefined
    this.#new.get(group)?.delete(key)
    return within(this.#init.clock, COPY_PATIENCE, to.copied(group, key), () => { to.isSilent = true })
  }

  /**
   * Sends each holder of second copies a frame, even an empty one: the answer tells whether its bond with this node has
   * ended.
   */
  readonly #check = (): void => {
    // a member that has left cleanly stays among the recipients until the ring changes again
    const recipients = [...this.#recipients.values()].filter(
      ({ id, hasCopies }) => hasCopies && this.#init.view.get(id) !== undefined
    )
    this.#checkTimer = recipients.length === 0 ? undefined : this.#init.clock.setTimeout(this.#check, COPY_CHECK)
    for (const recipient of recipients) {
      for (const { group, key } of recipient.takeRefused()) this.#add(group, key)
      void recipient.send()
    }
  }

  /**
   * Sends the second copies that belong at another member since the last sweep, and all those of members that may have
   * lost theirs.
   */
  async #sweep (): Promise<void> {
    const { self, view, groups } = this.#init
    const number = ++this.#sweeps
    // all values that this node owns go to its heir anyway
    if (this.#heir !== undefined) return
    const before = this.#rings
    const now = view.rings(groups.keys())
    // copies sent from now on follow this ring, which may change again before the sweep is over
    if (before.length <= MOST_RINGS) this.#rings = [...before, now]
    const anew = new Set(this.#anew)
    // new values are sent in any case
    const isNew = new Map([...this.#new].map(([group, keys]) => [group, new Set(keys)]))
    const hasAlways = (id: string, { group, key }: KeyOfGroup): boolean =>
      before.length <= MOST_RINGS &&
      before.every(rings => {
        const [owner, second] = placement(rings.of(group), key, 2)
        return owner === self && second === id
      })
    const copied = new Map([...groups].filter(([, { hasCopies }]) => hasCopies && view.ownerCount > 1))
    const isThrough = await this.#goThrough(
      inTurns(copied, false),
      value => {
        const { group, key } = value
        const to = this.#recipientOf(group, key, false)
        if (to !== undefined && isNew.get(group)?.has(key) !== true && (anew.has(to.id) || !hasAlways(to.id, value))) {
          to.add(group, key, false)
        }
      },
      () => number !== this.#sweeps
    )
    if (!isThrough) return
    this.#rings = [now]
    for (const id of anew) this.#anew.delete(id)
  }

  // ---- what other members own now ----

  /** Whether there is anything to hand over at a stop, and anybody to hand it to. */
  get hasSomething (): boolean {
    return this.#others > 0 && [...this.#init.groups.values()].some(({ memory }) => memory.items > 0)
  }

  /**
   * Whether values wait for their new owners, or are being sent. False in the long pauses after three tries have
   * failed.
   */
  get isPending (): boolean {
    return (
      this.#handOver?.controller.signal.aborted === false &&
      !this.#handOver.isPausing &&
      [...this.#init.groups.values()].some(({ memory }) => memory.hasMoved)
    )
  }

  get #others (): number {
    const { view, self } = this.#init
    return view.ids.filter(id => id !== self).length
  }

  /**
   * Hands over all that this node has, for it is about to stop. Never rejects; resolves when it is done, or its limits
   * are reached.
   */
  async finish ({ timeout, maxBytes }: HandOverLimits): Promise<void> {
    const handOver = new HandOver('stop', maxBytes, this.#room())
    const before = this.#handOver
    if (before?.reason === 'stop') handOver.goOnFrom(before)
    // the groups hear of a change of the ring at the end of its tick
    await Promise.resolve()
    this.#endHandOver()
    this.#handOver = handOver
    const moved = this.#sum(({ memory }) => memory.moved)
    const hasMuch = moved > MOST_GENTLY.values || this.#sum(({ memory }) => memory.bytes) > MOST_GENTLY.bytes
    const gentleFor = hasMuch || timeout <= TIGHT ? 0 : Math.min(GENTLE_FOR, GENTLE_PART * timeout)
    handOver.gentle = { until: this.#init.clock.now() + gentleFor, served: this.#served }
    // the others are sorting their values by the new ring. Meanwhile this node sees whether they still ask it
    const delay = gentleFor > 0 && moved > KEYS_PER_LOOK && this.#served > 0 ? HAND_OVER_DELAY : 0
    await this.#bring(handOver, [delay, ...HURRIED_PAUSES], timeout)
  }

  #sum (of: (group: CacheGroup<unknown>) => number): number {
    return [...this.#init.groups.values()].reduce((sum, group) => sum + of(group), 0)
  }

  get #served (): number {
    return this.#sum(({ served }) => served)
  }

  /** See {@link RecipientInit.pace}. */
  readonly #pace = (): number => {
    const { gentle, pace = 0 } = this.#handOver ?? {}
    return gentle !== undefined && this.#init.clock.now() < gentle.until && this.#served > gentle.served ? GENTLE : pace
  }

  /** Goes on with the hand-over at the pace of a stop. */
  readonly #hurry = (): void => {
    const handOver = this.#handOver
    if (handOver === undefined || handOver.pace <= GENTLE) return
    handOver.pace = GENTLE
    for (const recipient of this.#recipients.values()) recipient.endRest()
  }

  /**
   * Sends all values that this node owns to its heir, while this node goes on answering gets. Never rejects; resolves
   * when it is done, or its limits are reached.
   */
  async bequeath (heir: string, { timeout, maxBytes }: HandOverLimits): Promise<void> {
    this.#endHandOver()
    const handOver = this.#handOver = new HandOver('stop', maxBytes)
    this.#heir = heir
    const to = this.#recipient(heir)
    await within(this.#init.clock, timeout, this.#bringAll(to, handOver), () => {
      handOver.controller.abort()
      to.stopGiving()
    })
  }

  async #bringAll (to: Recipient, handOver: HandOver): Promise<void> {
    const { signal } = handOver.controller
    const estates = [...this.#init.groups].map(([group, { format, memory }]) => ({
      group,
      format,
      estate: memory.estate()
    }))
    handOver.offered = estates.reduce((sum, { estate }) => sum + estate.size, 0)
    await to.bequeath(estates)
    // then key by key: the values that the heir refused, or that the bulk transfer left out
    for (let isLeft = true, turn = 0; isLeft && turn < MOST_TURNS && !signal.aborted; turn++) {
      isLeft = false
      await this.#goThrough(this.#due(handOver, false), ({ group, key }) => {
        isLeft = true
        to.add(group, key, false)
      }, () => signal.aborted)
      await to.send()
    }
  }

  readonly #onCopied: RecipientInit['onCopied'] = (id, group, values, refused) => {
    // a frame without values names no group, and a store makes each group that is looked up
    const memory = id === this.#heir && values.length > 0 ? this.#init.groups.get(group)?.memory : undefined
    if (memory === undefined) return
    for (const [i, { key }] of values.entries()) {
      // a newer value is on its way
      if (refused.includes(i) || this.#new.get(group)?.has(key) === true) continue
      const bytes = memory.bequeathed(key)
      if (bytes > 0) this.#onBequeathed(1, bytes)
    }
  }

  readonly #onBequeathed = (count: number, bytes: number): void => {
    const handOver = this.#handOver
    if (handOver === undefined) return
    handOver.taken += count
    handOver.bytes += bytes
    if (handOver.bytes >= handOver.maxBytes) this.#endHandOver()
    this.#init.onProgress(handOver.progress(false))
  }

  /**
   * Limits the bytes of each full group that a stop hands over. The others may be full too: values that this node
   * hardly used would evict ones that they use. There is no limit while values wait here for a new owner: a member that
   * has just joined has room.
   */
  #room (): Map<string, number> {
    const groups = [...this.#init.groups]
    const part = this.#others / (this.#others + 1)
    const full = groups.some(([, { memory }]) => memory.hasMoved)
      ? []
      : groups.filter(([, { memory }]) => memory.isFull)
    return new Map(full.map(([group, { memory }]) => [group, memory.share * part]))
  }

  #endHandOver (): void {
    this.#init.clock.clearTimeout(this.#handOverTimer)
    this.#handOver?.controller.abort()
    for (const recipient of this.#recipients.values()) recipient.stopGiving()
  }

  /** @param pauses - milliseconds before each try */
  async #bring (handOver: HandOver, pauses: readonly number[], timeout: number): Promise<void> {
    const { clock, onProgress } = this.#init
    const { controller, controller: { signal } } = handOver
    const deadline = clock.setTimeout(() => { controller.abort() }, timeout)
    const over = new Promise<void>(resolve => { signal.addEventListener('abort', () => { resolve() }, { once: true }) })
    // the heir of this member may have everything
    const turns = this.#due(handOver).next().done === true ? [] : pauses
    for (let turn = 0; turn < turns.length; turn++) {
      const ms = turns[turn] as number
      handOver.isPausing = ms > LATE
      if (ms > 0) await pauseUnless(clock, ms, over)
      if (signal.aborted) break
      handOver.isPausing = false
      const { taken } = handOver
      // a member that is frozen may take longer to be found silent than there is time
      await Promise.race([this.#bringOnce(handOver, over), over])
      // a value that has expired meanwhile was not taken, and nobody misses it
      if (handOver.left + handOver.open === 0 || this.#due(handOver).next().done === true) break
      if (handOver.reason === 'stop' && turn > 0 && handOver.taken > taken) turn--
    }
    clock.clearTimeout(deadline)
    // nothing is pending any more
    controller.abort()
    if (handOver.offered > 0) onProgress(handOver.progress(true))
  }

  /** @param over - resolves when the hand-over has ended */
  async #bringOnce (handOver: HandOver, over: Promise<void>): Promise<void> {
    const { clock, groups, view } = this.#init
    const { signal } = handOver.controller
    const byOwner = new Map<string, number>()
    for (const { memory } of groups.values()) memory.countMoved(byOwner)
    // this node contacts all owners now: the look below may take longer than a lease to reach the first key of an owner
    for (const id of view.ids) if (byOwner.has(id)) void this.#keepInTouch(id)
    const owners = new Set<string>()
    // a look at all keys now would keep callers waiting, and the next change of the ring may make it useless
    const rest = async (next: KeyOfGroup): Promise<void> => {
      const begin = clock.now()
      let left: number
      do {
        if (groups.get(next.group)?.memory.isAtRisk(next.key) === true) this.#hurry()
        const paced = KEYS_PER_LOOK * this.#pace() / LOOK_AHEAD / Math.max(1, owners.size)
        left = Math.min(begin + paced, handOver.gentle?.until ?? Infinity) - clock.now()
        await pauseUnless(clock, Math.max(1, Math.min(left, RISK_CHECK)), over)
      } while (left > RISK_CHECK && !signal.aborted)
    }
    handOver.left = handOver.open = 0
    if (handOver.reason !== 'stop') {
      const moved = [...byOwner.values()].reduce((sum, count) => sum + count, 0)
      handOver.pace = Math.min(UNHURRIED, BROUGHT_WITHIN / moved)
      handOver.planned = handOver.taken + moved
    }
    const isThrough = await this.#goThrough(this.#due(handOver), ({ group, key }) => {
      const to = this.#recipientOf(group, key, true)
      if (to === undefined) return
      to.add(group, key, true)
      owners.add(to.id)
      handOver.open++
      // a value that is sent again counts once, and one that was removed meanwhile still counts as offered
      handOver.offered = Math.max(handOver.offered, handOver.taken + handOver.left + handOver.open)
    }, () => signal.aborted, 'gifts', rest)
    if (isThrough) handOver.planned = 0
    if (handOver.open > 0) await new Promise<void>(resolve => { handOver.onAnswered = resolve })
  }

  /**
   * Yields the values that wait for new owners, within the hand-over's byte limits.
   * @param isMoved - false = the values that this node owns, for its heir
   */
  * #due ({ maxBytes, room, bytes, given }: HandOver, isMoved = true): Generator<KeyOfGroup> {
    const left = new Map(room)
    let all = bytes
    for (const value of inTurns(this.#init.groups, isMoved, this.#heir)) {
      if (given.get(value.group)?.has(value.key) === true) continue
      const rest = (left.get(value.group) ?? Infinity) - value.bytes
      if (rest < 0) continue
      left.set(value.group, rest)
      all += value.bytes
      if (all > maxBytes) return
      yield value
    }
  }

  /**
   * Keeps up contact with a new owner, so that this node may answer with the values that wait for it: see MovingLease.
   */
  async #keepInTouch (id: string): Promise<void> {
    const { network, clock } = this.#init
    const lease = await network.peer(id).touch()
    if (typeof lease !== 'object') return
    lease.need(clock.now() + TAKE_OVER_WINDOW)
    for (const { memory } of this.#init.groups.values()) memory.inTouch()
  }

  readonly #onGiven = (group: string, keys: readonly string[], taken: ReadonlySet<string>, isOver: boolean): void => {
    const memory = this.#init.groups.get(group)?.memory
    const handOver = this.#handOver
    const isStopping = handOver?.reason === 'stop'
    let bytes = 0
    for (const key of taken) bytes += memory?.handedOver(key, !isStopping) ?? 0
    if (isStopping) {
      const given = handOver.given.get(group)
      if (given === undefined) handOver.given.set(group, new Set(taken))
      else for (const key of taken) given.add(key)
    }
    if (isOver || handOver === undefined) return
    handOver.taken += taken.size
    handOver.bytes += bytes
    handOver.room.set(group, (handOver.room.get(group) ?? Infinity) - bytes)
    handOver.left += keys.length - taken.size
    handOver.open -= keys.length
    this.#init.onProgress(handOver.progress(false))
    if (handOver.open === 0) handOver.onAnswered()
  }
}

/** Pauses until `over` resolves, at the latest. */
function pauseUnless (clock: Clock, ms: number, over: Promise<void>): Promise<void> {
  return new Promise(resolve => {
    const timer = clock.setTimeout(resolve, ms)
    void over.then(() => {
      clock.clearTimeout(timer)
      resolve()
    })
  })
}

/** Yields one value of each group in turn, the most recently used first. */
function * inTurns (
  groups: ReadonlyMap<string, CacheGroup<unknown>>,
  isMoved: boolean,
  heir?: string
): Generator<KeyOfGroup & { readonly bytes: number }> {
  const sources = Array.from(groups, ([group, { memory }]) => ({ group, keys: memory.keys(isMoved, heir) }))
  for (let source = sources.shift(); source !== undefined; source = sources.shift()) {
    const next = source.keys.next()
    if (next.done === true) continue
    sources.push(source)
    yield { group: source.group, key: next.value.key, bytes: next.value.bytes }
  }
}
