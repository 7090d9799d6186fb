// `touch` gives a present value a new lifetime. simulation/touch.spec.ts adds faults and races.

import { InvalidParametersError } from '@libp2p/interface'
import { expect } from 'chai'
import { rejection } from '../support/thrown.ts'
import { sharedCluster, startCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { duration, sleep } from '../support/virtual-time.ts'

const MINUTE = 60_000

describe('touch', () => {
  useVirtualTime()

  it('extends a lifetime without involving other members, and keeps the tags', async () => {
    const cluster = await startCluster(['a', 'b', 'c', 'd'])
    const { a, d } = await cluster.group({ load: undefined, copies: 2, ttl: '1h' })
    const key = cluster.key('b', 'c')
    await a.set(key, 'ada', { ttl: '1m', tags: ['t'] })
    await d.get(key)
    const release = cluster.hold('d', 'b')
    // the second one would end a little earlier
    const touches = Promise.all([a.touch(key, { ttl: 10 * MINUTE }), a.touch(key, { ttl: 10 * MINUTE - 50 })])
    expect([await duration(touches), await touches, d.peek(key)]).to.deep.equal([0, [true, true], 'ada'])
    release()
    cluster.age(9 * MINUTE)
    expect([await d.get(key), await d.touch(key)]).to.deep.equal(['ada', true])
    expect((await a.getEntry(key)).ttl).to.be.within(50 * MINUTE, 60 * MINUTE)
    await a.removeByTag('t')
    expect(await d.get(key)).to.equal(undefined)
  })

  it('shortens a lifetime at every member, and removes the key with a negative ttl', async () => {
    const cluster = await sharedCluster('a', 'b', 'c')
    const { a, c } = await cluster.group({ load: undefined })
    for (const key of [cluster.key('a'), cluster.key('b')]) {
      for (const ttl of [1_000, 0, -1]) {
        await a.set(key, 'ada')
        await c.get(key)
        expect([await a.touch(key, { ttl }), await c.get(key)]).to.deep.equal([true, ttl > 0 ? 'ada' : undefined])
        cluster.age(1_000)
        expect(await c.get(key)).to.equal(undefined)
      }
    }
  })

  it('shortens a lifetime and removes the dependents, while a member joins and a tag is removed', async () => {
    const cluster = await startCluster<'a' | 'b' | 'c'>(['a', 'b'])
    const rows = await cluster.group({ load: () => 'loaded', copies: 2 })
    const pages = await cluster.group(name => ({ load: async key => `page of ${await rows[name].get(key)}` }))
    const keys = Array.from({ length: 40 }, (_, i) => `${i}`)
    await Promise.all(keys.map((key, i) => rows.a.set(key, 'ada', { ttl: '1h', tags: i % 2 === 1 ? ['odd'] : [] })))
    await pages.a.getMany(keys)
    expect(await pages.b.has('0')).to.equal(true)
    await Promise.all([cluster.add('c'), sleep(20).then(() => rows.b.removeByTag('odd')),
      ...keys.map((key, i) => sleep(i).then(() => rows.a.touch(key, { ttl: '1m' })))])
    expect(await Promise.all(keys.map(key => pages.b.has(key)))).not.to.include(true)
    expect(await rows.b.getMany(keys)).to.deep.equal(keys.map((_, i) => i % 2 === 1 ? 'loaded' : 'ada'))
    cluster.age(MINUTE)
    expect(await pages.a.getMany(keys)).to.deep.equal(keys.map(() => 'page of loaded'))
  })

  it('brings back no removed, stale or expired value, and loads none', async () => {
    const cluster = await sharedCluster('a', 'b')
    const { a } = await cluster.group({ ttl: '1m', staleWhileRevalidate: '1h' })
    const [removed, stale, expired, missing] = cluster.keys(4, 'b') as [string, string, string, string]
    await a.get(stale)
    cluster.age(MINUTE)
    await a.getMany([removed, expired])
    await Promise.all([a.remove(removed), a.expire(expired)])
    for (const key of [removed, stale, expired, missing]) {
      expect([await a.touch(key, { ttl: '1h' }), await a.has(key)]).to.deep.equal([false, false])
    }
    expect(cluster.loads).to.have.length(3)
  })

  it('takes effect in the order of the calls of its process', async () => {
    const cluster = await sharedCluster('a', 'b')
    const { a } = await cluster.group({ load: undefined })
    for (const key of [cluster.key('a'), cluster.key('b')]) {
      const set = (ttl: number): Promise<void> => a.set(key, 'ada', { ttl })
      const touch = (): Promise<boolean> => a.touch(key, { ttl: 9 * MINUTE })
      const minutesLeft = async (): Promise<number> => Math.round(((await a.getEntry(key)).ttl ?? 0) / MINUTE)
      await Promise.all([set(MINUTE), set(2 * MINUTE), touch()])
      expect(await minutesLeft()).to.equal(9)
      await Promise.all([set(MINUTE), touch(), set(2 * MINUTE)])
      expect(await minutesLeft()).to.equal(2)
      expect(await Promise.all([a.remove(key), touch()])).to.deep.equal([undefined, false])
    }
  })

  it('waits no longer than maxWriteWait, and finds the value if only the replica is silent', async () => {
    const cluster = await startCluster(['a', 'b', 'c'], { maxWriteWait: 100 })
    const { a } = await cluster.group({ load: undefined, copies: 2 })
    const keys = [cluster.key('b', 'c'), cluster.key('c')]
    await a.setMany(keys.map(key => [key, 'ada']), { ttl: '1m' })
    cluster.isolate('c')
    const touches = Promise.all(keys.map(key => a.touch(key, { ttl: '1h' })))
    expect(await duration(touches)).to.be.below(150)
    expect(await touches).to.deep.equal([true, false])
    cluster.heal()
  })

  it('reaches the next member if the owner lacks the group', async () => {
    const cluster = await startCluster(['a', 'b'])
    const group = cluster.member('a').group<string>('only here')
    const key = cluster.key('b')
    await group.set(key, 'ada', { ttl: '1m' })
    expect([await group.touch(key, { ttl: '1h' }), await group.touch(cluster.keys(2, 'b')[1] as string)])
      .to.deep.equal([true, false])
    await sleep(2 * MINUTE)
    expect(await group.get(key)).to.equal('ada')
  })

  it('refuses a wrong option, and changes nothing', async () => {
    const { a } = await (await sharedCluster('a', 'b')).group({ load: undefined })
    await a.set('k', 'ada')
    for (const options of [{ ttl: NaN }, { ttl: null }, { tags: [] }, 5]) {
      expect(await rejection(a.touch('k', options as never))).to.be.instanceOf(InvalidParametersError)
    }
    expect(await a.getEntry('k')).to.include({ value: 'ada', ttl: undefined })
  })
})
