// Discovery by calling a function again and again: Consul, the Kubernetes API, a database table.

import { durationOption, functionOption, optionsObject } from '../base/validation.js'
import { polling } from './polling.js'
import type { Duration } from '../base/types/group.js'
import type { Discovery } from '../base/types/groupcache.js'
import type { Clock } from '../util/clock.js'
import type { Multiaddr } from '@multiformats/multiaddr'

export type PullFunction = (options: {
  signal: AbortSignal
}) => Iterable<string | Multiaddr> | Promise<Iterable<string | Multiaddr>>

export interface PullInit {
  /** Time between two calls. @default 10_000 */
  interval?: Duration | undefined
  /** For tests. @default the system clock */
  clock?: Clock | undefined
}

/**
 * Calls `fn` at once and then every `interval`; it returns the addresses of all nodes, its own
 * included if that is easier. In manual mode they become the peers; otherwise those not connected
 * yet are dialled. If `fn` throws, or returns no addresses, the known addresses stay. After
 * 30 s without an answer its signal aborts, and it is called again. Of more than 1,000 addresses the
 * first 1,000 count.
 */
export function pull (fn: PullFunction, init: PullInit = {}): Discovery {
  functionOption('pull', fn)
  const known = optionsObject('pull options', init, ['interval', 'clock'])
  const interval = durationOption('pull interval', known.interval, 10_000)
  return context => polling(context, { what: 'pull', interval, query: fn, clock: known.clock })
}
