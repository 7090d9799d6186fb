import { expect } from 'chai'
import { HotKeys, internalsOf } from '../../../../src/integrations/internals.js'
import { LocalStatus } from '../../../../src/integrations/http-server/dashboard/local-status.js'

describe('the status of a member', () => {
  it('keeps the last memory figures when the system cannot report them', () => {
    const cache = Object.assign(new EventTarget(), { members: [], peerId: 'id', stats: () => ({ groups: {}, members: 1, connections: 0 }) })
    const local = new LocalStatus({ cache, served: new Map(), internals: internalsOf(cache as never), hotKeys: new HotKeys() } as never)
    const { memoryUsage } = process
    try {
      const before = local.status().memory
      process.memoryUsage = Object.assign(() => { throw new Error('no file descriptor') }, { rss: () => 0 })
      expect(local.snapshot().memory).to.deep.equal(before)
      expect(before.rss).to.be.greaterThan(0)
    } finally {
      process.memoryUsage = memoryUsage
      local.close()
    }
  })
})
