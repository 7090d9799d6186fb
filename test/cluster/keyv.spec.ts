// One cache behind Keyv 5 and 6 and cache-manager, each instance at another member.

import { createHook } from 'node:async_hooks'
import { createCache } from 'cache-manager'
import { expect } from 'chai'
import { once } from 'node:events'
import { Keyv } from 'keyv'
import { Keyv as Keyv5 } from 'keyv5'
import { systemClock } from '../../src/util/clock.js'
import { KeyvGroupcache, wrap } from '../../src/integrations/keyv/index.js'
import type { WrapOptions } from '../../src/integrations/keyv/index.js'
import { createTestCluster, type TestCluster } from '../../src/integrations/testing/index.js'
import { patch } from '../support/patch.js'
import { rejection } from '../support/thrown.js'
import { until } from '../support/until.js'

/** A function that takes a while, how often it has run, and how often at a time at the most. */
function counted (ms: number): { make: () => Promise<number>, runs: number, most: number } {
  let running = 0
  const count = {
    runs: 0,
    most: 0,
    make: async () => {
      count.most = Math.max(count.most, ++running)
      await new Promise(resolve => setTimeout(resolve, ms))
      running--
      return ++count.runs
    }
  }
  return count
}

/** Ways to run a task so that Node.js resumes its promises from within functions of its own, which then stand in the stack. */
const TURNS: Readonly<Record<string, (task: () => void) => void>> = {
  'in a tick, as for an HTTP request': task => { process.nextTick(task) },
  'between two timers': task => { for (const each of [task, () => {}]) setTimeout(() => { process.nextTick(each) }, 1) },
  'between two immediates': task => { for (const each of [task, () => {}]) setImmediate(() => { process.nextTick(each) }) },
  // Node.js then calls into the event loop through one more function
  'between two immediates, while async hooks are on': task => {
    const hook = createHook({ before () {} }).enable()
    for (const each of [task, () => { hook.disable() }]) setImmediate(() => { process.nextTick(each) })
  }
}

