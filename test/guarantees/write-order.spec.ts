import { expect } from 'chai'
import { sharedCluster, startCluster, useVirtualTime } from '../support/virtual-cluster.js'
import { sleep } from '../support/virtual-time.js'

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
    const release = cluster.hold('c', 'b')
    const writes = [cluster.member('a').removeByTag('t'), a.set(key, 'new', { tags: ['t'] })]
    await Promise.all([...writes, sleep(100).then(release)])
    expect(await b.get(key)).to.equal('new')
  })

  it('without a round trip for each set of a burst', async () => {
    const cluster = await sharedCluster('a', 'b', 'c')
    const { a, b } = await cluster.group<number>({ load: undefined })
    const key = cluster.key('b')
    const seen = await Promise.all([1, 2, 3, 4].map(value => a.set(key, value).then(() => b.peek(key))))
    expect(seen).to.deep.equal([1, 4, 4, 4])
  })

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
