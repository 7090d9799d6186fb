// Two members, which would normally be two processes, fetch the same page through undici.

import { once } from 'node:events'
import { createServer } from 'node:http'
import { createGroupcache, host } from 'groupcache'
import { Agent, interceptors, request } from 'undici'
import { GroupcacheStore } from './store.ts'
import type { AddressInfo } from 'node:net'

let asked = 0
const origin = createServer((_request, response) => {
  response.setHeader('cache-control', 'max-age=60').end(`answer ${++asked}`)
})
await once(origin.listen(0, '127.0.0.1'), 'listening')
const url = `http://127.0.0.1:${(origin.address() as AddressInfo).port}/`

const caches = await Promise.all(
  [0, 1].map(() => createGroupcache({ cluster: 'fetching', discovery: [host()], listen: ['/ip4/127.0.0.1/tcp/0'] }))
)
await Promise.all(caches.map(cache => cache.ready({ members: 2 })))

for (const [i, cache] of caches.entries()) {
  const store = new GroupcacheStore(cache)
  const dispatcher = new Agent().compose(interceptors.cache({ store }))
  const { body } = await request(url, { dispatcher })
  console.log(`member ${i + 1} got ${await body.text()}`)
  await store.written()
  await dispatcher.close()
}
console.log(`the origin was asked ${asked === 1 ? 'once' : `${asked} times`}`)

await Promise.all(caches.map(cache => cache.stop()))
origin.close()
