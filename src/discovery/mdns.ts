// Discovery by multicast DNS. mdns() finds nodes on the local network; it is the default and needs no configuration.
// host() finds processes of this machine, and sends nothing beyond the loopback interface.

import { durationOption, optionsObject } from '../base/validation.js'
import { systemClock, type Clock } from '../util/clock.js'
import { multicastSource } from './multicast-source.js'
import type { Duration } from '../base/types/group.js'
import type { Discovery } from '../base/types/groupcache.js'

export interface MdnsInit {
  /** Time between two queries. @default 10_000 */
  interval?: Duration | undefined
}

/** Finds the nodes of the same cluster on the LAN. Clouds have no multicast: use dns, bootstrap or pull there. */
export function mdns (init: MdnsInit = {}): Discovery {
  const known = optionsObject('mdns options', init, ['interval'])
  const interval = durationOption('mdns interval', known.interval, 10_000)
  return context => multicastSource(context, { isLocal: false, interval, clock: systemClock })
}

export interface HostInit {
  /** Time between two queries, after the first second. @default 5_000 */
  interval?: Duration | undefined
  /** For tests. @default the system clock */
  clock?: Clock | undefined
}

/**
 * Finds the nodes of the same cluster in other processes of this machine: PM2, node:cluster, tests, demos. Nothing
 * leaves the loopback interface, and only loopback addresses are announced.
 */
export function host (init: HostInit = {}): Discovery {
  const known = optionsObject('host options', init, ['interval', 'clock'])
  const interval = durationOption('host interval', known.interval, 5_000)
  return context => multicastSource(context, { isLocal: true, interval, clock: known.clock ?? systemClock })
}
