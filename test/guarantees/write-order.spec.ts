import { expect } from 'chai'
import { sharedCluster, startCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { rejection } from '../support/thrown.ts'
import { abortedAfter, duration, sleep } from '../support/virtual-time.ts'
import type { Group } from '../../src/index.ts'

const LARGE = 'o'.repeat(150_000)

describe('the writes of one process to one key take effect in the order of the calls', () => {
  useVirtualTime()

  it('when the first is a large set', async () => {
    const cluster = await sharedCluster('a', 'b')
    const { a, b } = await cluster.group({ load: undefined })
    const key = cluster.key('b')
    const laterWrites: Array<[() => Promise<unknown>, string?]> = [
      [() => a.remove(key)],
      [() => a.clear()],
      [() => cluster.member('a').removeByTag('t')],
      [() => Promise.all([a.remove(key), a.set(key, LARGE), a.set(key, 'new')]), 'new']
    ]
    for (const [write, expected] of laterWrites) {
      await Promise.all([a.set(key, LARGE, { tags: ['t'] }), write()])
      expect((await b.get(key))?.slice(0, 3), String(write)).to.equal(expected)
    }
  })

  it('and a set whose caller has left while it waited for an earlier one is not stored', async () => {
    const cluster = await startCluster(['a', 'b', 'c'])
    const { a, b } = await cluster.group({ load: undefined })
    const key = cluster.key('b')
    const release = cluster.hold('a', 'c')
    const first = a.remove(key)
    expect((await rejection(a.set(key, 'abandoned', abortedAfter(50)))).name).to.equal('AbortError')
    await b.remove(key)
    release()
    await first
    await sleep(1_000)
    expect(await b.get(key)).to.equal(undefined)
  })

  it('when the first names many keys', async () => {
    const cluster = await sharedCluster('a', 'b')
    const { a, b } = await cluster.group({ load: undefined })
    const key = cluster.key('b')
    const keys = [...Array.from({ length: 1_000 }, (_, i) => String(i).padEnd(80, '☃')), key]
    for (const write of [() => a.removeMany(keys), () => a.setMany(keys.map(each => [each, 'old']))]) {
      await Promise.all([write(), a.set(key, 'new')])
      expect(await b.get(key), String(write)).to.equal('new')
    }
  })

  it('when the first removes a tag from every group, and a member hears of it late', async () => {
    const cluster = await sharedCluster('a', 'b', 'c')
    const { a, b } = await cluster.group()
    const key = cluster.key('b')
    await a.clear()
    const release = cluster.hold('a', 'b')
    const writes = [cluster.member('a').removeByTag('t'), a.set(key, 'new', { tags: ['t'] })]
    await Promise.all([...writes, sleep(100).then(release)])
    expect(await b.get(key)).to.equal('new')
  })

  it('without a round trip for each set of a burst', async () => {
    const cluster = await sharedCluster('a', 'b', 'c')
    const { a, b } = await cluster.group<number>({ load: undefined })
    const key = cluster.key('b')
    const seen = await Promise.all([1, 2, 3, 4].map(value => a.set(key, value).then(() => b.peek(key))))
    expect(seen.slice(1)).to.deep.equal([4, 4, 4])
  })

  it('when a removal follows a set that is still waiting', async () => {
    const cluster = await sharedCluster('a', 'b')
    const other = await cluster.group({ load: undefined })
    const { a, b } = await cluster.group({ load: undefined, staleWhileRevalidate: 60_000 })
    const key = cluster.key('b')
    const laterWrites: Array<[() => Promise<unknown>, string?]> = [
      [() => a.removeByTag('t')],
      [() => a.expireByTag('t'), 'second'],
      [() => other.a.removeByTag('t').then(() => sleep()), 'second']
    ]
    for (const [write, expected] of laterWrites) {
      const sets = [a.set(key, 'first'), a.set(key, 'second', { tags: ['t'] })]
      await write()
      expect(b.peek(key), String(write)).to.equal(expected)
      expect(await b.has(key), `fresh after ${String(write)}`).to.equal(write === laterWrites.at(-1)?.[0])
      await Promise.all(sets)
    }
  })

  const STEADY_WRITES: Record<string, (group: Group<string>, i: number) => Array<Promise<void>>> = {
    'a tag and its keys': (group, i) => [group.removeByTag('t'), group.set(`k${19 - i}`, `${i}`, { tags: ['t'] })],
    'one key': (group, i) => [group.remove('k0'), group.set('k0', `${i}`)],
    'one key with changing tags': (group, i) => [group.removeByTag(`${i}`), group.set('k0', `${i}`, { tags: [`${i}`] })]
  }
  for (const [what, write] of Object.entries(STEADY_WRITES)) {
    it(`without a growing queue, if writes of ${what} come faster than busy members answer`, async () => {
      const turn = 100
      const cluster = await sharedCluster('a', 'b', 'c')
      const { a, b } = await cluster.group({ load: undefined })
      const durations: Array<Promise<number>> = []
      // a gets the answers of the others only at the end of each turn
      const hold = (): Array<() => void> => [cluster.hold('b', 'a'), cluster.hold('c', 'a')]
      let releases = hold()
      for (let i = 0; i < 30; i++) {
        if (i < 20) durations.push(...write(a, i).map(duration))
        await sleep(turn)
        for (const release of releases) release()
        releases = hold()
      }
      for (const release of releases) release()
      expect(Math.max(...await Promise.all(durations))).to.be.at.most(5 * turn)
      expect(await b.get('k0')).to.equal('19')
    })
  }

  it('when the key gets another owner between them', async () => {
    const cluster = await startCluster(['a', 'b', 'c'], { membership: 'manual' })
    const { a, c } = await cluster.group({ load: undefined })
    const key = cluster.key('c', 'b')
    await cluster.setRing(['a', 'b'], 'a')
    await a.set(key, 'the stream is open')
    const release = cluster.hold('a', 'b')
    const first = a.set(key, 'old')
    await cluster.setRing(['a', 'b', 'c'], 'a')
    const second = a.set(key, 'new')
    await sleep(100)
    release()
    await Promise.all([first, second])
    expect(await c.get(key)).to.equal('new')
  })
})
