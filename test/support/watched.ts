// An application that a developer has running: it asks for many values, and says how many it had to load. EXPECTED of
// them are to be taken up from FOLDER before that.

import { setTimeout as delay } from 'node:timers/promises'
import { createGroupcache, host, stopOnSignals } from '../../src/index.ts'

const { FOLDER: folder = '', KEYS, EXPECTED } = process.env
let loads = 0
const cache = await createGroupcache({
  cluster: folder,
  folder,
  listen: ['/ip4/127.0.0.1/tcp/0'],
  discovery: [host()],
  handOver: { timeout: 60_000 }
})
stopOnSignals(cache)
const load = (key: string): string => {
  loads++
  return `value of ${key}`
}
const group = cache.group('group', { load })
await cache.ready({ members: 1 })
// on a busy machine reading takes longer than `ready` waits for it
while (group.stats().items < Number(EXPECTED)) await delay(20)
await group.getMany(Array.from({ length: Number(KEYS) }, (_, i) => `key ${i}`))
console.log(`loaded ${loads}`)