describe('groupcache/keyv', () => {
  let cluster: TestCluster
  before(async () => { cluster = await createTestCluster(2) })
  after(() => cluster.stop())

  const store = (member: number): KeyvGroupcache => new KeyvGroupcache(cluster.nodes[member] as TestCluster['nodes'][number])

  for (const [version, Version] of [['5', Keyv5], ['6', Keyv]] as Array<[string, typeof Keyv]>) {
    describe(`with Keyv ${version}`, () => {
      const pair = (namespace: string): [Keyv, Keyv] => [new Version({ store: store(0), namespace }), new Version({ store: store(1), namespace })]

      it('has at one member what was set at another', async () => {
        const [a, b] = pair(`values ${version}`)
        expect(await a.set('k', { list: [1] })).to.equal(true)
        expect(await b.get('k')).to.deep.equal({ list: [1] })
        expect(await b.has('k')).to.equal(true)
        expect(await b.getMany(['k', 'none'])).to.deep.equal([{ list: [1] }, undefined])
        expect(await b.delete('k')).to.equal(true)
        expect(await a.get('k')).to.equal(undefined)
        expect(await a.delete('k')).to.equal(false)
      })

      it('drops a value when its ttl has passed', async () => {
        const [a, b] = pair(`ttl ${version}`)
        await a.set('k', 1, 1_000)
        expect(await b.get('k')).to.equal(1)
        while (await b.has('k')) await new Promise(resolve => setTimeout(resolve, 10))
        expect(await a.get('k')).to.equal(undefined)
      })

      it('clears and goes through one namespace, and no other', async () => {
        const [a, b] = pair(`one ${version}`)
        const [other] = pair(`other ${version}`)
        await Promise.all([a.set('1', 'a'), a.set('2', 'b'), other.set('1', 'kept')])
        const found = new Map<string, string>()
        const { namespace } = b
        for await (const [key, value] of (b as unknown as { iterator (namespace?: string): AsyncIterable<[string, string]> }).iterator(namespace)) found.set(key, value)
        expect([...found].sort()).to.deep.equal([['1', 'a'], ['2', 'b']])
        await b.clear()
        expect(await a.getMany(['1', '2'])).to.deep.equal([undefined, undefined])
        expect(await other.get('1')).to.equal('kept')
      })
    })
  }

  it('has wrap() of cache-manager run once for the cluster', async () => {
    const [a, b] = [0, 1].map(member => createCache({ stores: [new Keyv5({ store: store(member), namespace: 'wrap' })] }))
    let runs = 0
    const make = async (): Promise<number> => {
      await new Promise(resolve => setTimeout(resolve, 50))
      return ++runs
    }
    const values = await Promise.all([a, b, a, b].map(async cache => await cache?.wrap('k', make, 60_000)))
    expect(values).to.deep.equal([1, 1, 1, 1])
    await a?.clear()
    expect(await b?.wrap('k', make)).to.equal(2)
  })

  for (const [when, schedule] of Object.entries(TURNS)) {
    describe(`behind a store in memory, wrap() of cache-manager that is called ${when}`, () => {
      const shared = (member: number): Keyv5 => new Keyv5({ store: store(member), namespace: when })
      const wrapAt = (member: number, key: string, make: () => Promise<unknown>): Promise<unknown> => new Promise(resolve => {
        schedule(() => { resolve(createCache({ stores: [new Keyv5(), shared(member)] }).wrap(key, make)) })
      })
      before(() => { for (const member of [0, 1]) store(member) })

      it('runs once for the cluster', async () => {
        const { make } = counted(50)
        expect(await Promise.all([0, 1].map(member => wrapAt(member, 'once', make)))).to.deep.equal([1, 1])
      })

      it('does not share what it began to make before the key was removed', async () => {
        expect(await wrapAt(0, 'removed', () => shared(1).delete('removed').then(() => 'old'))).to.equal('old')
        expect(await shared(1).get('removed')).to.equal(undefined)
      })
    })
  }

  it('leaves a stack trace formatter in place that a tracing agent keeps behind an accessor', async () => {
    const original = Object.getOwnPropertyDescriptor(Error, 'prepareStackTrace') as PropertyDescriptor
    let formatter: unknown = () => 'formatted by the application'
    Object.defineProperty(Error, 'prepareStackTrace', { configurable: true, get: () => formatter, set: value => { formatter = value } })
    try {
      const { make } = counted(50)
      const caches = [0, 1].map(member => createCache({ stores: [new Keyv5({ store: store(member), namespace: 'traced' })] }))
      expect(await Promise.all(caches.map(cache => cache.wrap('k', make)))).to.deep.equal([1, 1])
      expect(new Error('any').stack).to.equal('formatted by the application')
    } finally {
      Object.defineProperty(Error, 'prepareStackTrace', original)
    }
  })

  it('has what cache-manager does with many keys, with times, and with all of them, at each member', async () => {
    const [a, b] = [0, 1].map(member => createCache({ stores: [new Keyv5({ store: store(member), namespace: 'manager' })] })) as [ReturnType<typeof createCache>, ReturnType<typeof createCache>]
    await a.mset([{ key: '1', value: 'one', ttl: 60_000 }, { key: '2', value: 'two' }])
    expect(await b.mget(['1', '2', '3'])).to.deep.equal(['one', 'two', undefined])
    expect(await b.ttl('1')).to.be.closeTo(Date.now() + 60_000, 5_000)
    await b.del('2')
    expect(await a.mget(['1', '2'])).to.deep.equal(['one', undefined])
    await a.clear()
    expect(await b.get('1')).to.equal(undefined)
  })

  it('reports to Keyv 6 whether each key existed, and to Keyv 5 whether any did', async () => {
    for (const [Version, expected] of [[Keyv, [true, false]], [Keyv5, true]] as Array<[typeof Keyv, unknown]>) {
      const keyv = new Version({ store: store(0), namespace: 'many' })
      expect(await keyv.setMany([{ key: 'k', value: 1, ttl: 60_000 }])).to.deep.equal([true])
      expect(await keyv.deleteMany(['k', 'none'])).to.deep.equal(expected)
    }
  })

  it('has wrap() of cache-manager run once that takes longer than a second, and once more for all that find it stale [long]', async () => {
    const caches = [0, 1].map(member => createCache({ stores: [new Keyv5(), new Keyv5({ store: store(member), namespace: 'slow' })] }))
    const slow = counted(1_500)
    expect(await Promise.all(caches.map(async cache => await cache.wrap('k', slow.make, 60_000)))).to.deep.equal([1, 1])
    const near = [0, 1].map(member => createCache({ stores: [new Keyv5({ store: store(member), namespace: 'old' })] }))
    for (let key = 0; key < 10; key++) {
      const quick = counted(50)
      const get = async (): Promise<number[]> => await Promise.all(near.map(async cache => await cache.wrap(`k${key}`, quick.make, { ttl: 60_000, refreshThreshold: 59_900 })))
      await until(async () => (await get()).every(value => value > 1))
      expect(quick.most).to.equal(1)
    }
  })

  it('lets another process try at once when a function of cache-manager has failed and is called again', async () => {
    const [a, b] = [0, 1].map(member => createCache({ stores: [new Keyv5({ store: store(member), namespace: 'fails' })] }))
    const fail = async (): Promise<number> => { throw new Error('the database is down') }
    expect((await rejection(a?.wrap('k', fail) as Promise<unknown>)).message).to.equal('the database is down')
    const waiting = b?.wrap('k', async () => 1)
    const begun = systemClock.now()
    await rejection(a?.wrap('k', fail) as Promise<unknown>)
    expect(await waiting).to.equal(1)
    expect(systemClock.now() - begun).to.be.below(3_000)
  })

  it('does not keep what cache-manager began to make before the key was removed', async () => {
    const [a, b] = [0, 1].map(member => createCache({ stores: [new Keyv5({ store: store(member), namespace: 'outdated' })] })) as [ReturnType<typeof createCache>, ReturnType<typeof createCache>]
    for (const remove of [() => b.del('k'), () => a.del('k'), () => b.clear()]) {
      expect(await a.wrap('k', async () => {
        await remove()
        return 'old'
      })).to.equal('old')
      expect([await a.get('k'), await b.get('k')]).to.deep.equal([undefined, undefined])
    }
    expect(await b.wrap('k', () => 'new')).to.equal('new')
    expect(await a.get('k')).to.equal('new')
  })

  it('does not keep it with nonBlocking either', async () => {
    const cache = createCache({ stores: [new Keyv5({ store: store(0), namespace: 'not blocking' })], nonBlocking: true })
    const other = new Keyv5({ store: store(1), namespace: 'not blocking' })
    const stored = new Promise<void>(resolve => { cache.on('set', event => { if ('store' in event) resolve() }) })
    await cache.wrap('k', async () => await other.delete('k'))
    await stored
    expect(await other.get('k')).to.equal(undefined)
  })

  it('keeps what is set while cache-manager makes a value, also after a removal, and not what that has made', async () => {
    const keyv = new Keyv5({ store: store(0), namespace: 'overtaken' })
    const [a, b] = [createCache({ stores: [keyv] }), createCache({ stores: [new Keyv5({ store: store(1), namespace: 'overtaken' })] })]
    for (const remove of [() => a.del('k'), () => b.del('k'), async () => {}]) {
      for (const setter of [a, keyv]) {
        const [begun, made] = [Promise.withResolvers<void>(), Promise.withResolvers<string>()]
        const wrapped = a.wrap('k', () => {
          begun.resolve()
          return made.promise
        })
        await begun.promise
        await remove()
        await setter.set('k', 'new')
        const meanwhile = await b.get('k')
        made.resolve('old')
        expect([meanwhile, await wrapped, await b.get('k')]).to.deep.equal(['new', 'old', 'new'])
        await a.del('k')
      }
    }
  })

  it('keeps nobody waiting for what another process has only looked up', async () => {
    for (const Version of [Keyv5 as unknown as typeof Keyv, Keyv]) {
      const [a, b] = [0, 1].map(member => new Version({ store: store(member), namespace: 'lookups' })) as [Keyv, Keyv]
      const begun = systemClock.now()
      for (let key = 0; key < 20; key++) {
        for (const keyv of [a, b]) {
          expect(await keyv.get(`none ${key}`)).to.equal(undefined)
          expect(await keyv.has(`nothing ${key}`)).to.equal(false)
        }
      }
      expect(systemClock.now() - begun).to.be.below(3_000)
    }
  })

  it('says whether a value was there, and removes it, without reading it', async () => {
    const [a, b] = [0, 1].map(store) as [KeyvGroupcache, KeyvGroupcache]
    const keys = Array.from({ length: 20 }, (_, i) => `large ${i}`)
    for (const key of keys) await a.set(key, 'x'.repeat(10_000))
    const before = b.group.stats().peerGets
    for (const key of keys) expect([await b.has(key), await b.delete(key)]).to.deep.equal([true, true])
    expect(b.group.stats().peerGets).to.equal(before)
    expect(await a.get('large 0')).to.equal(undefined)
  })

  it('keeps the namespaces of Keyv 5 apart that share a store, but for clear(), which warns', async () => {
    const shared = store(0)
    const [one, other] = ['one', 'other'].map(namespace => new Keyv5({ store: shared, namespace })) as [Keyv5, Keyv5]
    await Promise.all([one.set('k', 1), other.set('k', 2)])
    expect([await one.get('k'), await other.get('k')]).to.deep.equal([1, 2])
    expect(await new Keyv5({ store: store(1), namespace: 'one' }).get('k')).to.equal(1)
    const warned = once(process, 'warning') as Promise<[Error]>
    await other.clear()
    expect([await one.get('k'), await other.get('k')]).to.deep.equal([undefined, undefined])
    expect((await warned)[0].message).to.include('the namespaces "one", "other" are all cleared')
  })

  it('gives Keyvs 6 that share a store the last namespace, and warns', async () => {
    const warned = once(process, 'warning') as Promise<[Error]>
    const own = store(0)
    const keyv = new Keyv({ store: own, namespace: 'one' })
    keyv.namespace = 'changed'
    const other = new Keyv({ store: own, namespace: 'other' })
    await keyv.set('k', 1)
    expect(await other.get('k')).to.equal(1)
    expect(await new Keyv({ store: store(1), namespace: 'other' }).get('k')).to.equal(1)
    expect((await warned)[0].message).to.match(/several Keyvs share a store, and so all use the namespace "other"/)
  })

  for (const [version, Version] of [['5', Keyv5 as unknown as typeof Keyv], ['6', Keyv]] as Array<[string, typeof Keyv]>) {
    describe(`wrap() with Keyv ${version}`, () => {
      const pair = (namespace: string): [Keyv, Keyv] => [new Version({ store: store(0), namespace: `${namespace} ${version}` }), new Version({ store: store(1), namespace: `${namespace} ${version}` })]

      it('runs a function once for the cluster, which the others wait for, and once more when it is stale', async () => {
        const keyvs = pair('wrapped')
        const count = counted(100)
        const get = async (refreshThreshold?: number): Promise<number[]> => await Promise.all([...keyvs, ...keyvs].map(async keyv => await wrap(keyv, 'k', count.make, { ttl: 60_000, refreshThreshold })))
        expect(await get()).to.deep.equal([1, 1, 1, 1])
        expect(await keyvs[0].get('k')).to.equal(1)
        await until(async () => (await get(59_500)).every(value => value > 1))
        expect(count.most).to.equal(1)
      })

      it('runs a function once for the cluster where the value never expires', async () => {
        const keyvs = pair('lasting')
        const count = counted(100)
        expect(await Promise.all(keyvs.map(async keyv => await wrap(keyv, 'k', count.make)))).to.deep.equal([1, 1])
      })

      it('does not keep what it began to make before the key was removed or set', async () => {
        const [a, b] = pair('outdated')
        const during = async (change: () => Promise<unknown>, options?: WrapOptions): Promise<unknown> => {
          const { promise, resolve } = Promise.withResolvers<void>()
          await wrap(a, 'k', async () => {
            await change()
            resolve()
            return 'old'
          }, options)
          await promise
          return await b.get('k')
        }
        for (const change of [() => b.delete('k'), () => a.delete('k'), () => b.clear()]) expect(await during(change)).to.equal(undefined)
        for (const keyv of [a, b]) {
          expect(await during(() => keyv.set('k', 'set'))).to.equal('set')
          await keyv.delete('k')
        }
        // of this one only little time is left, so that it is made anew
        await a.set('k', 'first', 60_000)
        expect(await during(() => b.delete('k'), { refreshThreshold: 70_000 })).to.equal(undefined)
        expect(await wrap(b, 'k', () => 'new')).to.equal('new')
        expect(await a.get('k')).to.equal('new')
      })

      it('keeps the process alive when a function fails in the background, and nobody listens for errors', async () => {
        const [a] = pair('unheard')
        await a.set('k', 'old', 60_000)
        let tries = 0
        const fail = (): string => { tries++; throw new Error('the database is down') }
        // the next try begins when the first one has been told of
        await until(async () => await wrap(a, 'k', fail, { refreshThreshold: 70_000 }) === 'old' && tries > 1)
      })

      it('runs the function of a later caller when one has hung for ten minutes', async () => {
        const own = new KeyvGroupcache(cluster.nodes[0] as TestCluster['nodes'][number], { group: `hanging ${version}` })
        const keyv = new Version({ store: own })
        await new Promise<void>(resolve => { void wrap(keyv, 'k', () => new Promise(() => { resolve() })) })
        // ends the claim, as its time would
        await own.group.clear()
        const later = performance.now() + 600_000
        const restore = patch({ prototype: performance }, 'now', () => () => later)
        expect(await wrap(keyv, 'k', () => 'made').finally(restore)).to.equal('made')
      })

      it('has the next one run its own when a function fails', async () => {
        const [a, b] = pair('failing')
        const begun = Promise.withResolvers<void>()
        const failing = rejection(wrap(a, 'k', async () => {
          begun.resolve()
          await new Promise(resolve => setTimeout(resolve, 50))
          throw new Error('the database is down')
        }))
        await begun.promise
        const other = wrap(b, 'k', () => 'made')
        expect((await failing).message).to.equal('the database is down')
        expect(await other).to.equal('made')
        expect(await a.get('k')).to.equal('made')
      })
    })
  }

  it('has wrap() refuse a Keyv with another store', async () => {
    expect((await rejection(wrap(new Keyv(), 'k', () => 1))).name).to.equal('InvalidParametersError')
  })

  it('reports errors to Keyv 5 and 6, once', async () => {
    const stopped = await createTestCluster(1)
    const keyvs = [Keyv5 as unknown as typeof Keyv, Keyv].map(Version => new Version({ store: new KeyvGroupcache(stopped.nodes[0] as TestCluster['nodes'][number]) }))
    await stopped.stop()
    for (const keyv of keyvs) {
      const errors: Error[] = []
      keyv.on('error', (err: Error) => { errors.push(err) })
      expect(await keyv.get('k')).to.equal(undefined)
      expect(errors.map(({ name }) => name)).to.deep.equal(['NotStartedError'])
      expect(await wrap(keyv, 'k', () => 'made all the same')).to.equal('made all the same')
    }
  })
})
