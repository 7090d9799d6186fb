// Tracks the members that may still hold values whose keys this member has gained. While there are none, which is
// nearly always, a load asks nobody.

import { TAKE_OVER_WINDOW } from '../util/constants.js'

interface Source {
  /** When this member gained the keys, at the earliest. */
  readonly since: number
  readonly expiresAt: number
  /** The member has said that it holds some values. */
  isCertain: boolean
}

/** The sources after one change of the ring, by id. */
export class ValueSources extends Map<string, Source> {
  /** How often those that have not answered were asked, and when they may be asked again. */
  probes = 0
  probeAt = -Infinity
  /** Set while loads wait for the answers to the first probes. */
  firstProbes: Promise<void> | undefined

  add (id: string, since: number, now: number, isCertain: boolean): void {
    this.set(id, { since, expiresAt: now + TAKE_OVER_WINDOW, isCertain })
  }
}
