// The queue in which every dial waits. A handshake costs each end some milliseconds, and times out after
// CONNECT_TIMEOUT. When many members start at once and lack CPU time, all handshakes would share it, none would end in
// time, and all would begin again, forever. So a process whose event loop is late makes few at a time.

import { pause, systemClock, type Clock } from '../util/clock.js'
import { Concurrency } from '../util/concurrency.js'
import { CONNECT_TIMEOUT } from '../util/constants.js'

const MAX_DIALS = 4
/** Milliseconds after which a process that has time begins the next dial: silent peers must not hold up others. */
const PAUSE = 5
/** A process that lacks time waits for so many pauses: more rounds of the event loop than a handshake takes. */
const MAX_PAUSES = 20
/**
 * Once a pause takes more than `after` ms, the process counts as lacking time for the next `for` ms: busy rounds
 * alternate with rounds in which it waits for busy peers.
 */
const LATE = { after: 40, for: 1_000 }
/**
 * A new connection brings more work than its handshake: streams, tables and a catch-up. If `late` of the next
 * MAX_PAUSES pauses take more than `after` ms, the process is behind with that work for `for` ms. One stall is too few.
 */
const BEHIND = { late: 3, after: 100, for: CONNECT_TIMEOUT }

export class DialQueue {
  private readonly clock: Clock
  private readonly slots = new Concurrency(MAX_DIALS)
  private lateUntil = -Infinity
  private behindUntil = -Infinity
  private isWatching = false

  constructor (clock: Clock) {
    this.clock = clock
  }

  /** This process lacks time for its dials or its new connections: a slow answer then says nothing about the peer. */
  get isCrowded (): boolean {
    return (this.isLate && this.slots.waiting > 0) || this.isBehind
  }

  /** Call when a connection has opened, whichever side has dialled: a seed dials nobody, and has the most to do. */
  async watchLoad (): Promise<void> {
    if (this.isWatching) return
    this.isWatching = true
    const clock = this.clock
    for (let i = 0, late = 0; i < MAX_PAUSES; i++) {
      const begin = clock.now()
      await pause(clock, PAUSE)
      if (clock.now() - begin > BEHIND.after && ++late >= BEHIND.late) this.behindUntil = clock.now() + BEHIND.for
    }
    this.isWatching = false
  }

  private get isBehind (): boolean {
    return this.clock.now() < this.behindUntil
  }

  private get isLate (): boolean {
    return this.clock.now() < this.lateUntil
  }

  /** Runs `dial` in its turn. @param isUrgent - the dial goes before all that are not urgent */
  run<T> (dial: () => Promise<T>, isUrgent = false): Promise<T> {
    return new Promise<T>(resolve => {
      void this.slots.run(async () => {
        const dialling = new Promise<T>(resolve => { resolve(dial()) })
        resolve(dialling)
        await this.holdSlot(dialling.then(() => true, () => true))
      }, isUrgent)
    })
  }

  private async holdSlot (over: Promise<boolean>): Promise<void> {
    const clock = this.clock
    for (let i = 0; i < MAX_PAUSES || this.isBehind; i++) {
      const begin = clock.now()
      const isOver = await Promise.race([over, pause(clock, PAUSE)]) === true
      if (clock.now() - begin > LATE.after) this.lateUntil = clock.now() + LATE.for
      if (isOver || !(this.isLate || this.isBehind)) return
    }
  }
}

/** All members in this process use this one instance, since they share an event loop. */
export const dialQueue = new DialQueue(systemClock)
