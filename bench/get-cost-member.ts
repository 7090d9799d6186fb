// One process of get-cost.ts: what a get costs the processor in the build that is named, as JSON on standard output.

import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type * as library from '../src/index.js'

const KEYS = 1_000
const LOCAL_GETS = 200_000
const REMOTE_GETS = 4_000
const STORES = 20_000
const FULL_BYTES = 2 * 1024 * 1024
const ROUNDS = 7

const { bootstrap, createGroupcache } = await import(pathToFileURL(join(process.argv[2] as string, 'index.js')).href) as typeof library
const options = { listen: ['/ip4/127.0.0.1/tcp/0'] }
const owner = await createGroupcache({ ...options, name: 'owner', discovery: [] })
const asker = await createGroupcache({ ...options, name: 'asker', discovery: [bootstrap(owner.multiaddrs.map(String))] })
await Promise.all([owner, asker].map(node => node.ready({ members: 2 })))
const load = (key: string): string => `value of ${key}`
// no copies, so that each get of a key that the other one owns is asked there
const [theirs, ours] = [owner, asker].map(node => node.group<string>('group', { load, hot: false })) as [library.Group<string>, library.Group<string>]
const keysOf = (name: string): string[] => Array.from({ length: 4 * KEYS }, (_, i) => `key-${i}`).filter(key => ours.owner(key).name === name).slice(0, KEYS)
const [far, near] = [keysOf('owner'), keysOf('asker')]
await Promise.all([theirs.getMany(far), ours.getMany(near)])

const alone = await createGroupcache({ ...options, cluster: 'alone', discovery: [] })
const full = alone.group<string>('group', { load, maxBytes: FULL_BYTES })
let stored = 0

/** Gets the value that is due at a turn. */
type Get = (turn: number) => Promise<string>
const inTurn = (keys: readonly string[]): Get => turn => ours.get(keys[turn % keys.length] as string)

async function getAll (get: Get, count: number, inFlight: number): Promise<void> {
  let next = 0
  const loop = async (): Promise<void> => { while (next < count) await get(next++) }
  await Promise.all(Array.from({ length: inFlight }, loop))
}

/** Nanoseconds of the processor for each get, of both ends: the median of some rounds. */
async function cost (get: Get, count: number, inFlight: number): Promise<number> {
  const costs: number[] = []
  for (let round = 0; round < ROUNDS; round++) {
    const before = process.cpuUsage()
    await getAll(get, count, inFlight)
    const { user, system } = process.cpuUsage(before)
    costs.push((user + system) * 1e3 / count)
  }
  return costs.sort((a, b) => a - b)[Math.floor(ROUNDS / 2)] as number
}

console.log(JSON.stringify({
  'a hit in memory': await cost(inTurn(near), LOCAL_GETS, 1),
  'a remote get, 1 in flight': await cost(inTurn(far), REMOTE_GETS, 1),
  'a remote get, 64 in flight': await cost(inTurn(far), 4 * REMOTE_GETS, 64),
  'a new value in a full cache': await cost(() => full.get(`key-${stored++}`), STORES, 1)
}))
await Promise.all([owner, asker, alone].map(node => node.stop()))
