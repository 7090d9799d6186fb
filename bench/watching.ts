// What it costs the processor that somebody looks at the page of a cluster: 25 members in one process, with and without a reader, in turns.
//
//     node --import tsx bench/watching.ts [members] [rounds]

import { setTimeout as pause } from 'node:timers/promises'
import { createSideDoor } from '../src/integrations/http-server/index.js'
import { createTestCluster } from '../src/integrations/testing/index.js'

const [members = 25, rounds = 5] = process.argv.slice(2).map(Number)
const SECONDS = 8

/** Of a core, from 0 to 1. */
async function used (): Promise<number> {
  const before = process.cpuUsage()
  await pause(SECONDS * 1_000)
  const { user, system } = process.cpuUsage(before)
  return (user + system) / 1e6 / SECONDS
}

// one after the other, because a busy machine takes long for many at once
await using cluster = await createTestCluster(1)
while (cluster.live.length < members) await cluster.add()
await cluster.settled({ timeout: 120_000 })
const groups = cluster.group('values', { load: key => `value of ${key}` })
// a cluster at work has figures to tell
const work = setInterval(() => { for (const group of groups) void group.getMany(Array.from({ length: 20 }, () => `key ${Math.floor(200 * Math.random() ** 3)}`)) }, 1_000)
const door = await createSideDoor({ cache: cluster.nodes[0] as (typeof cluster.nodes)[number], port: 0 })
const costs: number[] = []
for (let round = 0; round < rounds; round++) {
  const without = await used()
  const leaving = new AbortController()
  const reading = fetch(`${door.url}/v1/cluster`, { signal: leaving.signal }).then(({ body }) => body?.pipeTo(new WritableStream())).catch(() => {})
  await pause(2_000)
  costs.push(await used() - without)
  leaving.abort()
  await reading
  // nobody looks any more, and members have noticed
  await pause(6_000)
}
clearInterval(work)
await door.close()
const median = costs.sort((a, b) => a - b)[Math.floor(rounds / 2)] as number
console.log(`${members} members: looking costs all of them and the reader together ${(median * 100).toFixed(1)} % of a core, ${(median / members * 100).toFixed(2)} % each`)
