// By default, `loadTimeout` fails no call of a memoized function. It only frees the key for other callers.

import { expect } from 'chai'
import { AsyncLocalStorage } from 'node:async_hooks'
import { memoizeAll } from '../support/memoized.ts'
import { rejection } from '../support/thrown.ts'
import { sharedCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { sleep } from '../support/virtual-time.ts'

describe('a memoized function that takes longer than the default loadTimeout', () => {
  useVirtualTime()
  const TIME = 45_000

  for (const owner of ['a', 'b'] as const) {
    it(`answers its caller, and is stored unless a write has reached it (owner: ${owner})`, async () => {
      const cluster = await sharedCluster('a', 'b')
      const ids = cluster.keys(3, owner)
      const report = memoizeAll(cluster, () => sleep(TIME).then(() => 'report'), { tags: (_, id) => [`of:${id}`] })
      const calls = Promise.all(ids.map(id => report.a(id)))
      await sleep(TIME - 1_000)
      await Promise.all([report.b.remove(ids[1] as string), report.b.group.removeByTag(`of:${ids[2]}`)])
      expect(await calls).to.deep.equal(['report', 'report', 'report'])
      expect(await Promise.all(ids.map(id => report.b.group.has(id)))).to.deep.equal([true, false, false])
    })

    it(`frees its key and its slot for the callers of all members (owner: ${owner})`, async () => {
      const cluster = await sharedCluster('a', 'b')
      const id = cluster.key(owner)
      const stuck = Promise.withResolvers<string>()
      const row = memoizeAll(cluster, (): string | Promise<string> => row.runs === 1 ? stuck.promise : 'new', {
        maxConcurrentLoads: 1
      })
      const first = rejection(row.a(id))
      await sleep(1_000)
      const others = Promise.all([row.a(id), row.b(id)])
      expect(await Promise.race([others, sleep(28_000)])).to.equal(undefined)
      expect(await Promise.race([others, sleep(2_000)])).to.deep.equal(['new', 'new'])
      stuck.reject(new Error('connection reset'))
      expect([(await first).message, await row.a(id), row.runs]).to.deep.equal(['connection reset', 'new', 2])
    })
  }

  it("still ends its caller's wait at a signal, and keeps what it reads afterwards", async () => {
    const cache = (await sharedCluster('a', 'b')).member('a')
    const part = cache.memoize('part', () => 'part')
    const report = cache.memoize('report', (_signal?: AbortSignal) => sleep(TIME).then(() => part()))
    const caller = new AbortController()
    const call = rejection(report(caller.signal))
    await sleep(TIME - 1_000)
    caller.abort()
    expect((await call).name).to.equal('AbortError')
    await sleep(2_000)
    expect(await report.group.has(report.key())).to.equal(true)
    await part.remove()
    expect(await report.group.has(report.key())).to.equal(false)
  })

  it('runs for a writer, whose connection it may be waiting for', async () => {
    const cache = (await sharedCluster('a', 'b')).member('a')
    const transaction = new AsyncLocalStorage<true>()
    const pool = Promise.withResolvers<string>()
    const row = cache.memoize('row', () => transaction.getStore() === true ? 'in the transaction' : pool.promise)
    expect(await cache.write(() => transaction.run(true, row))).to.equal('in the transaction')
    pool.resolve('committed')
    expect(await row()).to.equal('committed')
  })

  for (const [where, runs] of [['inside', 2], ['outside', 1]] as const) {
    it(`answers a writer ${where} an async context as soon as its first run ends, after ${runs} in all`, async () => {
      const cluster = await sharedCluster('a', 'b')
      const report = memoizeAll(cluster, () => sleep(TIME).then(() => 'report'), { key: undefined, context: 'none' })
      const call = (): Promise<string> => report.a('1')
      const inContext = (): Promise<string> => new AsyncLocalStorage().run(1, call)
      const writing = cluster.member('a').write(where === 'inside' ? inContext : call)
      expect([await Promise.race([writing, sleep(TIME + 1_000)]), report.runs]).to.deep.equal(['report', runs])
      await sleep(TIME)
    })
  }

  it('answers an uncached call too, unless it has a loadTimeout of its own', async () => {
    const cluster = await sharedCluster('a', 'b')
    const request = new AsyncLocalStorage<object>()
    const slow = (): Promise<string> => sleep(TIME).then(() => 'report')
    const calls = [undefined, 30_000].flatMap(loadTimeout => {
      const { a } = memoizeAll(cluster, slow, { scope: request, loadTimeout })
      return [a('cached'), request.run({}, a, 'uncached')].map(call => call.catch((err: Error) => err.name))
    })
    expect(await Promise.all(calls)).to.deep.equal(['report', 'report', 'TimeoutError', 'TimeoutError'])
    await sleep(TIME - 30_000)
  })
})
