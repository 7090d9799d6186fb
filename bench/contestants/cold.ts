// Measures gets of new keys, each of which is a load: in a cluster that has just started, in one that is a minute old,
// and without any cache.

import { setTimeout as delay } from 'node:timers/promises'
import { bootstrap, bytes, createGroupcache } from 'groupcache'
import { checkSize, valueOf } from './contestant.ts'
import { inLoops } from './loops.ts'
import { ServerProcess } from './server-process.ts'
import type { Contestant, Work } from './contestant.ts'
import type { Ours } from './groupcache.ts'

/** The members besides the one that asks. */
const SERVERS = 2
/** Milliseconds that a load takes. */
const LOAD_TIME = 5
/** A cluster counts as new until the first age in milliseconds, and as old from the second. */
const NEW_FOR = 3_000
const OLD_AFTER = 61_000

export async function loadSlowly (size: number): Promise<Uint8Array> {
  await delay(LOAD_TIME)
  return valueOf(size)
}

let lastKey = 0

/** Gets a new key each time. */
function newKeys (size: number, get: (key: string) => Promise<Uint8Array>): Contestant['rate'] {
  return inLoops([undefined], async () => { checkSize(await get(`new key ${++lastKey}`), size) })
}

/** Starts three connected members. Their processes are reused, so that V8's warm-up is not measured. */
async function startCluster (size: number, servers: readonly ServerProcess[]): Promise<Contestant> {
  const addresses: string[] = []
  for (const [i, server] of servers.entries()) {
    addresses.push(await server.ask({ name: `member ${i + 1}`, size, addresses }))
  }
  const cache = await createGroupcache({
    name: 'client',
    discovery: [bootstrap(addresses)],
    listen: ['/ip4/127.0.0.1/tcp/0'],
    handOver: { timeout: 0 }
  })
  const group = cache.group<Uint8Array>('cold', { load: () => loadSlowly(size), codec: bytes() })
  await cache.ready({ members: 1 + SERVERS })
  return { rate: newKeys(size, key => group.get(key)), close: () => cache.stop() }
}

function startServers (): ServerProcess[] {
  return Array.from({ length: SERVERS }, () => new ServerProcess('cold'))
}

async function endAll (servers: readonly ServerProcess[]): Promise<void> {
  await Promise.all(servers.map(server => server.end()))
}

/** Each round starts its own cluster, and lasts as long as that cluster counts as new. */
export async function openJustStarted (size: number): Promise<Ours> {
  const servers = startServers()
  const rate: Contestant['rate'] = async inFlight => {
    const cluster = await startCluster(size, servers)
    try {
      return await cluster.rate(inFlight, NEW_FOR)
    } finally {
      await cluster.close()
    }
  }
  return { work: { keys: [], size }, rate, close: () => endAll(servers) }
}

export async function openMinuteOld ({ size }: Work): Promise<Contestant> {
  const servers = startServers()
  try {
    const cluster = await startCluster(size, servers)
    await delay(OLD_AFTER)
    return {
      rate: (inFlight, ms) => cluster.rate(inFlight, ms),
      close: async () => {
        await Promise.all([cluster.close(), endAll(servers)])
      }
    }
  } catch (err) {
    await endAll(servers)
    throw err
  }
}

export async function openWithoutCache ({ size }: Work): Promise<Contestant> {
  return { rate: newKeys(size, () => loadSlowly(size)), close: async () => {} }
}
