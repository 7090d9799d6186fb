// One cache behind Keyv 5 and 6 and cache-manager, with an instance at each of two members.

import { createCache, type Cache } from 'cache-manager'
import { expect } from 'chai'
import { Keyv } from 'keyv'
import { createHook } from 'node:async_hooks'
import { mock } from 'node:test'
import { KeyvGroupcache, wrap, type WrapOptions } from '../../src/integrations/keyv/index.js'
import { setRealTimeout } from '../../src/util/clock.js'
import { usePackages } from '../support/installed.js'
import { rejection } from '../support/thrown.js'
import { sharedCluster, useVirtualTime, type VirtualCluster } from '../support/virtual-cluster.js'
import { duration, sleep } from '../support/virtual-time.js'
import { warningsOf } from '../support/warnings.js'

/** Ways to run a task so that Node.js resumes its promises from its own functions, which are then in the stack. */
const TURNS: Readonly<Record<string, (task: () => void) => void>> = {
  'in a tick, as for an HTTP request': task => { process.nextTick(task) },
  'between two timers': task => {
    for (const each of [task, () => {}]) setRealTimeout(() => { process.nextTick(each) }, 1)
  },
  'between two immediates, while async hooks are on': task => {
    const hook = createHook({ before () {} }).enable()
    for (const each of [task, () => { hook.disable() }]) setImmediate(() => { process.nextTick(each) })
  }
}

let cluster: VirtualCluster<string>
let tests = 0
let runs: number

function useTwoMembers (): void {
  useVirtualTime()
  beforeEach(async () => {
    cluster = await sharedCluster<string>('a', 'b')
    tests++
    runs = 0
  })
}

const store = (member: string): KeyvGroupcache => new KeyvGroupcache(cluster.member(member), { group: `g${tests}` })
const atBoth = <T>(create: (store: KeyvGroupcache) => T): [T, T] => [create(store('a')), create(store('b'))]
const make = (): Promise<number> => sleep(1_500).then(() => ++runs)
const fail = (): Promise<never> => sleep(50).then(() => { throw new Error(`failure ${++runs}`) })

for (const version of [5, 6]) {
  describe(`${version === 6 ? '[long] ' : ''}groupcache/keyv`, () => {
    // Keyv 6 asks for Node.js 22, so as a development dependency it would make `npm ci` warn.
    const installed = version === 6 ? usePackages('keyv@6') : undefined
    let Version: typeof Keyv
    before(() => { Version = installed?.require<{ Keyv: typeof Keyv }>('keyv').Keyv ?? Keyv })

    describe(`with Keyv ${version}`, () => {
      useTwoMembers()
      let a: Keyv, b: Keyv
      beforeEach(() => { [a, b] = atBoth(store => new Version({ store, namespace: 'one' })) })

      it('has at one member what was set at another, until it is deleted or expires', async () => {
        expect(await a.setMany([{ key: 'k', value: 1 }, { key: 'brief', value: 2, ttl: 1_000 }]))
          .to.deep.equal([true, true])
        expect(await b.getMany(['k', 'brief', 'none'])).to.deep.equal([1, 2, undefined])
        await sleep(1_001)
        expect(await b.deleteMany(['k', 'brief'])).to.deep.equal(version === 5 || [true, false])
        expect([await a.get('k'), await a.delete('k')]).to.deep.equal([undefined, false])
      })

      it('iterates and clears one namespace, and no other', async () => {
        const other = new Version({ store: store('a'), namespace: 'other' })
        await Promise.all([a.set('1', 'a'), a.set('2', 'b'), other.set('1', 'kept')])
        const found = []
        for await (const entry of b.iterator!('one')) found.push(String(entry))
        expect(found).to.have.members(['1,a', '2,b'])
        await b.clear()
        expect([await a.get('1'), await other.get('1')]).to.deep.equal([undefined, 'kept'])
      })

      it('keeps nobody waiting for a key that another member has only looked up', async () => {
        for (const keyv of [a, b]) expect(await duration(Promise.all([keyv.get('k'), keyv.has('k')]))).to.equal(0)
      })

      it('wrap() runs a function once for the cluster, and once more when its value is stale', async () => {
        const all = (options: WrapOptions): Promise<number[]> =>
          Promise.all([a, b, a].map(keyv => wrap(keyv, `k${options.ttl}`, make, options)))
        for (const run of [1, 1, 2]) {
          expect(await all({ ttl: 60_000, refreshThreshold: 59_000 })).to.deep.equal([run, run, run])
          await sleep(2_000)
        }
        expect(await all({})).to.deep.equal([3, 3, 3])
      })

      it('wrap() does not keep a value that it began to make before the key was removed or set', async () => {
        async function after (change: () => Promise<unknown>): Promise<unknown> {
          await wrap(a, 'k', () => change().then(() => 'old'), { refreshThreshold: 70_000 })
          await sleep()
          return b.get('k')
        }
        for (const keyv of [a, b]) {
          expect(await after(() => keyv.delete('k'))).to.equal(undefined)
          expect(await after(() => keyv.set('k', 'set', 60_000))).to.equal('set')
          // this one is a refresh
          expect(await after(() => keyv.clear())).to.equal(undefined)
        }
      })

      it('wrap() keeps the value when a refresh fails, even if nobody listens for errors', async () => {
        await a.set('k', 'old', 60_000)
        for (const run of [1, 2]) {
          const [value] = await Promise.all([wrap(a, 'k', fail, { refreshThreshold: 70_000 }), sleep(100)])
          expect([value, runs]).to.deep.equal(['old', run])
        }
      })

      it("wrap() runs the next caller's function when one fails, or has hung for ten minutes", async () => {
        const next = sleep().then(() => wrap(b, 'k', make))
        expect([(await rejection(wrap(a, 'k', fail))).message, await next]).to.deep.equal(['failure 1', 2])
        void wrap(a, 'hung', () => new Promise(() => {}))
        await sleep()
        // ends the claim, as its timeout would
        await store('a').group.clear()
        const later = performance.now() + 600_000
        mock.method(performance, 'now', () => later)
        expect(await wrap(a, 'hung', () => 'made').finally(() => { mock.reset() })).to.equal('made')
      })

      it('reports an error of the cache once, and wrap() then makes the value all the same', async () => {
        const errors: string[] = []
        a.on('error', ({ name }: Error) => { errors.push(name) })
        await store('a').group.close()
        expect([await a.get('k'), ...errors]).to.deep.equal([undefined, 'NotStartedError'])
        expect(await wrap(a, 'k', make)).to.equal(1)
      })

      it('warns when two namespaces share a store, and clears both', async () => {
        const shared = store('a')
        const [warning] = await warningsOf('GROUPCACHE_SHARED_STORE', async () => {
          const [one, other] = ['one', 'other'].map(namespace => new Version({ store: shared, namespace }))
          await one!.set('k', 1)
          // Keyv 6 does not put its namespace into the key
          expect([await b.get('k'), await other!.get('k')])
            .to.deep.equal(version === 5 ? [1, undefined] : [undefined, 1])
          await other!.clear()
          expect(await one!.get('k')).to.equal(undefined)
        })
        expect(warning).to.include(version === 5 ? '"one", "other" are all cleared' : 'all use the namespace "other"')
      })
    })
  })
}

