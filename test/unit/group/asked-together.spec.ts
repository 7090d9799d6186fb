// Keys of a batch that one member owns are asked for together; what is not simply there takes the way of a single get.

import { expect } from 'chai'
import { gate, GroupNetwork } from '../../support/group-network.js'
import { settled } from '../../support/fake-clock.js'
import type { GroupOptions } from '../../../src/index.js'

const KEYS = ['k1', 'k2', 'k3']

/** b owns all keys, and is asked by a. */
function pair (options: Partial<GroupOptions<string>> = {}, ...others: string[]): { net: GroupNetwork, a: ReturnType<ReturnType<GroupNetwork['node']>['group']>, b: ReturnType<ReturnType<GroupNetwork['node']>['group']> } {
  const net = new GroupNetwork('b', 'a', ...others)
  net.asksForMany = true
  const [a, b] = ['a', 'b'].map(name => net.node(name).group(options)) as [ReturnType<typeof pair>['a'], ReturnType<typeof pair>['b']]
  return { net, a, b }
}

describe('the keys of a batch that one member owns', () => {
  it('are one question, where it has their values', async () => {
    const { net, a, b } = pair()
    await b.getMany(KEYS)
    expect(await a.getMany([...KEYS, 'k1'])).to.deep.equal(['k1 from b', 'k2 from b', 'k3 from b', 'k1 from b'])
    expect(net.requests).to.deep.equal(['a→b get-many k1,k2,k3'])
    expect(a.stats()).to.include({ gets: 3, peerGets: 3, peerHits: 3, loads: 0, hotItems: 3 })
    expect(b.stats()).to.include({ serverGets: 3, loads: 3 })
  })

  it('are asked for one by one where it has not, and each is loaded once', async () => {
    const { net, a, b } = pair()
    await b.get('k2')
    expect(await a.getMany(KEYS)).to.deep.equal(['k1 from b', 'k2 from b', 'k3 from b'])
    expect(net.requests).to.deep.equal(['a→b get-many k1,k2,k3', 'a→b get k1', 'a→b get k3'])
    expect(b.stats().loads).to.equal(3)
  })

  it('count as asked for once, also where they do not all fit into one answer', async () => {
    const { net, a, b } = pair({ hot: { promote: 'popular' }, load: () => 'x'.repeat(15_000) })
    const keys = ['k1', 'k2', 'k3', 'k4', 'k5']
    await b.getMany(keys)
    await a.getMany(keys)
    expect(net.requests.slice(1)).to.deep.equal(['a→b get k4', 'a→b get k5'])
    expect(a.stats().hotItems, 'copies of what is popular').to.equal(0)
    await a.getMany(keys)
    expect(a.stats().hotItems).to.equal(5)
  })

  it('are joined with gets that are under way', async () => {
    const loading = gate()
    const { net, a } = pair({ load: loading.load })
    const first = a.get('k1')
    const batch = a.getMany(KEYS)
    await settled()
    loading.resolve('v')
    expect([await first, ...await batch]).to.deep.equal(['v', 'v', 'v', 'v'])
    expect(net.requests.filter(request => request === 'a→b get k1')).to.have.length(1)
    expect(net.requests).to.include('a→b get-many k2,k3')
  })

  for (const [what, remove] of [
    ['its key', (b: ReturnType<typeof pair>['b']) => b.remove('k1')],
    ['its tag', (b: ReturnType<typeof pair>['b']) => b.removeByTag('t')],
    ['everything', (b: ReturnType<typeof pair>['b']) => b.clear()]
  ] as const) {
    it(`leave no copy of a value that was removed by ${what} while it was on its way`, async () => {
      const { net, a, b } = pair({ load: (key, { setTags }) => { setTags(['t']); return `${key} ${Math.random()}` } })
      const before = await b.getMany(KEYS)
      const answer = Promise.withResolvers<void>()
      net.beforeAnswer = (_from, _to, verb) => verb === 'get-many' ? answer.promise : undefined
      const batch = a.getMany(KEYS)
      await settled()
      await remove(b)
      answer.resolve()
      expect(await batch, 'who asked before has what was there').to.deep.equal(before)
      expect(a.peek('k1')).to.equal(undefined)
      expect(await a.get('k1')).to.equal(await b.get('k1'))
    })
  }

  it('go where single gets go when it cannot be reached', async () => {
    const { net, a, b } = pair()
    await b.getMany(KEYS)
    net.node('b').isUp = false
    expect(await a.getMany(KEYS)).to.deep.equal(['k1 from a', 'k2 from a', 'k3 from a'])
  })

  it('fail at once when the group is closed, or their time is over, and hold up nobody', async () => {
    const { net, a, b } = pair()
    await b.getMany(KEYS)
    net.beforeAnswer = () => new Promise(() => {})
    const late = a.getMany(KEYS, { timeout: 100 }).catch((err: Error) => err.name)
    await net.clock.advance(100)
    expect(await late).to.equal('TimeoutError')
    const closed = a.getMany(KEYS).catch((err: Error) => err.name)
    await settled()
    expect(net.node('a').cacheGroup?.isCalled).to.equal(true)
    await a.close()
    expect(await closed).to.equal('NotStartedError')
    expect(net.node('a').cacheGroup?.isCalled).to.equal(false)
  })
})
