// The options of the benchmark's members: the defaults, on the loopback interface.

import { bootstrap, createGroupcache, type Groupcache } from 'groupcache'

/** @param seed - the address of the first member, unless this is the one */
export function joinCluster (seed?: string): Promise<Groupcache> {
  return createGroupcache({
    cluster: 'bench-interfaces',
    secret: 'only for a benchmark on this machine',
    listen: ['127.0.0.1:0'],
    discovery: seed === undefined ? [] : [bootstrap([seed])],
    log: false
  })
}
