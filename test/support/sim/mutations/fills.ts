// Mutations of the safeguards of fills. The random runs of ../fills.ts must find each of them.

import { GroupReader } from '../../../../src/group/gets/group-reader.js'
import { GroupState } from '../../../../src/group/group-state.js'
import { EvictedCopies } from '../../../../src/invalidation/fills/evicted-copies.js'
import { FillPeriod } from '../../../../src/transfer/fill-period.js'
import { all, nothing, patch } from '../../patch.js'

export const FILL_MUTATIONS: Array<[name: string, failure: string, apply: () => () => void]> = [
  ['an owner forgets the copies of evicted values', 'stale read', () =>
    patch(EvictedCopies, 'mayExist', () => () => false)],
  ['members keep the copies from previous owners', 'stale read', () =>
    patch(FillPeriod, 'dropLeftovers', () => nothing)],
  ['a member keeps what it has made while the owner was silent', 'stale read', () => all(
    patch(GroupState, 'noteMaker', () => nothing),
    patch(GroupState, 'mayBeFilledElsewhere', () => () => false)
  )],
  ['a get shares an earlier miss', 'lost set', () =>
    patch(GroupReader, 'onAnswer', onAnswer => function (this: GroupReader<unknown>, read, flight, value, now) {
      // only a copy needs the limit
      if (value === undefined) Object.defineProperty(flight, 'validUntil', { get: () => Infinity, set: nothing })
      return onAnswer.call(this, read, flight, value, now)
    })]
]
