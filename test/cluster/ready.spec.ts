// ready() waits until each group knows which members have its values.

import { expect } from 'chai'
import { FormerOwners } from '../../src/group/former-owners.js'
import { startCluster, stopNodes } from '../support/nodes.js'
import { patch } from '../support/patch.js'
import type { StandaloneGroupcache } from '../../src/index.js'

describe('ready() of a member with many groups', () => {
  afterEach(stopNodes)

  it('has all of them ask the others at once', async () => {
    const [node] = await startCluster(2, { log: false }) as [StandaloneGroupcache]
    for (let i = 0; i < 40; i++) node.group(`g${i}`, { load: key => key })
    const asking = new Set<FormerOwners>()
    const undo = patch(FormerOwners, 'whenKnown', whenKnown => function (this: FormerOwners) {
      asking.add(this)
      return whenKnown.call(this)
    })
    const ready = node.ready({ members: 2 })
    undo()
    await ready
    expect(asking.size).to.equal(40)
  })
})
