import { expect } from 'chai'
import { MAX_SERVED_BYTES, MAX_SERVED_REQUESTS } from '../../../src/util/constants.js'
import { Lane } from '../../../src/rpc/lane.js'

describe('the requests of a peer that are worked on', () => {
  it('are limited in number', () => {
    const lane = new Lane()
    for (let i = 0; i < MAX_SERVED_REQUESTS; i++) {
      expect(lane.refusal(0)).to.equal(undefined)
      lane.enter(0)
    }
    expect(lane.refusal(0)).to.include(`${MAX_SERVED_REQUESTS} requests`)
    lane.leave(0)
    expect(lane.refusal(0)).to.equal(undefined)
  })

  it('are limited in bytes, but one is always taken', () => {
    const lane = new Lane()
    expect(lane.refusal(MAX_SERVED_BYTES + 1)).to.equal(undefined)
    lane.enter(MAX_SERVED_BYTES - 10)
    expect(lane.refusal(10)).to.equal(undefined)
    expect(lane.refusal(11)).to.include(`${MAX_SERVED_BYTES - 10} bytes`)
    lane.leave(MAX_SERVED_BYTES - 10)
    expect(lane.refusal(MAX_SERVED_BYTES + 1)).to.equal(undefined)
  })
})
