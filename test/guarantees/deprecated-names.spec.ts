import { expect } from 'chai'
import { createHttpServer } from '../../src/integrations/http-server/index.js'
import { createSideDoor } from '../../src/integrations/side-door/index.js'
import { startCluster, useVirtualTime } from '../support/virtual-cluster.js'

describe('the deprecated name', () => {
  useVirtualTime()

  it('createSideDoor is createHttpServer', () => {
    expect(createSideDoor).to.equal(createHttpServer)
  })

  it('ifThere lets a member be ready alone', async () => {
    const a = (await startCluster(['a'])).member('a')
    await a.ready({ members: 2, ifThere: true })
    expect(a.members).to.have.length(1)
  })

  it('of each field about replicas has the value of the new one', async () => {
    const cluster = await startCluster(['a', 'b'])
    const { a, b } = await cluster.group({ copies: 2, load: undefined })
    const key = cluster.key('a')
    await a.set(key, 'value')
    expect(b.stats()).to.include({ replicaItems: 1, secondItems: 1, secondBytes: b.stats().replicaBytes })
    const { replicaAt, secondAt } = await a.locate(key)
    expect(secondAt).to.have.length(1).and.deep.equal(replicaAt)
  })
})