describe('groupcache/keyv', () => {
  useTwoMembers()

  it('has() and delete() do not fetch the value', async () => {
    for (const each of atBoth(store => store)) {
      await each.set('k', 1)
      expect([await each.has('k'), await each.delete('k'), each.group.stats().peerGets]).to.deep.equal([true, true, 0])
    }
  })

  it('wrap() refuses a Keyv with another store', async () => {
    expect((await rejection(wrap(new Keyv(), 'k', make))).name).to.equal('InvalidParametersError')
  })

  describe('with cache-manager', () => {
    let a: Cache, b: Cache
    beforeEach(() => { [a, b] = atBoth(store => createCache({ stores: [new Keyv({ store })] })) })

    it('wrap() runs a function once for the cluster, and once more when its value is stale', async () => {
      for (const run of [1, 1, 2]) {
        expect(await Promise.all([a, b].map(cache => cache.wrap('k', make, 60_000, 59_000)))).to.deep.equal([run, run])
        await sleep(2_000)
      }
      expect([runs, await b.ttl('k')]).to.deep.equal([2, Date.now() + 57_500])
    })

    for (const [when, schedule] of Object.entries(TURNS)) {
      it(`wrap() behind a store in memory runs once and respects removals, when it is called ${when}`, async () => {
        const caches = atBoth(store => createCache({ stores: [new Keyv(), new Keyv({ store })] }))
        const values = await new Promise(resolve => {
          schedule(() => {
            const removed = caches[0].wrap('removed', () => b.del('removed'))
            resolve(Promise.all([removed, ...caches.map(cache => cache.wrap('k', make))]))
          })
        })
        expect([values, await b.get('removed')]).to.deep.equal([[true, 1, 1], undefined])
      })
    }

    it('wrap() leaves a stack trace formatter in place that a tracing agent keeps behind an accessor', async () => {
      const original = Object.getOwnPropertyDescriptor(Error, 'prepareStackTrace')!
      let formatter: unknown = () => 'formatted'
      Object.defineProperty(Error, 'prepareStackTrace', { get: () => formatter, set: value => { formatter = value } })
      try {
        expect(await Promise.all([a.wrap('k', make), b.wrap('k', make)])).to.deep.equal([1, 1])
        expect(new Error('any').stack).to.equal('formatted')
      } finally {
        Object.defineProperty(Error, 'prepareStackTrace', original)
      }
    })

    it('wrap() lets another member try at once when a function has failed and is called again', async () => {
      await rejection(a.wrap('k', fail))
      const [waited] = await Promise.all([duration(b.wrap('k', () => 1)), rejection(a.wrap('k', fail))])
      expect(waited).to.equal(0)
    })

    it('wrap() does not keep a value that it began to make before a removal, even with nonBlocking', async () => {
      for (const cache of [a, createCache({ stores: a.stores, nonBlocking: true })]) {
        for (const remove of [() => b.del('k'), () => a.del('k'), () => b.clear()]) {
          await cache.wrap('k', remove)
          await sleep()
          expect(await b.get('k')).to.equal(undefined)
        }
      }
    })

    it('keeps a value that is set while wrap() makes one, also after a removal', async () => {
      for (const remove of [() => a.del('k'), () => b.del('k'), sleep]) {
        for (const setter of [a, a.stores[0]!]) {
          const wrapped = a.wrap('k', () => sleep(50).then(() => 'old'))
          await sleep()
          await remove()
          await setter.set('k', 'new')
          expect([await b.get('k'), await wrapped, await b.get('k')]).to.deep.equal(['new', 'old', 'new'])
          await a.del('k')
        }
      }
    })
  })
})
