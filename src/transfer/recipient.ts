// Queues the values that this member has to send to one other member, and sends them, many in a frame.
//
//   this member ── GIVE: values that the other one owns now, or COPY: second copies. With them, the removals that this
//   member had heard of ──► the other one this member ◄── the number of its bond with the other one, for the next
//   frame; and which values that has refused, for they may be old ──
//
// keeper.ts is the other end.

import { Cargo } from './cargo.js'
import { pause, rightAfter } from '../util/clock.js'
import { COPIED_BYTES_PER_MS, LEASE, MAX_COPIES_BYTES } from '../util/constants.js'
import { GroupNotFoundError } from '../api/errors.js'
import { COPY, GIVE, copyOfPacked } from '../rpc/messages/transfer.js'
import { writtenNow } from '../rpc/messages/message.js'
import { PackedValues } from '../rpc/wire/packed-values.js'
import { addTo } from '../util/limits.js'
import type { Estate } from '../store/estate.js'
import type { SentValue } from '../store/group-memory.js'
import type { Clock } from '../util/clock.js'
import type { Coherence } from '../invalidation/coherence.js'
import type { Others } from '../rpc/port.js'
import type { Copies } from '../rpc/messages/transfer.js'
import type { KeyOfGroup } from '../rpc/messages/read.js'
import type { CacheGroup } from '../read/cache-group.js'
import type { Logger } from '@libp2p/interface'

export interface RecipientInit {
  groups: ReadonlyMap<string, CacheGroup<unknown>>
  network: Pick<Others, 'peer'>
  coherence: Coherence
  /**
   * Milliseconds to pause per value that the member owns now: after a change of the ring all members are busy, and the
   * member fetches urgent values itself.
   */
  pace: () => number
  /** Contact with the member has broken: this node would drop the values that wait for it if their keys moved again. */
  onRisk: () => void
  /**
   * Reports the keys that were meant for a new owner, and which of them it has taken.
   * @param isOver - {@link Recipient.stopGiving} was called meanwhile
   */
  onGiven: (group: string, keys: readonly string[], taken: ReadonlySet<string>, isOver: boolean) => void
  /** Second copies have arrived. @param refused - positions of those that the member did not keep */
  onCopied: (id: string, group: string, values: readonly SentValue[], refused: readonly number[]) => void
  /** Values that this node owns have arrived at its heir. @param bytes - the memory that they take here */
  onBequeathed: (count: number, bytes: number) => void
  /** Second copies were not kept: they must be queued again, for the member that should have them now. */
  onReturned: (group: string, keys: readonly string[]) => void
  /** The member may have none of the second copies that it was sent before. */
  onLost: (id: string) => void
  clock: Clock
  log: Logger
}

/**
 * If more than this waits for a silent member, its queued second copies are dropped: it is sent all of them again
 * later.
 */
export const MAX_WAITING = 8_192
/** The most frames that are on their way to a new owner or an heir at once. */
const MOST_UNDER_WAY = 4
/**
 * The pause after a frame is taken in steps of this many milliseconds, so that a waiting caller is noticed even after a
 * large value.
 */
const LONGEST_PAUSE = 10

const QUEUES = ['gifts', 'copies'] as const
export type Queue = typeof QUEUES[number]

const NOTHING: ReadonlySet<string> = new Set()

/** All values that this node owns in a group, for its heir. */
export interface GroupEstate { readonly group: string, readonly format: string, readonly estate: Estate }

/** The content of a frame, and what to do when it has arrived or has failed. */
interface Shipment {
  readonly message: typeof COPY
  readonly copies: Copies
  readonly bytes: number
  readonly arrived: (refused: readonly number[]) => void
  readonly takeBack: () => void
}

/** A second copy that a caller waits for. */
interface Awaited extends KeyOfGroup { readonly done: () => void }

