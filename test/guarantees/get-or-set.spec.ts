import { expect } from 'chai'
import { LoadError } from '../../src/index.ts'
import { rejection } from '../support/thrown.ts'
import { sharedCluster, startCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { duration, isPending, sleep } from '../support/virtual-time.ts'
import type { Claim } from '../../src/index.ts'

describe('getOrSet', () => {
  useVirtualTime()

  it('rejects with NotStartedError if its group closes while it waits for a slot', async () => {
    const cluster = await sharedCluster('a', 'b')
    const { a } = await cluster.group({ load: undefined, maxConcurrentLoads: 1 })
    const calls = cluster.keys(2, 'a').map(key => rejection(a.getOrSet(key, () => new Promise<string>(() => {}))))
    await sleep(10)
    await a.close()
    expect((await Promise.all(calls)).map(({ name }) => name)).to.deep.equal(['NotStartedError', 'NotStartedError'])
  })

  it('fails all waiting callers together while a failure is remembered, ' +
    'not one per round of the event loop', async () => {
    const cluster = await sharedCluster('a', 'b')
    const { a } = await cluster.group({ load: undefined, errorTtl: 60_000 })
    const fail = (): never => { throw new Error('the bank is closed') }
    const failures: Error[] = []
    for (let i = 0; i < 100; i++) void rejection(a.getOrSet(cluster.key('b'), fail)).then(err => failures.push(err))
    for (let round = 0; round < 50; round++) await new Promise(resolve => { setImmediate(resolve) })
    expect(failures).to.have.length(100)
    for (const err of failures) {
      expect(err).to.be.instanceOf(LoadError).with.property('message').that.includes('the bank is closed')
    }
  })

  it('passes the turn on if closures abort, although getOrSet was not given their signals', async () => {
    const cluster = await sharedCluster('a', 'b')
    const { a } = await cluster.group({ load: undefined })
    const outcomes = await Promise.allSettled([0, 1, 2].map(visitor => a.getOrSet(cluster.key('b'), async () => {
      await sleep(100)
      if (visitor < 2) AbortSignal.abort().throwIfAborted()
      return 'made'
    })))
    expect(outcomes.map(({ status }) => status)).to.deep.equal(['rejected', 'rejected', 'fulfilled'])
  })

  for (const way of ['clear', 'remove'] as const) {
    it(`stops waiting for a claim at ${way}(), but not at the removal of a tag`, async () => {
      const cluster = await sharedCluster('a', 'b')
      const { a, b } = await cluster.group({ load: undefined })
      const key = cluster.key('a')
      await a.claim(key)
      const waiting = b.getOrSet(key, () => 'made')
      await sleep()
      await a.removeByTag('t')
      expect(await isPending(a.claim(key), 100)).to.equal(true)
      await (way === 'clear' ? a.clear() : a.remove(key))
      expect([await duration(waiting), await waiting]).to.deep.equal([0, 'made'])
    })
  }

  it('says that the group was closed, also if its closure was waiting for a slot', async () => {
    const cluster = await sharedCluster('a', 'b')
    const { a } = await cluster.group({ load: undefined, maxConcurrentLoads: 1 })
    const failures = ['running', 'queued'].map(key => rejection(a.getOrSet(key, () => sleep(100).then(() => key))))
    await sleep(10)
    await a.close()
    for (const { name } of await Promise.all(failures)) expect(name).to.equal('NotStartedError')
  })

  it('passes a claim on to the next caller when it is released, or its time is up', async () => {
    const cluster = await sharedCluster('a', 'b', 'c')
    const { a, b, c } = await cluster.group({ load: undefined, loadTimeout: 1_000 })
    const key = cluster.key('b')
    const first = await a.claim(key) as Claim<string>
    const next = b.claim(key)
    first.release()
    expect(await duration(next)).to.equal(0)
    const last = c.claim(key)
    expect(await duration(last)).to.be.closeTo(1_000, 1)
    expect(await (await next as Claim<string>).set('too late')).to.equal(false)
    expect(await (await last as Claim<string>).set('in time')).to.equal(true)
  })

  it('shows its closure the expired value and its age, whoever owns the key', async () => {
    const cluster = await sharedCluster('a', 'b')
    const { a } = await cluster.group({ load: undefined, ttl: 1_000 })
    for (const key of [cluster.key('a'), cluster.key('b')]) {
      await a.getOrSet(key, () => 'old')
      await sleep(5_000)
      expect(await a.getOrSet(key, ({ previous }) => `was ${previous?.value} for ${previous?.age} ms`))
        .to.equal('was old for 5000 ms')
    }
  })

  it('does not wait for its own claim when the answer that granted it is lost with the connection', async () => {
    const cluster = await startCluster(['a', 'b'])
    const { a, b } = await cluster.group({ load: undefined, loadTimeout: 600_000 })
    const key = cluster.key('b')
    expect(await a.get(key)).to.equal(undefined)
    const release = cluster.hold('b', 'a')
    const made = a.getOrSet(key, () => 'made')
    await sleep()
    for (const name of cluster.names) {
      for (const connection of cluster.member(name).libp2p.getConnections()) connection.abort(new Error('cut'))
    }
    release()
    expect(await duration(made)).to.be.below(1_000)
    expect(await b.get(key)).to.equal('made')
  })
})
