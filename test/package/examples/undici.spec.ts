// The store for undici of the examples: a cache that fails costs no answer. What its README prints is in
// examples.spec.ts.

import { expect } from 'chai'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { Agent, interceptors, request } from 'undici'
import { GroupcacheStore } from '../../../examples/undici/store.ts'
import { createTestCluster } from 'groupcache/testing'
import type { AddressInfo } from 'node:net'

describe('the store for undici of the examples', () => {
  it('lets the origin answer when the cache has stopped, and leaves no rejection unhandled', async () => {
    const origin = createServer((_request, response) => {
      response.setHeader('cache-control', 'max-age=60').end('answer')
    })
    await once(origin.listen(0, '127.0.0.1'), 'listening')
    const url = `http://127.0.0.1:${(origin.address() as AddressInfo).port}`
    const cluster = await createTestCluster(1)
    const store = new GroupcacheStore(cluster.nodes[0] as typeof cluster.nodes[number])
    const dispatcher = new Agent().compose(interceptors.cache({ store }))
    await cluster.stop()
    try {
      expect(await (await request(url, { dispatcher })).body.text()).to.equal('answer')
      await store.written()
      // as undici does after a write that has failed, with no handler for a rejection
      await store.delete({ origin: url, method: 'GET', path: '/' })
    } finally {
      await dispatcher.close()
      origin.close()
    }
  })
})
