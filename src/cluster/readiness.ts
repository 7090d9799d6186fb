// Lets callers of `ready()` wait until there are enough members, and this node is on the ring under its name.

import { TimeoutError } from '@libp2p/interface'
import { nextRound, rightAfter } from '../util/clock.js'
import { abortReason, onAbortOf } from '../util/abort-signal.js'
import { NameTakenError } from '../api/errors.js'
import type { Clock, Timer } from '../util/clock.js'
import type { View } from './view.js'
import type { Logger } from '@libp2p/interface'

interface Waiter { readonly wanted: number, readonly ifThere: boolean, finish: (failure?: Error) => void }

/** Milliseconds within which members on this machine or network answer a discovery query. */
const LOOK_AROUND = 1_200

/**
 * Tracks whether this node has asked all discovery sources, and tried every address that they named. After that, it
 * need not wait for members that are not there.
 */
export class Search {
  /** The latest handshake that a discovered peer refused. */
  refusal: Error | undefined
  readonly #clock: Clock
  readonly #onOver: () => void
  readonly #refusalIn: (err: unknown) => Error | undefined
  #underWay = 0
  /** Running members have had the time to answer. */
  #hasLooked = false
  #timer: Timer | undefined

  /** @param refusalIn - finds the refused handshake in the error of a dial */
  constructor (clock: Clock, onOver: () => void, refusalIn: (err: unknown) => Error | undefined = () => undefined) {
    this.#refusalIn = refusalIn
    this.#clock = clock
    this.#onOver = onOver
  }

  get isOver (): boolean {
    return this.#underWay === 0 && this.#hasLooked
  }

  /** The sources have started. @param hasSources - false = there is nothing to wait for */
  begin (hasSources: boolean): void {
    this.stop()
    this.#hasLooked = !hasSources
    // the timer sets the flag, with no look at the clock: a timer may fire a moment early, and a source may not be
    // asked again for long
    this.#timer = this.#clock.setTimeout(() => {
      this.#hasLooked = true
      this.#onOver()
    }, hasSources ? LOOK_AROUND : 0)
  }

  stop (): void {
    this.#clock.clearTimeout(this.#timer)
    this.#timer = this.refusal = undefined
    this.#hasLooked = false
  }

  /** Keeps the search open while a source is asked, or an address from it is dialled. @returns `asking` */
  follow<T> (asking: Promise<T>): Promise<T> {
    this.#underWay++
    // a source that knows its list dials it in the same round
    const end = (): void => {
      nextRound(() => {
        this.#underWay--
        if (this.isOver) this.#onOver()
      })
    }
    asking.then(end, (err: unknown) => {
      this.refusal = this.#refusalIn(err) ?? this.refusal
      end()
    })
    return asking
  }
}

export class Readiness {
  readonly #names: () => NameCheck
  readonly #size: () => number
  readonly #waiting = new Set<Waiter>()
  readonly #search: Search
  /** A check of the waiters is scheduled. */
  #isDue = false

  /** @param size - how many members there are */
  constructor (names: () => NameCheck, size: () => number, search: Search) {
    this.#names = names
    this.#size = size
    this.#search = search
  }

