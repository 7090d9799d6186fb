// Values and errors as they come over a real connection.

import { expect } from 'chai'
import { createTestCluster } from '../../src/integrations/testing/index.js'
import { rejection } from '../support/thrown.js'
import type { TestCluster } from '../../src/integrations/testing/index.js'

describe('over a connection', () => {
  let cluster: TestCluster
  before(async () => { cluster = await createTestCluster(2) })
  after(async () => { await cluster.stop() })

  it('a failed load tells what its error has of its own, as far as that is plain data', async () => {
    const groups = cluster.group<string>('failing', {
      loadLocallyOnLoadError: false,
      load: key => {
        throw Object.assign(new TypeError(`no ${key}`), { code: 'E_GONE', status: 404, details: [{ field: 'id' }], request: { send () {} }, at: new Date(5), body: 'x'.repeat(5_000), toString: 'text' })
      }
    })
    const key = cluster.keyOwnedBy(0)
    const { cause } = await rejection(groups[1]?.get(key) as Promise<string>) as unknown as { cause: Error }
    expect(cause).to.be.instanceOf(Error).and.include({ name: 'TypeError', message: `no ${key}`, code: 'E_GONE', status: 404 })
    expect(Object.keys(cause)).to.deep.equal(['code', 'status', 'details'])
  })
})
