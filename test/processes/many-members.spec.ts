// Many members that share one thread. They need a core of their own: with less, each turn of the event loop takes
// seconds, and handshakes time out as fast as they begin.

import { expect } from 'chai'
import { bootstrap } from '../../src/index.ts'
import { addressOf, startNode, stopNodes } from '../support/nodes.ts'

describe('twenty-five nodes that start at once in one process', function () {
  this.timeout(300_000)
  afterEach(stopNodes)

  it('see each other, and agree on the owner of each key', async () => {
    const seed = await startNode({ name: 'n0' })
    const others = await Promise.all(
      Array.from({ length: 24 }, (_, i) => startNode({ name: `n${i + 1}`, discovery: [bootstrap([addressOf(seed)])] }))
    )
    const nodes = [seed, ...others]
    await Promise.all(nodes.map(node => node.ready({ members: 25, signal: AbortSignal.timeout(240_000) })))
    const groups = nodes.map(node => node.group<string>('group', { load: key => `${key} from ${node.name}` }))
    for (let i = 0; i < 100; i++) expect(new Set(groups.map(group => group.owner(`k${i}`).name)).size).to.equal(1)
  })
})
