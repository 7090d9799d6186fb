// Groups of the application in an HTTP server. The type check of this file is part of the test.

import { expect } from 'chai'
import { createTestCluster } from '../../src/integrations/testing/index.js'
import { closeServers, openAt } from '../support/http-servers.js'
import type { StandaloneGroupcache } from '../../src/index.js'
import type { TestCluster } from '../../src/integrations/testing/index.js'

describe('the option groups of createSideDoor', () => {
  let cluster: TestCluster
  before(async () => { cluster = await createTestCluster(1) })
  after(async () => {
    await closeServers()
    await cluster.stop()
  })

  it('takes groups whose values may be absent', async () => {
    const cache = cluster.nodes[0] as StandaloneGroupcache
    const withoutLoader = cache.group<{ id: number }>('withoutLoader')
    const fromMap = cache.group('fromMap', {
      loadMany: keys => new Map(keys.filter(key => key === 'known').map(key => [key, 1]))
    })
    const { url } = await openAt(cache, { groups: { withoutLoader, fromMap } })
    for (const [path, status] of [['withoutLoader/k', 404], ['fromMap/known', 200], ['fromMap/unknown', 404]] as const) {
      expect((await fetch(`${url}/v1/${path}`)).status, path).to.equal(status)
    }
  })
})
