// Another member of the clusters in cold.ts.

import { bootstrap, bytes, createGroupcache } from 'groupcache'
import { loadSlowly } from './cold.ts'
import type { StandaloneGroupcache } from 'groupcache'

let cache: StandaloneGroupcache | undefined

/** Replaces this process's previous member, if it had one. */
async function start ({ name, size, addresses }: { name: string, size: number, addresses: string[] }): Promise<void> {
  await cache?.stop()
  cache = await createGroupcache({
    name,
    discovery: [bootstrap(addresses)],
    listen: ['/ip4/127.0.0.1/tcp/0'],
    handOver: { timeout: 0 }
  })
  cache.group<Uint8Array>('cold', { load: () => loadSlowly(size), codec: bytes() })
  process.send?.({ address: String(cache.multiaddrs[0]) })
}

process.on('message', request => { void start(request as Parameters<typeof start>[0]) })
process.on('disconnect', () => { process.exit() })
