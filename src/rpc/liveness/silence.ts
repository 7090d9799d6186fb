// The one record of whether a peer answers this node. It outlasts streams, and its times are those of the awake clock.
//
// A peer that only takes long to load a value still answers pings. So silence begins with a ping, and ends with any
// answer. Each user of this record has its own limit for the silence.

import type { Clock } from '../../util/clock.ts'

export class Silence {
  /** When the peer last sent any part of an answer. */
  answeredAt = -Infinity
  /** When the present silence began; Infinity = no ping waits for an answer. */
  since = Infinity
  private readonly awake: Clock

  constructor (awake: Clock) {
    this.awake = awake
  }

  /** Milliseconds for which the peer has left a ping unanswered, and has answered nothing else. */
  get duration (): number {
    return this.since === Infinity ? 0 : this.awake.now() - this.since
  }

  /** The peer is being pinged. */
  pinged (): void {
    this.since = Math.min(this.since, this.awake.now())
  }

  /** The peer has answered, or has shown in another way that it runs. */
  end (now = this.awake.now()): void {
    this.answeredAt = now
    this.since = Infinity
  }
}