export class Recipient {
  readonly id: string
  /** The member did not answer the last time. */
  isSilent = false
  /** The member holds second copies for this node, or is about to. */
  hasCopies = false
  /** The member will take the place of this node, which is about to stop: its second copies are sent without pauses. */
  isHeir = false
  readonly #init: RecipientInit
  /** By group, keys that the member owns now, and keys of second copies. */
  readonly #gifts = new Map<string, Set<string>>()
  readonly #copies = new Map<string, Set<string>>()
  /** The values for the heir, by group. The next frame comes from the first group. */
  #estates: GroupEstate[] = []
  /** How many of this node's removals the frames of the estates have covered so far. */
  #told = 0
  #awaited: Awaited[] = []
  /** Second copies that the member has refused, having heard of a removal that this node has not heard of. */
  #refused: KeyOfGroup[] = []
  /** The bond's number for the next frame; each frame that the member keeps counts it up. 0 = unknown. */
  #bond = 0
  #underWay = 0
  /** Each queue rests after its frame, until this {@link Clock.now}. Meanwhile the other one may send. */
  readonly #restsUntil = { gifts: -Infinity, copies: -Infinity }
  /** Queued second copies were dropped while the member was silent, so it must be sent all of them again. */
  #hasDropped = false
  #sending: Promise<void> | undefined
  #isReleased = false
  #giving = new AbortController()

  constructor (id: string, init: RecipientInit) {
    this.id = id
    this.#init = init
  }

  get waiting (): number {
    return this.#awaited.length + this.#estates.length + this.copies + this.gifts
  }

