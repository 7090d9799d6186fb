// In which async context a memoized function runs.

import { expect } from 'chai'
import { AsyncLocalStorage } from 'node:async_hooks'
import { ActiveContext } from '../support/active-context.ts'
import { memoizeAll } from '../support/memoized.ts'
import { rejection } from '../support/thrown.ts'
import { sharedCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { sleep } from '../support/virtual-time.ts'
import { warningsOf } from '../support/warnings.ts'
import type { MemoizeOptions } from '../../src/index.ts'

describe('the async context of a memoized function', () => {
  useVirtualTime()
  const TENANTS = ['t1', 't2', 't3', 't4', 't5', 't6']
  const NOBODY = TENANTS.map(() => undefined)
  const tenant = new AsyncLocalStorage<string>()
  const key = (): string => `${tenant.getStore()}`
  after(() => { tenant.disable() })

  const cases: Array<[string, MemoizeOptions<[string], unknown>, seen: unknown[], warnings: number]> = [
    ['is empty by default', {}, NOBODY, 0],
    ["is the caller's with 'caller'", { context: 'caller', key }, TENANTS, 0],
    ["is empty with 'none', whatever the key", { context: 'none', key }, NOBODY, 0],
    ["is the caller's, with a warning, if the key depends on it", { key }, TENANTS, 1],
    ["is the caller's if the key throws without it", { key: () => (tenant.getStore() as string).trim() }, TENANTS, 1]
  ]
  for (const [title, options, seen, warnings] of cases) {
    it(`${title}, also for a queued load, a renewal and a check`, async () => {
      const cluster = await sharedCluster('a', 'b')
      const { a } = memoizeAll(cluster, () => sleep(1).then(() => tenant.getStore()), {
        ...options, maxConcurrentLoads: 1, ttl: '1m', staleWhileRevalidate: '1h', verify: 1
      })
      expect(await warningsOf('GROUPCACHE_CALLER_CONTEXT', async () => {
        for (const age of [0, 61_000, 0]) {
          cluster.age(age)
          expect(await Promise.all(TENANTS.map(name => tenant.run(name, a, name)))).to.deep.equal(seen)
          await sleep(100)
        }
      })).to.have.length(warnings)
      await sleep(2_000)
      expect(a.group.stats()).to.include({ loads: 12, verified: 6, mismatches: 0 })
    })
  }

  it("is the caller's if the key depends on a context that another memoized function has just entered", async () => {
    const cluster = await sharedCluster('a', 'b')
    const inner = memoizeAll(cluster, key, { key })
    const outer = memoizeAll(cluster, name => tenant.run(name, inner.a, name))
    expect(await outer.a('t1')).to.equal('t1')
  })

  it("is the caller's if the key depends on a context of cls-hooked", async () => {
    const cls = new ActiveContext()
    const { a } = memoizeAll(await sharedCluster('a', 'b'), () => cls.active, { key: () => `${cls.active}` })
    await warningsOf('GROUPCACHE_CALLER_CONTEXT', async () => {
      expect(await Promise.all(TENANTS.map(name => cls.run(name, () => a(name))))).to.deep.equal(TENANTS)
    }).finally(() => { cls.close() })
  })

  it('does not contain what an earlier run has entered', async () => {
    const { a } = memoizeAll(await sharedCluster('a', 'b'), name => {
      const seen = tenant.getStore()
      tenant.enterWith(name)
      return seen
    })
    expect([await a('t1'), await a('t2')]).to.deep.equal([undefined, undefined])
  })

  it("is not left out by a get by key if it is 'caller'", async () => {
    const fn = memoizeAll(await sharedCluster('a', 'b'), key, { context: 'caller', key: undefined })
    expect((await rejection(fn.a.group.get(fn.a.key('1')))).name).to.equal('LoadError')
    expect(fn.runs).to.equal(0)
  })

  it('must be one of the two choices', async () => {
    const cluster = await sharedCluster('a', 'b')
    expect(() => memoizeAll(cluster, key, { context: true as never }))
      .to.throw('context: expected "caller" or "none", got true')
    expect((await rejection((await cluster.group()).a.getOrSet('k', key, { context: null as never }))).message)
      .to.equal('context: expected "caller" or "none", got null')
  })
})
