// A value is loaded once for the whole cluster, and each caller's timeout or abort affects only that caller.

import { NotStartedError } from '@libp2p/interface'
import { expect } from 'chai'
import { CountingOrigin, INVALIDATIONS } from '../support/counting-origin.ts'
import { rejection } from '../support/thrown.ts'
import { sharedCluster, startCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { abortedAfter, duration, sleep } from '../support/virtual-time.ts'
import type { Located } from '../../src/index.ts'

describe('one load for the cluster:', () => {
  useVirtualTime()

  it('the callers of a member share one request to the owner', async () => {
    const cluster = await sharedCluster('a', 'b', 'c')
    const origin = new CountingOrigin({ isSlow: true })
    const { a, b, c } = await cluster.group({ load: origin.load })
    const key = cluster.key('b')
    const gets = Promise.all([a, b, c].flatMap(group => Array.from({ length: 100 }, () => group.get(key))))
    await origin.finish()
    expect(await gets).to.deep.equal(Array(300).fill('v1'))
    expect(a.stats()).to.include({ gets: 100, joined: 99, peerGets: 1, loads: 0 })
    expect(b.stats()).to.include({ serverGets: 2, loads: 1 })
  })

  it('a crowd shares its requests also while the removal of a tag is in progress', async () => {
    const cluster = await sharedCluster('a', 'b', 'c')
    const { a } = await cluster.group({ load: () => sleep(50).then(() => 'v') })
    const deliver = cluster.hold('c', 'a')
    const removal = cluster.member('a').removeByTag('other')
    await sleep()
    await Promise.all(Array.from({ length: 100 }, () => a.get(cluster.key('b')))).finally(deliver)
    expect(a.stats().peerGets).to.equal(2)
    await removal
  })

  it('a request that waits both for an earlier one and for a resync is sent once', async () => {
    const cluster = await startCluster(['a', 'b', 'c'])
    const { a } = await cluster.group({ load: () => sleep(200).then(() => 'v') })
    const deliver = cluster.hold('c', 'a')
    const removal = cluster.member('a').removeByTag('other')
    await sleep()
    cluster.stall(2_500)
    await Promise.all([a.get(cluster.key('b')), a.get(cluster.key('b')), sleep(50).then(deliver), removal])
    expect(a.stats()).to.include({ peerGets: 2, peerHits: 2 })
  })

  it('later gets are answered from the memory of the owner, or from a local copy', async () => {
    const cluster = await sharedCluster('a', 'b', 'c')
    const { a, b } = await cluster.group()
    const key = cluster.key('b')
    for (const group of [a, a, a, b]) expect(await group.get(key)).to.equal(`${key} from b`)
    expect(a.stats()).to.include({ hotHits: 2, peerGets: 1, items: 0, hotItems: 1 })
    expect(b.stats()).to.include({ mainHits: 1, loads: 1, peerGets: 0, items: 1, hotItems: 0 })
  })

  it('peek and locate never load, and count as no get', async () => {
    const cluster = await sharedCluster('a', 'b', 'c')
    const { a, b } = await cluster.group({ ttl: 1_000, staleWhileRevalidate: 60_000 })
    const key = cluster.key('b', 'c')
    const places = ({ cachedAt }: Located): string[] =>
      cachedAt.map(({ member, where }) => `${member.name} ${where}`).sort()
    const before = await a.locate(key)
    expect([before.owner.name, before.successor?.name, places(before), before.unknown, a.peek(key)])
      .to.deep.equal(['b', 'c', [], [], undefined])
    await a.get(key)
    const stats = [a.stats(), b.stats()]
    for (const group of [a, b]) {
      expect([places(await group.locate(key)), group.peek(key)]).to.deep.equal([['a hot', 'b main'], `${key} from b`])
    }
    expect([a.stats(), b.stats()]).to.deep.equal(stats)
    cluster.age(1_000)
    expect([places(await a.locate(key)), b.stats().loads]).to.deep.equal([['b stale'], 1])
  })

  for (const [where, name] of [['at the owner', 'b'], ['at another member', 'a']] as const) {
    it(`a load is aborted when its last caller ${where} aborts, and its result is not kept`, async () => {
      const cluster = await sharedCluster('a', 'b', 'c')
      const origin = new CountingOrigin({ isSlow: true })
      const groups = await cluster.group({ load: origin.load, errorTtl: 1_000 })
      const [group, key] = [groups[name], cluster.key('b')]
      const callers = [new AbortController(), new AbortController()]
      const aborted = callers.map(({ signal }) => rejection(group.get(key, { signal })))
      for (const caller of callers) {
        await sleep()
        expect(origin.aborted).to.deep.equal([false])
        caller.abort(new Error('mine'))
      }
      for (const err of await Promise.all(aborted)) expect(err.message).to.equal('mine')
      await origin.finish()
      expect([origin.aborted, groups.b.peek(key)]).to.deep.equal([[true], undefined])
    })

    it(`a stuck load that ignores its signal becomes overdue when its last caller ${where} aborts`, async () => {
      const cluster = await sharedCluster('a', 'b', 'c')
      const stuck = Promise.withResolvers<string>()
      let queries = 0
      const groups = await cluster.group({ load: () => ++queries === 2 ? stuck.promise : sleep(10).then(() => 'v') })
      const [known, key] = cluster.keys(2, 'b') as [string, string]
      await groups[name].get(known)
      await rejection(groups[name].get(key, abortedAfter(10)))
      expect(await duration(groups.c.get(key))).to.be.within(1_400, 1_800)
      expect(queries).to.equal(3)
      stuck.resolve('v')
    })
  }

  it('a load goes on while a caller waits at any member', async () => {
    const cluster = await sharedCluster('a', 'b', 'c')
    const origin = new CountingOrigin({ isSlow: true })
    const { a, b, c } = await cluster.group({ load: origin.load })
    const key = cluster.key('b')
    const impatient = [a, b, c].map(group => rejection(group.get(key, { timeout: 50 })))
    const patient = c.get(key)
    await Promise.all(impatient)
    await origin.finish()
    expect([await patient, b.peek(key), origin.aborted]).to.deep.equal(['v1', 'v1', [false]])
  })

  it('a timeout of 0 fails unless the value is in memory', async () => {
    const cluster = await sharedCluster('a', 'b', 'c')
    const { a } = await cluster.group({ load: key => sleep(10).then(() => key) })
    const key = cluster.key('b')
    expect((await rejection(a.get(key, { timeout: 0 }))).name).to.equal('TimeoutError')
    await a.get(key)
    expect(await a.get(key, { timeout: 0 })).to.equal(key)
  })

  it('closing a group rejects pending and later calls, aborts its loads, and keeps no late answer', async () => {
    const cluster = await sharedCluster('a', 'b', 'c')
    const origin = new CountingOrigin({ isSlow: true })
    const { a, b } = await cluster.group({ load: origin.load })
    const [own, key, ...batch] = [cluster.key('a'), ...cluster.keys(3, 'b')] as [string, string, ...string[]]
    await b.setMany([key, ...batch].map(each => [each, 'set']))
    const loading = rejection(a.get(own))
    await sleep()
    const release = cluster.hold('b', 'a')
    const pending = [loading, rejection(a.get(key)), rejection(a.getMany(batch))]
    await sleep()
    await a.close()
    const later = [
      a.get(key),
      a.getMany(batch),
      a.locate(key),
      ...INVALIDATIONS.map(([, invalidate]) => invalidate(a, key))
    ].map(rejection)
    for (const err of await Promise.all([...pending, ...later])) expect(err).to.be.instanceOf(NotStartedError)
    expect(origin.loads[0]?.context.signal.reason).to.be.instanceOf(NotStartedError)
    release()
    await origin.finish()
    expect(a.stats()).to.include({ items: 0, hotItems: 0 })
    expect((await a.getManySettled([key]))[0]?.status).to.equal('rejected')
  })

  it('a slow load is waited for, however short the rpc timeout is', async () => {
    const cluster = await startCluster(['a', 'b'], { rpc: { timeout: 100 } })
    const { a } = await cluster.group(name => ({ load: () => sleep(2_000).then(() => name) }))
    expect(await a.get(cluster.key('b'))).to.equal('b')
  })
})