  /**
   * @param ifThere - fewer members will do once the search is over
   * @throws NameTakenError, or HandshakeRefusedError if this node is alone only because the others refuse it
   */
  isReady (wanted: number, ifThere = false): boolean {
    const names = this.#names()
    if (names.taken !== undefined) throw names.taken
    const { isOver, refusal } = this.#search
    if (ifThere && isOver && refusal !== undefined && this.#size() === 1) throw refusal
    return (this.#size() >= wanted || (ifThere && isOver)) && !names.isPending
  }

  wait (wanted: number, signal: AbortSignal | undefined, ifThere = false): Promise<void> {
    return new Promise<void>((resolve, reject) => {
      const finish = (failure?: Error): void => {
        listenNoMore()
        this.#waiting.delete(waiter)
        if (failure === undefined) resolve()
        else reject(failure)
      }
      const waiter: Waiter = { finish, wanted, ifThere }
      const listenNoMore = onAbortOf(signal, () => { finish(this.#late(wanted, abortReason(signal))) })
      this.#waiting.add(waiter)
    })
  }

  /** A time-out alone would not say what was waited for. */
  #late (wanted: number, reason: Error): Error {
    if (reason.name !== 'TimeoutError') return reason
    const pending = this.#names().isPending ? ', and whether another one has this name is not known yet' : ''
    return Object.assign(
      new TimeoutError(
        `${this.#size()} of ${wanted} members were there in time${pending}; DEBUG=groupcache:discovery* shows what the sources of \`discovery\` do`
      ),
      { cause: reason }
    )
  }

  /**
   * Checks the waiters once the running code has finished: a member table adds one member after the other, and the last
   * one may have this node's name.
   */
  recheck (): void {
    if (this.#isDue || this.#waiting.size === 0) return
    this.#isDue = true
    rightAfter(() => {
      this.#isDue = false
      this.#look()
    })
  }

  #look (): void {
    for (const { finish, wanted, ifThere } of this.#waiting) {
      try {
        if (this.isReady(wanted, ifThere)) finish()
      } catch (err) {
        finish(err as Error)
      }
    }
  }

  /** Rejects all waiters. */
  fail (reason: Error): void {
    for (const { finish } of this.#waiting) finish(reason)
  }
}

// Finds out whether another live process has had this node's name for longer. The membership cannot tell: after a
// crash, the next process starts under the name before any member has noticed the death. So this node pings the holder
// of the name.

export interface NameCheckInit {
  self: string
  name: string
  view: View
  /** Resolves when a member answers, rejects when it does not. */
  ping: (id: string) => Promise<void>
  /** Called when a check has ended. Its result may differ from the last one. */
  onAnswer: (taken: NameTakenError | undefined) => void
  clock: Clock
  log: Logger
}

/** Milliseconds until a holder of the name that did not answer, but is still a member, is pinged again. */
const ASKED_AGAIN_AFTER = 1_000

export class NameCheck {
  /** Why this node is not on the ring; undefined = no other holder of its name has answered. */
  taken: NameTakenError | undefined
  readonly #init: NameCheckInit
  /** The id of the holder that is being pinged. */
  #asked: string | undefined
  #timer: Timer | undefined

  constructor (init: NameCheckInit) {
    this.#init = init
  }

  /** A ping is under way that decides whether this node keeps its name. */
  get isPending (): boolean {
    return this.#asked !== undefined
  }

  /** Forgets the result, when the node stops. */
  clear (): void {
    this.#asked = this.taken = undefined
    this.#cancelNext()
  }

  /** To be called at each change of the members. */
  check (): void {
    const { self, name, view, ping, onAnswer, log } = this.#init
    this.#cancelNext()
    const holder = view.holder(name)
    // if this node is about to leave, it has given up its name
    const hasGivenUp = view.get(self)?.weight === 0
    const other = holder === self || hasGivenUp ? undefined : holder
    if (this.#asked === other && other !== undefined) return
    if (other === undefined) {
      const wasOpen = this.isPending || this.taken !== undefined
      this.#asked = this.taken = undefined
      if (wasOpen) onAnswer(undefined)
      return
    }
    if (this.taken?.peerId.toString() === other) return
    this.#asked = other
    const settle = (taken: NameTakenError | undefined): void => {
      if (this.#asked !== other) return
      this.#asked = undefined
      this.taken = taken
      if (taken !== undefined) log.error('%s', taken.message)
      // the membership decides whether the holder is dead; it may only be busy, or unreachable from here
      else this.#timer = this.#init.clock.setTimeout(() => { this.check() }, ASKED_AGAIN_AFTER)
      onAnswer(taken)
    }
    ping(other).then(
      () => {
        settle(new NameTakenError({ name, peerId: view.peerId(other) }))
      },
      () => {
        settle(undefined)
      }
    )
  }

  #cancelNext (): void {
    this.#init.clock.clearTimeout(this.#timer)
    this.#timer = undefined
  }
}
