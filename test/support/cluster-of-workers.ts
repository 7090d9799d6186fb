// A primary of node:cluster and its workers, which find each other by mdns(). Prints how many UDP sockets listen for
// multicast DNS. Runs only in a network namespace.

import nodeCluster from 'node:cluster'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'

const [, , cluster, listen, count] = process.argv as [string, string, string, string, string]
const MDNS_PORT = ':14E9 '

if (nodeCluster.isPrimary) {
  const workers = Array.from({ length: Number(count) }, () => nodeCluster.fork().once('exit', () => process.exit(1)))
  await Promise.all(workers.map(worker => once(worker, 'message')))
  const [udp4, udp6] = ['udp', 'udp6'].map(
    table => readFileSync(`/proc/net/${table}`, 'utf8').split(MDNS_PORT).length - 1
  )
  console.log(JSON.stringify({ udp4, udp6 }))
  // the workers end with their primary
  process.exit()
} else {
  const { createGroupcache, mdns } = await import('../../src/index.ts')
  const node = await createGroupcache({ cluster, listen: [listen], discovery: [mdns()] })
  await node.ready({ members: Number(count), signal: AbortSignal.timeout(120_000) })
  process.send?.('ready')
}