  /** How many second copies are queued. */
  get copies (): number {
    return countOf(this.#copies)
  }

  /** How many of the waiting values the member owns now. Second copies go in the pauses between their frames. */
  get gifts (): number {
    return countOf(this.#gifts)
  }

  /** @param isOwner - the member owns the key, else it is to have the second copy */
  add (group: string, key: string, isOwner: boolean): void {
    addTo(isOwner ? this.#gifts : this.#copies, group, key)
    if (isOwner) return
    this.hasCopies = true
    if (!this.isSilent || this.waiting <= MAX_WAITING) return
    this.#copies.clear()
    this.#hasDropped = true
  }

  /** Sends the heir all values of `estates`, as second copies. Resolves as {@link send}. */
  bequeath (estates: readonly GroupEstate[]): Promise<void> {
    this.isHeir = this.hasCopies = true
    this.#estates = [...estates]
    return this.send()
  }

  /** Sends the second copy of a value before all else. Resolves when it is there, or the member does not answer. */
  copied (group: string, key: string): Promise<void> {
    this.hasCopies = true
    const copied = new Promise<void>(resolve => { this.#awaited.push({ group, key, done: resolve }) })
    // the copy must follow the removal of the old value, which is announced in this tick
    rightAfter(() => { void this.send() })
    return copied
  }

  /** Removes and returns the queued second copies that no caller waits for. */
  takeCopies (): KeyOfGroup[] {
    const keys = [...this.#copies].flatMap(([group, keys]) => [...keys].map(key => ({ group, key })))
    this.#copies.clear()
    return keys
  }

  takeRefused (): KeyOfGroup[] {
    return this.#refused.splice(0)
  }

  /** Stops sending the values that the member owns now, or will own as the heir. */
  stopGiving (): void {
    this.#estates = []
    this.#gifts.clear()
    this.endRest()
    this.#giving.abort()
    this.#giving = new AbortController()
  }

  /** Ends the present pause between two frames of values that the member owns now. */
  endRest (): void {
    this.#restsUntil.gifts = -Infinity
  }

  /** Stops sending to the member, and lets waiting callers go on. */
  release (): void {
    this.#isReleased = true
    this.#letGo()
  }

  /**
   * Sends all that waits, and at least an empty frame: the answer says whether the member has its second copies still.
   * Never rejects.
   */
  send (): Promise<void> {
    this.#sending ??= this.#sendAll()
    return this.#sending
  }

  async #sendAll (): Promise<void> {
    const { clock, pace, coherence: { fence } } = this.#init
    const underWay = new Set<Promise<void>>()
    do {
      // this node was frozen, so its values may be old
      if (!fence.isOpen(clock.now())) await fence.resync()
      const isOwner = this.#awaited.length === 0 && this.#gifts.size > 0 && !this.#areCopiesNext
      const most = (isOwner || this.isHeir) && this.#bond !== 0 && pace() === 0 ? MOST_UNDER_WAY : 1
      const sending: Promise<void> = this.#sendFrame(isOwner).finally(() => { underWay.delete(sending) })
      underWay.add(sending)
      while (underWay.size >= most) await Promise.race(underWay)
      if (this.waiting === 0 || this.isSilent) await Promise.all(underWay)
    } while (this.waiting > 0 && !this.isSilent && !this.#isReleased)
    this.#sending = undefined
  }

  /**
   * Sends one frame, with as many values of one group as fit.
   * @param isOwner - true = values that the member owns now; false = second copies
   */
  async #sendFrame (isOwner: boolean): Promise<void> {
    const { network, clock, pace, onLost, log } = this.#init
    const { message, copies, bytes, arrived, takeBack } = this.#nextLoad(isOwner)
    const sentAt = clock.now()
    this.#underWay++
    if (copies.bond !== 0) this.#bond++
    try {
      let answer
      try {
        answer = await network.peer(this.id).call(message, copies, { timeout: LEASE })
      } finally {
        this.#underWay--
      }
      if (answer.bond === 0) throw new Error('it has no contact with this node')
      this.isSilent = false
      // the frames under way have the wrong number if this one was not kept
      if (this.#underWay === 0) this.#bond = answer.bond
      else if (!answer.isKept) this.#bond = 0
      if (answer.isKept) arrived(answer.refused)
      else takeBack()
      if (this.hasCopies && (!answer.hasOthers || this.#hasDropped)) {
        this.#hasDropped = false
        onLost(this.id)
      }
      await this.#rest(
        isOwner ? 'gifts' : 'copies',
        isOwner ? copies.values.length * pace() : bytes / COPIED_BYTES_PER_MS,
        sentAt
      )
    } catch (err) {
      this.#bond = 0
      takeBack()
      if (err instanceof GroupNotFoundError) {
        // when the member begins the group, the ring changes, and it is sent everything
        this.#drop(copies.group)
      } else {
        log('%s does not take what it is to have - %e', this.id, err)
        this.isSilent = true
        this.#letGo()
      }
    }
  }

  /** Lets a queue rest for `ms` after its frame. Resolves when the next frame of either queue may go. */
  async #rest (queue: Queue, ms: number, sentAt: number): Promise<void> {
    const { clock } = this.#init
    const now = clock.now()
    this.#restsUntil[queue] = now + ms
    // no frame of copies may outlast the pause of the moved values, which are lost if they come late
    const { gifts, copies } = this.#restsUntil
    const roundTrip = now - sentAt
    if (Math.max(now, copies) + roundTrip > gifts) this.#restsUntil.copies = Math.max(copies, gifts)
    let left: number
    do {
      if (this.#isNextGiftAtRisk) this.#init.onRisk()
      const filled = QUEUES.filter(each => this[each] > 0)
      left = Math.min(...(filled.length > 0 ? filled : [queue]).map(each => this.#restOf(each)))
      if (left > 0) await pause(clock, Math.min(left, LONGEST_PAUSE))
    } while (left > LONGEST_PAUSE)
  }

  get #isNextGiftAtRisk (): boolean {
    const [lot] = this.#gifts
    if (lot === undefined) return false
    const [group, [key]] = lot
    return key !== undefined && this.#init.groups.get(group)?.memory.isAtRisk(key) === true
  }

  get #areCopiesNext (): boolean {
    return this.#copies.size > 0 && this.#restOf('gifts') > 0 && this.#restsUntil.copies < this.#restsUntil.gifts
  }

  /** Milliseconds for which a queue still rests. */
  #restOf (queue: Queue): number {
    const { clock, pace } = this.#init
    const isUrgent = this.isHeir || this.#awaited.length > 0 || (queue === 'gifts' && pace() === 0)
    return isUrgent ? 0 : Math.max(0, this.#restsUntil[queue] - clock.now())
  }

  /**
   * Builds the next frame. Without a bond's number the member keeps nothing, so the frame is empty and only asks for
   * one.
   */
  #nextLoad (isOwner: boolean): Shipment {
    const bond = this.#bond
    if (bond === 0) this.#told = 0
    else if (this.#awaited.length === 0 && !isOwner) {
      const load = this.#loadOfEstate(bond)
      if (load !== undefined) return load
    }
    return this.#loadOfKeys(bond, isOwner)
  }

  /** Builds a frame from queued keys, first those that a caller waits for. */
  #loadOfKeys (bond: number, isOwner: boolean): Shipment {
    const { groups, coherence: { takeOverCheck }, onGiven, onCopied, onReturned } = this.#init
    const { signal } = this.#giving
    const lots = isOwner ? this.#gifts : this.#copies
    const group = bond === 0 ? undefined : this.#awaited[0]?.group ?? lots.keys().next().value
    const server = group === undefined ? undefined : groups.get(group)
    const { maxTags } = this.#init.network.peer(this.id)
    const valueOf = (key: string): SentValue | undefined => {
      const value = server?.memory.isMoved(key) === isOwner ? server.memory.toSend(key) : undefined
      return (value?.tags.length ?? 0) > maxTags ? undefined : value
    }
    const cargo = new Cargo(group ?? '', server?.format ?? '', valueOf, takeOverCheck)
    const awaited: Awaited[] = []
    while (this.#awaited[0] !== undefined && this.#awaited[0].group === group && cargo.add(this.#awaited[0].key)) {
      awaited.push(this.#awaited.shift() as Awaited)
    }
    const keys: string[] = []
    const lot = group === undefined ? undefined : lots.get(group)
    for (const key of lot ?? []) {
      if (!cargo.add(key)) break
      lot?.delete(key)
      keys.push(key)
    }
    if (group !== undefined && lot?.size === 0) lots.delete(group)
    const copies = { bond, ...cargo.content }
    return {
      copies,
      bytes: cargo.bytes,
      message: writtenNow(isOwner ? GIVE : COPY, copies, Math.min(cargo.bytes, MAX_COPIES_BYTES)),
      arrived: positions => {
        if (isOwner) {
          const refused = new Set(positions)
          onGiven(
            copies.group,
            keys,
            new Set(copies.values.flatMap(({ key }, i) => (refused.has(i) ? [] : key))),
            signal.aborted
          )
          return
        }
        onCopied(this.id, copies.group, copies.values, positions)
        this.#refused.push(
          ...positions.flatMap(position => ({ group: copies.group, key: copies.values[position]?.key ?? '' }))
        )
        for (const { done } of awaited) done()
      },
      takeBack: () => {
        if (!isOwner) onReturned(copies.group, keys)
        else if (!signal.aborted) for (const key of keys) this.add(copies.group, key, true)
        this.#awaited.unshift(...awaited)
      }
    }
  }

  /**
   * Builds a frame for the heir. The groups take turns, so the most recently used values of each go first.
   * @returns undefined = all are sent, or each value must go with its own removals
   */
  #loadOfEstate (bond: number): Shipment | undefined {
    const { clock, coherence: { takeOverCheck }, onBequeathed } = this.#init
    const { signal } = this.#giving
    for (let first = this.#estates.shift(); first !== undefined; first = this.#estates.shift()) {
      const { group, format, estate } = first
      const removals = takeOverCheck.heardLately(this.#told)
      if (removals === undefined) {
        this.#estates = []
        break
      }
      const values = new PackedValues()
      const places = estate.fill(clock.now(), values)
      if (places.length === 0) continue
      this.#estates.push(first)
      const { tickets: heard, count } = removals
      this.#told = count
      const copies = { bond, group, format, heard, values: [] }
      return {
        copies,
        bytes: values.bytes.byteLength,
        message: copyOfPacked(copies, values),
        arrived: refused => {
          const { count, bytes } = estate.given(places, refused)
          onBequeathed(count, bytes)
        },
        takeBack: () => {
          this.#told = 0
          if (signal.aborted) return
          estate.takeBack(places)
          if (!this.#estates.includes(first)) this.#estates.push(first)
        }
      }
    }
    return undefined
  }

  /** The member has no such group. */
  #drop (group: string): void {
    for (const { done } of this.#awaited.filter(awaited => awaited.group === group)) done()
    this.#awaited = this.#awaited.filter(awaited => awaited.group !== group)
    this.#copies.delete(group)
    this.#dropGifts(group)
  }

  /**
   * Lets callers that wait for a second copy go on; the copy is sent later. Gives up on the values that the member owns
   * now.
   */
  #letGo (): void {
    for (const { group, key, done } of this.#awaited.splice(0)) {
      this.add(group, key, false)
      done()
    }
    for (const group of [...this.#gifts.keys()]) this.#dropGifts(group)
  }

  #dropGifts (group: string): void {
    const keys = this.#gifts.get(group)
    this.#gifts.delete(group)
    if (keys !== undefined) this.#init.onGiven(group, [...keys], NOTHING, false)
  }
}

function countOf (lots: ReadonlyMap<string, ReadonlySet<string>>): number {
  let sum = 0
  for (const keys of lots.values()) sum += keys.size
  return sum
}
