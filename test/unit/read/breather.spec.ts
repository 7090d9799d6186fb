import { expect } from 'chai'
import { BREATH, Breather } from '../../../src/read/local-loader.js'
import { FakeClock, settled } from '../../support/fake-clock.js'

/** Has values encoded that are there at once. @param times - milliseconds that each takes @returns which were done in each round of the event loop */
async function rounds (...times: number[]): Promise<number[][]> {
  const clock = new FakeClock()
  const tasks: Array<() => void> = []
  const breather = new Breather(clock, task => { tasks.push(task) })
  const done: number[] = []
  const perRound: number[][] = []
  const all = Promise.all(times.map(async (ms, i) => {
    if (breather.isDue) await breather.breath()
    breather.work(() => { clock.jump(ms) })
    done.push(i + 1)
  }))
  for (let isOver = false; !isOver;) {
    await settled()
    perRound.push(done.splice(0))
    isOver = tasks.length === 0
    for (const task of tasks.splice(0)) task()
  }
  await all
  expect(breather.isDue).to.equal(false)
  return perRound.filter(values => values.length > 0)
}

describe('between two large values', () => {
  it('the event loop has a round of its own, and no large value waits for ever', async () => {
    expect(await rounds(BREATH, BREATH, BREATH, BREATH)).to.deep.equal([[1], [2], [3], [4]])
  })

  it('small ones that wait behind a large one share a round until it has had enough', async () => {
    expect(await rounds(BREATH, 0, 0, 0, BREATH / 2, BREATH / 2, 0, 0)).to.deep.equal([[1], [2, 3, 4, 5, 6], [7, 8]])
  })

  it('what is short counts together, and only in its round', () => {
    const clock = new FakeClock()
    const rounds: Array<() => void> = []
    const breather = new Breather(clock, task => { rounds.push(task) })
    const dueAfter: number[] = []
    for (let round = 0; round < 3; round++) {
      let count = 0
      for (; !breather.isDue; count++) breather.work(() => { clock.jump(0.5) })
      dueAfter.push(count)
      for (const task of rounds.splice(0)) task()
    }
    expect(dueAfter).to.deep.equal(Array(3).fill(2 * BREATH))
    expect(() => { breather.work(() => { clock.jump(BREATH); throw new Error('no bytes') }) }).to.throw('no bytes')
    expect(breather.isDue).to.equal(true)
  })
})
