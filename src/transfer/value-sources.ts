// Tracks the members that may still hold values whose keys this member has gained. While there are none, which is
// nearly always, a load asks nobody.

import { TAKE_OVER_WINDOW } from '../util/time-windows.js'

/** The sources after one change of the ring: by id, whether the member has said that it holds some values. */
export class ValueSources extends Map<string, boolean> {
  /** After this {@link Clock.now}, no member holds any. */
  expiresAt = -Infinity
  /** How often those that have not answered were asked, and when they may be asked again. */
  probes = 0
  probeAt = -Infinity
  /** Set while loads wait for the answers to the first probes. */
  firstProbes: Promise<void> | undefined
  /** One probe at a time to each member: it may name thousands of removals, and each get would send its own. */
  readonly probing = new Map<string, Promise<void>>()
  /** Those that have answered, but could not say what they hold, because their ring differs. */
  readonly undecided = new Set<string>()

  add (id: string, now: number, isCertain: boolean): void {
    this.set(id, isCertain)
    this.expiresAt = now + TAKE_OVER_WINDOW
  }
}
