// Work that outlives a request uses nothing of it: not its context, its connection or its signal.

import { expect } from 'chai'
import { AsyncLocalStorage } from 'node:async_hooks'
import { randomUUID } from 'node:crypto'
import { rejection } from '../../support/thrown.ts'
import { sharedCluster, useVirtualTime, type VirtualCluster } from '../../support/virtual-cluster.ts'
import { duration, sleep } from '../../support/virtual-time.ts'
import { warningsOf } from '../../support/warnings.ts'
import type { Group, GroupOptions } from '../../../src/index.ts'

const QUERY_TIME = 100
const STALE = { ttl: '1m', staleWhileRevalidate: '1h' }

/** It goes on working after its request has ended, but then for another tenant. */
class Connection {
  tenant = 'own'
  version = 1
  failure: Error | undefined = undefined

  async query (): Promise<string> {
    await sleep(QUERY_TIME)
    if (this.failure !== undefined) throw this.failure
    return `${this.tenant} ${this.version}`
  }
}

type Read = (key: string, connection: Connection, signal?: AbortSignal) => Promise<string>

describe('a call that may use its request', () => {
  useVirtualTime()
  const current = new AsyncLocalStorage<Connection>()
  let cluster: VirtualCluster<'a' | 'b'>
  beforeEach(async () => { cluster = await sharedCluster('a', 'b') })
  after(() => { current.disable() })

  function memoizeBoth (fn: Read, options: object): [Read, Group<string>] {
    const name = randomUUID()
    cluster.member('b').memoize(name, fn, { key: key => key, ...options })
    const read = cluster.member('a').memoize(name, fn, { key: key => key, ...options })
    return [read, read.group]
  }

  type Options = GroupOptions<string> & { context?: 'caller' | 'none' }
  const ways: Record<string, (options: Options) => Promise<[Read, Group<string>]>> = {
    'its context': async options =>
      memoizeBoth(() => (current.getStore() as Connection).query(), { ...options, context: 'caller' }),
    'an argument': async options => memoizeBoth((_key, connection) => connection.query(), options),
    async 'its `this`' (options) {
      const [method, group] = memoizeBoth(function (this: Connection) { return this.query() }, options)
      await method.call(new Connection(), 'of an earlier request', undefined as never)
      return [(key, connection, signal) => method.call(connection, key, undefined as never, signal), group]
    },
    async 'its closure' ({ context, ...options }) {
      const name = randomUUID()
      cluster.member('b').group(name, options)
      const a = cluster.member('a').group<string>(name, options)
      await sleep()
      return [(key, connection, signal) => a.getOrSet(key, () => connection.query(), { signal, context }), a]
    }
  }

  async function request (read: Read, key: string, fields?: Partial<Connection>, timeout?: number): Promise<string> {
    const connection = Object.assign(new Connection(), fields)
    const signal = timeout === undefined ? undefined : AbortSignal.timeout(timeout)
    return current.run(connection, read, key, connection, signal).finally(() => { connection.tenant = 'foreign' })
  }

  for (const [way, open] of Object.entries(ways)) {
    for (const owner of ['a', 'b'] as const) {
      describe(`for ${way}, with a key of ${owner},`, () => {
        it('renews while its caller waits, and other callers get the stale value at once', async () => {
          const [[read], key] = [await open(STALE), cluster.key(owner)]
          await request(read, key)
          cluster.age(61_000)
          const renewing = request(read, key, { version: 2 })
          const other = sleep(1).then(() => request(read, key))
          expect([await duration(other), await other, await renewing]).to.deep.equal([1, 'own 1', 'own 2'])
          expect(await request(read, key)).to.equal('own 2')
        })

        it('gets the stale value if its renewal fails or takes too long, and stores nothing', async () => {
          const [[read], key] = [await open(STALE), cluster.key(owner)]
          await request(read, key)
          cluster.age(61_000)
          expect(await request(read, key, { failure: new Error('down') })).to.equal('own 1')
          expect(await request(read, key, { version: 2 }, 10)).to.equal('own 1')
          await sleep(QUERY_TIME)
          expect(await request(read, key, { version: 3 })).to.equal('own 3')
        })

        it('shares no result after its caller has timed out', async () => {
          const [[read], key] = [await open({}), cluster.key(owner)]
          const hasty = rejection(request(read, key, {}, 10))
          expect(await sleep(5).then(() => request(read, key, { version: 2 }))).to.equal('own 2')
          expect([(await hasty).name, await request(read, key)]).to.deep.equal(['TimeoutError', 'own 2'])
        })

        it('does not begin after its caller has timed out', async () => {
          const [read] = await open({ maxConcurrentLoads: 1 })
          const [busy, key] = cluster.keys(2, owner) as [string, string]
          let hasBegun = false
          const query = async (): Promise<string> => String(hasBegun = true)
          const [, , value] = await Promise.all([
            request(read, busy),
            rejection(request(read, key, { query }, 10)),
            sleep(5).then(() => request(read, key))
          ])
          expect([value, hasBegun]).to.deep.equal(['own 1', false])
        })

        it('does not jam a popular key with one slow query, even while tags are removed', async () => {
          for (const hasRemovals of [false, true]) {
            const [[read], key] = [await open({}), cluster.key(owner)]
            let queries = 0
            const query = (): Promise<string> => sleep(++queries === 1 ? 600 : 200).then(() => 'made')
            const requests: Array<Promise<string>> = []
            for (let i = 0; i < 40; i++, await sleep(30)) {
              requests.push(request(read, key, { query }, 300).catch((err: Error) => err.name))
              if (hasRemovals) await cluster.member('b').removeByTag('other')
            }
            expect([...new Set((await Promise.all(requests)).slice(20)), queries]).to.deep.equal(['made', 2])
          }
        })

        it('gets its turn among callers who all give up too early', async () => {
          for (const hasRemovals of [false, true]) {
            const [[read], key] = [await open({}), cluster.key(owner)]
            const hasty = (): Promise<unknown> => Promise.allSettled([request(read, key, {}, 50)])
            const requests = [hasty()]
            const wait = duration(sleep(5).then(() => request(read, key, {}, 5_000)))
            for (let i = 0; i < 30; i++) {
              await sleep(30)
              requests.push(hasty())
              if (hasRemovals) await cluster.member('b').removeByTag('other')
            }
            expect(await wait).to.be.at.most((hasRemovals ? 6 : 3) * QUERY_TIME)
            await Promise.all(requests)
          }
        })

        it('is verified while its caller waits', async () => {
          const [[read, group], key] = [await open({ verify: 1 }), cluster.key(owner)]
          for (const [version, mismatches] of [[1, 0], [1, 0], [2, 1]]) {
            expect(await request(read, key, { version } as Connection)).to.equal('own 1')
            await sleep(2_500)
            expect(group.stats()).to.include({ mismatches })
          }
          expect(group.stats()).to.include({ verified: 2 })
        })
      })
    }
  }

  for (const [way, open] of Object.entries(ways).filter(([way]) => way !== 'its context')) {
    for (const [effect, age, timeout] of [['discarded', 0, 10], ['waits', 61_000, undefined]] as const) {
      it(`warns once for ${way} (${effect}), unless \`context\` is set`, async () => {
        for (const context of [undefined, 'caller', 'none'] as const) {
          const [read, group] = await open({ ...STALE, ...context && { context } })
          const warnings = await warningsOf('GROUPCACHE_CALLER_CONTEXT', async () => {
            for (const key of ['1', '2']) {
              if (age > 0) await request(read, key).then(() => { cluster.age(age) })
              await Promise.allSettled([request(read, key, {}, timeout), sleep(2 * QUERY_TIME)])
            }
          })
          const expected = [group.name, effect, "context: 'none'"]
          expect(warnings.map(text => expected.filter(part => text.includes(part))))
            .to.deep.equal(context === undefined ? [expected] : [])
        }
      })
    }

    it(`is not one with context: 'none', whatever ${way} holds`, async () => {
      const [read] = await open({ ...STALE, context: 'none' })
      const version = (number: number): Partial<Connection> =>
        ({ query: () => sleep(QUERY_TIME).then(() => `${current.getStore()?.tenant} ${number}`) })
      await rejection(request(read, '1', version(1), 10))
      await sleep(QUERY_TIME)
      cluster.age(61_000)
      const stale = request(read, '1', version(2))
      expect([await duration(stale), await stale]).to.deep.equal([0, 'undefined 1'])
      expect(await sleep(2 * QUERY_TIME).then(() => request(read, '1', version(3)))).to.equal('undefined 2')
    })
  }

  it('does not jam a key that is popular in many processes', async () => {
    const fleet = await sharedCluster('a', 'b', 'c', 'd', 'e')
    const groups = Object.values(await fleet.group({ load: undefined }))
    let queries = 0
    const query = (): Promise<string> => sleep(++queries === 1 ? 600 : 200).then(() => 'made')
    const requests: Array<Promise<string>> = []
    for (let i = 0; i < 40; i++, await sleep(30)) {
      for (const group of groups) {
        requests.push(group.getOrSet('k', query, { timeout: 300, context: 'caller' }).catch((err: Error) => err.name))
      }
    }
    expect([...new Set((await Promise.all(requests)).slice(100)), queries]).to.deep.equal(['made', 2])
  })

  it('waits for a renewal no longer than loadTimeout, even behind other loads', async () => {
    const { a } = await cluster.group({ ...STALE, load: undefined, loadTimeout: 1_000, maxConcurrentLoads: 1 })
    const [key, ...others] = cluster.keys(4, 'a') as [string, ...string[]]
    await a.set(key, 'stale')
    cluster.age(61_000)
    const busy = others.map(other => a.getOrSet(other, () => sleep(900).then(() => other)))
    await sleep(1)
    const renewing = a.getOrSet(key, () => 'new', { context: 'caller' })
    expect([await duration(renewing), await renewing]).to.deep.equal([1_000, 'stale'])
    await Promise.all(busy)
  })

  it('is not one that has only plain data and signals: it is renewed and verified without those signals', async () => {
    for (const key of [undefined, (id: string) => id]) {
      let version = 1
      const fn = cluster.member('a').memoize(randomUUID(), async (_id: string, { signal }: { signal: AbortSignal }) => {
        await sleep(QUERY_TIME)
        signal.throwIfAborted()
        return version
      }, { ...STALE, key, verify: 1 })
      const visit = (): Promise<number> => {
        const controller = new AbortController()
        return fn('1', { signal: controller.signal }).finally(() => { controller.abort() })
      }
      await visit()
      version++
      cluster.age(61_000)
      expect(await duration(visit())).to.equal(0)
      expect(await sleep(2 * QUERY_TIME).then(visit)).to.equal(2)
      await sleep(2 * QUERY_TIME)
      expect(fn.group.stats()).to.include({ loads: 2, loadErrors: 0, verified: 1 })
    }
  })
})
