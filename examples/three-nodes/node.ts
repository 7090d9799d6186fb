// One of three processes: node.ts NAME PORT SEED... joins the others and reads the same twelve keys as they do.

import { once } from 'node:events'
import { bootstrap, createGroupcache, stopOnSignals } from 'groupcache'

const [, , name = 'node-1', port = '4001', ...seeds] = process.argv

const cache = await createGroupcache({
  name,
  listen: [`/ip4/127.0.0.1/tcp/${port}`],
  // Every process has the same list, including its own address. In production, list other hosts, such as
  // 'cache-0.internal:4001', and add a `secret`. docs/discovery.md has other ways to find members.
  discovery: [bootstrap(seeds.map(seed => `/ip4/127.0.0.1/tcp/${seed}`))]
})
stopOnSignals(cache)

const loaded: string[] = []
const squares = cache.group<number>('squares', {
  load: key => {
    loaded.push(key)
    return Number(key) ** 2
  }
})

try {
  await cache.ready({ members: 3, signal: AbortSignal.timeout(60_000) })
  console.log(`${name} sees ${cache.members.map(member => member.name).sort().join(', ')}`)

  // A key is loaded only once when all members see each other, so wait until main.ts says that they do.
  if (process.send !== undefined) await once(process, 'message')

  for (let key = 1; key <= 12; key++) {
    const value = await squares.get(`${key}`)
    if (value !== key ** 2) throw new Error(`the square of ${key} is not ${value}`)
  }
  console.log(`${name} has read 12 keys`)
} catch (err) {
  // Ctrl-C stopped the cache before the gets were done
  if ((err as Error).name !== 'NotStartedError') throw err
}

// The process keeps answering the others' gets until main.ts or Ctrl-C stops it.
process.once('SIGTERM', () => {
  console.log(
    `${name} loaded ${loaded.length} keys: ${loaded
      .map(Number)
      .sort((a, b) => a - b)
      .join(', ')}`
  )
})
