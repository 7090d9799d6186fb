// Gathers submissions, so that many of them cost one request: the writes of a busy process, those that have waited for
// a resync, and the removals that are repeated, taken over or passed on after a fault.

import { inFrames, weightOfAll } from '../../rpc/wire/removal-frames.ts'
import type { Announced } from '../../base/removal.ts'
import { inNextRound, rightAfter, whenSettled, type Clock } from '../../util/clock.ts'
import { isOfKeys } from './machine.ts'
import type { BroadcastEnd } from '../../rpc/messages/invalidation.ts'

interface Gathered {
  readonly removals: readonly Announced[]
  readonly resolve: (outcome: Promise<BroadcastEnd>) => void
}

/** @param removals - they fit into a frame, and either all of them are of keys, or none is */
export type Submit = (removals: readonly Announced[]) => Promise<BroadcastEnd>

/**
 * Returns a function like `submit` that merges the calls of one tick.
 * @param throttle - makes it merge those of a longer time
 */
export function gathering (submit: Submit, throttle = (flush: () => void) => flush): Submit {
  const gathered: Gathered[] = []
  const flush = throttle(() => {
    const all = gathered.splice(0)
    const kinds = [true, false].map(kind => all.filter(({ removals }) => isOfKeys(removals) === kind))
    for (const frame of kinds.flatMap(kind => inFrames(kind, ({ removals }) => weightOfAll(removals)))) {
      const outcome = submit(frame.flatMap(({ removals }) => removals))
      for (const { resolve } of frame) resolve(outcome)
    }
  })
  return removals => new Promise(resolve => {
    gathered.push({ removals, resolve })
    rightAfter(() => { if (gathered.at(-1)?.resolve === resolve) flush() })
  })
}

/**
 * As {@link gathering}, but while a submission is open, it merges the calls of one round of the event loop. A call
 * never waits for that submission, which a frozen member may hold up.
 *
 * @param open - holds the open submissions. Clear it when the node stops, since they may then never end
 */
export function gatheringWhileOpen (submit: Submit, clock: Clock, open: Set<Promise<BroadcastEnd>>): Submit {
  const listed: Submit = removals => {
    const outcome = submit(removals)
    open.add(outcome)
    whenSettled(outcome, () => { open.delete(outcome) })
    return outcome
  }
  return gathering(listed, flush => () => {
    if (open.size === 0) flush()
    else inNextRound(clock, flush)
  })
}
