import { expect } from 'chai'
import { Board } from '../../../../src/integrations/http-server/board.js'

describe('the board of a side door', () => {
  it('has the memory of the process as it was last when the system does not say it', () => {
    const cache = Object.assign(new EventTarget(), { members: [], peerId: 'id', stats: () => ({ groups: {}, members: 1, connections: 0 }) })
    const board = new Board({ settings: { cache }, groups: new Map() } as never)
    const { memoryUsage } = process
    try {
      const before = board.status().memory
      process.memoryUsage = Object.assign(() => { throw new Error('no file descriptor') }, { rss: () => 0 })
      expect(board.snapshot().memory).to.deep.equal(before)
      expect(before.rss).to.be.greaterThan(0)
    } finally {
      process.memoryUsage = memoryUsage
      board.close()
    }
  })
})
