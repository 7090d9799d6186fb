import { expect } from 'chai'
import { Round } from '../../../src/group/round.js'
import { systemClock } from '../../../src/util/clock.js'

describe('a round of the event loop', () => {
  it('makes work wait for the next round once it has taken 10 ms, and is timed at most every 5 ms', async () => {
    const tasks: Array<() => void> = []
    const round = new Round({ ...systemClock, nextRound: task => tasks.push(task) })
    expect([round.giveWay(0), round.giveWay(9), tasks.length]).to.deep.equal([undefined, undefined, 1])
    const next = round.giveWay(10)
    expect(next).to.be.instanceOf(Promise)
    tasks.pop()?.()
    await next
    expect([round.giveWay(11), tasks.length]).to.deep.equal([undefined, 1])
    tasks.pop()?.()
    expect([round.giveWay(15), tasks.length]).to.deep.equal([undefined, 0])
  })
})
