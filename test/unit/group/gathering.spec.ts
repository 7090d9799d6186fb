import { expect } from 'chai'
import { Cancellation } from '../../../src/flight/abort-signal.js'
import { Encoder } from '../../../src/group/encoder.js'
import { LocalLoader } from '../../../src/group/local-loader.js'
import { groupSettings } from '../../../src/group/settings.js'
import { FakeClock, settled } from '../../support/fake-clock.js'

/** Keys that are wanted, by the round of the event loop. @param waiting - streams whose requests wait for a turn @returns the keys of each call */
async function calls (wanted: string[][], { waiting = 0, isAlone = false, msPerRound = 0, gets = (): number => 0, askedFirst = [] as string[] } = {}): Promise<string[][]> {
  const calls: string[][] = []
  const tasks: Array<() => void> = []
  const clock = Object.assign(new FakeClock(), { nextRound: (task: () => void) => { tasks.push(task) } })
  const settings = groupSettings<string>({ loadMany: keys => { calls.push([...keys]); return keys } })
  const loader = new LocalLoader<string>({
    cluster: '', group: 'keys', settings, encoder: new Encoder('keys', settings), clock, random: () => 0, isOwner: () => true, waiting: () => isAlone ? undefined : waiting, previous: () => undefined, gets
  })
  const loads: Array<Promise<unknown>> = []
  const answers: Array<() => void> = []
  const want = async (key: string): Promise<void> => {
    // a former owner has nothing: it says so when all have been asked
    if (askedFirst.includes(key)) await loader.expect(new Promise<void>(resolve => { answers.push(resolve) }))
    await loader.load(key, new Cancellation())
  }
  for (let round = 0; round < wanted.length || tasks.length > 0; round++) {
    for (const key of wanted[round] ?? []) loads.push(want(key))
    if (round >= wanted.length) for (const answer of answers.splice(0)) answer()
    await settled()
    clock.jump(msPerRound)
    for (const task of tasks.splice(0)) task()
    await settled()
  }
  await Promise.all(loads)
  return calls
}

describe('keys for one call of a loader', () => {
  it('are gathered while others come, a round of the event loop apart', async () => {
    expect(await calls([['a', 'b'], ['c'], [], ['d']])).to.deep.equal([['a', 'b', 'c', 'd']])
    expect(await calls([['a'], [], [], [], [], ['late']])).to.deep.equal([['a'], ['late']])
  })

  it('wait for no further round in a busy process, unless the rest of a list may be unread', async () => {
    expect(await calls([['a', 'b'], ['c']], { msPerRound: 6 })).to.deep.equal([['a', 'b'], ['c']])
    expect(await calls([['a', 'b'], ['c']], { msPerRound: 6, waiting: 1 })).to.deep.equal([['a', 'b', 'c']])
    let round = 0
    expect(await calls([['a'], ['b']], { msPerRound: 6, gets: () => 5_000 * ++round }), 'the few misses of a long batch').to.deep.equal([['a', 'b']])
    const long = Array.from({ length: 100 }, (_, i) => `k${i}`)
    expect(await calls([long, ['c']], { msPerRound: 6 })).to.deep.equal([[...long, 'c']])
  })

  it('share its time, so that the values of a long list are not kept as if each had been slow to load', async () => {
    const clock = new FakeClock()
    const settings = groupSettings<string>({ loadMany: keys => { clock.jump(200); return keys } })
    const loader = new LocalLoader<string>({
      cluster: '', group: 'keys', settings, encoder: new Encoder('keys', settings), clock, random: () => 0, isOwner: () => true, waiting: () => undefined, previous: () => undefined, gets: () => 0
    })
    const loads = Promise.all(['a', 'b', 'c', 'd'].map(async key => loader.load(key, new Cancellation())))
    await clock.advance(1)
    expect((await loads).map(loaded => loaded?.took)).to.deep.equal([50, 50, 50, 50])
  })

  it('are gathered for one round where there is no other member', async () => {
    expect(await calls([['a', 'b'], ['late']], { isAlone: true })).to.deep.equal([['a', 'b'], ['late']])
  })

  it('are gathered until each member that waits for its turn has had one', async () => {
    expect(await calls([['a'], [], [], [], [], ['b']], { waiting: 3 })).to.deep.equal([['a', 'b']])
  })

  it('are waited for where a former owner is asked first, also of those that come a round later', async () => {
    expect(await calls([['a', 'b'], ['c'], ['d']], { askedFirst: ['b', 'c', 'd'] })).to.deep.equal([['a', 'b', 'c', 'd']])
  })
})
