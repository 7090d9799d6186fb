// Discovery by multicast DNS. mdns() finds nodes on the local network; it is the default and needs no configuration.
// host() finds processes of this machine, and sends nothing beyond the loopback interface.

import { durationOption, optionsObject } from '../base/validation.js'
import { systemClock, type Clock } from '../util/clock.js'
import { multicastSource } from './multicast-source.js'
import type { Duration } from '../base/types/group.js'
import type { Discovery } from '../base/types/groupcache.js'

export interface MdnsInit {
  /**
   * The time between two queries.
   * @default '10s'
   * @example
   * import { mdns } from 'groupcache'
   *
   * mdns({ interval: '30s' })
   */
  interval?: Duration | undefined
}

/**
 * Finds the members of the same cluster on the local network, by multicast DNS. It is the default. Clouds have no
 * multicast: use `dns`, `bootstrap` or `pull` there.
 *
 * @throws InvalidParametersError when an option is wrong
 * @example
 * import { mdns } from 'groupcache'
 *
 * await createGroupcache({ discovery: [mdns()] })
 */
export function mdns (init: MdnsInit = {}): Discovery {
  const known = optionsObject('mdns options', init, ['interval'])
  const interval = durationOption('mdns interval', known.interval, 10_000)
  return context => multicastSource(context, { isLocal: false, interval, clock: systemClock })
}

export interface HostInit {
  /**
   * The time between two queries, after the first second.
   * @default '5s'
   * @example
   * import { host } from 'groupcache'
   *
   * host({ interval: '1s' })
   */
  interval?: Duration | undefined
  /** For tests. @default the system clock */
  clock?: Clock | undefined
}

/**
 * Finds the members of the same cluster in other processes of this machine: PM2, `node:cluster`, tests, demos. Nothing
 * leaves the loopback interface, and only loopback addresses are announced.
 *
 * @throws InvalidParametersError when an option is wrong
 * @example
 * import { host } from 'groupcache'
 *
 * await createGroupcache({ listen: ['127.0.0.1:4001-4016'], discovery: [host()] })
 */
export function host (init: HostInit = {}): Discovery {
  const known = optionsObject('host options', init, ['interval', 'clock'])
  const interval = durationOption('host interval', known.interval, 5_000)
  return context => multicastSource(context, { isLocal: true, interval, clock: known.clock ?? systemClock })
}
