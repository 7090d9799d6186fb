import { inspect } from 'node:util'
import { expect } from 'chai'
import { json } from '../../src/index.ts'
import { CountingOrigin } from '../support/counting-origin.ts'
import { rejection } from '../support/thrown.ts'
import { sharedCluster, startCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { sleep } from '../support/virtual-time.ts'
import type { Claim, Group } from '../../src/index.ts'
import type { TestGroupOptions } from '../support/virtual-cluster.ts'

const fail = (): never => { throw new Error('no luck') }

/** A closure that takes 100 ms. */
const slowly = (compute: () => string) => () => sleep(100).then(compute)

async function claim (group: Group<string>, key: string): Promise<Claim<string>> {
  const result = await group.claim(key)
  expect(result).to.have.property('set')
  return result as Claim<string>
}

for (const owner of ['a', 'b'] as const) {
  describe(`for a key of ${owner === 'a' ? 'the caller' : 'another member'},`, () => {
    useVirtualTime()

    async function start (options: TestGroupOptions = {}) {
      const cluster = await sharedCluster('a', 'b', 'c')
      return { cluster, key: cluster.key(owner), ...await cluster.group({ load: undefined, ...options }) }
    }

    it('getOrSet runs the closure of the next caller, at any member, when the first one fails', async () => {
      const { a, c, key } = await start()
      for (const next of [a, c]) {
        const failure = rejection(a.getOrSet(key, slowly(fail)))
        await sleep()
        expect(await next.getOrSet(key, () => 'second')).to.equal('second')
        expect(String(await failure)).to.match(/^LoadError.*no luck/)
        await a.remove(key)
      }
    })

    it('getOrSet never runs the closure of a caller that has timed out, or whose group was closed', async () => {
      const { a, b, c, key } = await start()
      const held = await claim(b, key)
      let calls = 0
      const compute = () => `v${++calls}`
      const closed = Promise.all([c.getOrSet(key, compute), c.claim(key)].map(rejection))
      expect((await rejection(a.getOrSet(key, compute, { timeout: 20 }))).name).to.equal('TimeoutError')
      await c.close()
      held.release()
      for (const { name } of await closed) expect(name).to.equal('NotStartedError')
      expect([await a.getOrSet(key, () => 'later'), calls]).to.deep.equal(['later', 0])
    })

    it('a claim that has waited for a result with a ttl of 0 gets the lock, and not that result', async () => {
      const { a, c, key } = await start()
      const making = c.getOrSet(key, async ({ setTtl }) => { setTtl(0); await sleep(100); return 'not kept' })
      await sleep(10)
      const held = await claim(a, key)
      await held.set('kept')
      expect([await making, await c.get(key)]).to.deep.equal(['not kept', 'kept'])
    })

    it('a result with a ttl of 0 is shared by local callers, is not kept, and displaces no set', async () => {
      const { a, c, key } = await start({ staleWhileRevalidate: 60_000 })
      let calls = 0
      const get = () => a.getOrSet(key, async ({ setTtl }) => { setTtl(0); await sleep(100); return `v${++calls}` })
      expect(await Promise.all([get(), get()])).to.deep.equal(['v1', 'v1'])
      const [value] = await Promise.all([get(), sleep().then(() => c.set(key, 'set'))])
      expect([value, await c.get(key)]).to.deep.equal(['v2', 'set'])
    })

    it('getOrSet runs no closure while a failure is remembered, until the key is removed', async () => {
      const { a, key } = await start({ errorTtl: 60_000 })
      await rejection(a.getOrSet(key, fail))
      expect((await rejection(a.getOrSet(key, () => 'v'))).message).to.include('no luck')
      await a.remove(key)
      expect(await a.getOrSet(key, () => 'v')).to.equal('v')
    })

    it('the event loop turns after the first of many closures that fail at once', async () => {
      const { a, key } = await start()
      const order: string[] = []
      await Promise.all([1, 2, 3].map(() => rejection(a.getOrSet(key, () => {
        if (order.push('closure') === 1) setImmediate(() => order.push('turn'))
        return fail()
      }))))
      expect(order.join()).to.equal('closure,turn,closure,closure')
    })

    it('a later caller computes the value if a closure that was queued before a removal fails', async () => {
      const { a, key } = await start({ maxConcurrentLoads: 1 })
      const busy = a.getOrSet('other', slowly(() => ''))
      const failure = sleep().then(() => rejection(a.getOrSet(key, fail)))
      await sleep(10)
      await a.remove(key)
      const [, last] = await Promise.allSettled([...[1, 2].map(() => a.getOrSet(key, () => 'v')), busy, failure])
      expect(last).to.include({ value: 'v' })
    })

    it('a promise that a closure inspects shows no keys', async () => {
      const { a, key } = await start({})
      expect(await a.getOrSet(key, () => inspect(Promise.resolve(), { depth: 10 }))).not.to.include(`'${key}'`)
    })

    it('a caller with another codec computes its own value, and leaves that of the owner alone', async () => {
      const cluster = await sharedCluster('a', 'b', 'c')
      const { a, c } = await cluster.group<string>(name => ({ load: undefined, ...name === 'c' && { codec: json() } }))
      const key = cluster.key(owner)
      await a.set(key, 'old')
      expect(await c.getOrSet(key, () => 'new')).to.equal('new')
      expect([await (await claim(c, key)).set('new'), await a.get(key)]).to.deep.equal([false, 'old'])
    })

    it('a closure may get its own key, but fails with a cycle error if it waits for it', async () => {
      const { a, key } = await start()
      for (const wait of [() => a.getOrSet(key, () => ''), () => a.claim(key).then(() => '')]) {
        expect((await rejection(a.getOrSet(key, wait))).message).to.include(`in a cycle: a key of "${a.name}" → `)
      }
      expect(await a.getOrSet(key, async () => `was ${await a.get(key)}`)).to.equal('was undefined')
    })

    it('the value of a closure or a claim is not kept if the key was removed meanwhile', async () => {
      const { a, c, key } = await start()
      const [value] = await Promise.all([a.getOrSet(key, slowly(() => 'old')), sleep().then(() => c.remove(key))])
      const held = await claim(a, key)
      await c.remove(key)
      expect([value, await held.set('old'), await c.get(key)]).to.deep.equal(['old', false, undefined])
    })

    for (const by of ['its holder', 'another member']) {
      it(`a claim makes other claims wait, but no get, until ${by} sets the value`, async () => {
        const { a, b, c, key } = await start()
        const held = await claim(a, key)
        const waiting = Promise.all([b.claim(key), c.getOrSet(key, fail)])
        expect(await c.get(key)).to.equal(undefined)
        if (by === 'its holder') expect(await held.set('v')).to.equal(true)
        else await b.set(key, 'v')
        expect([await waiting, await held.set('late')]).to.deep.equal([[{ value: 'v' }, 'v'], false])
      })
    }

    it('expireByTag leaves a stale value for all members while it is loaded again, once', async () => {
      const origin = new CountingOrigin()
      const { a, b, c, key } = await start({ staleWhileRevalidate: 60_000, load: origin.load })
      await c.get(key)
      origin.isSlow = true
      await a.expireByTag('t')
      for (const group of [a, b, c]) expect(await group.get(key)).to.equal('v1')
      await origin.finish(2)
      expect([await c.get(key), origin.loads.length]).to.deep.equal(['v2', 2])
    })

    it('an expired value reaches the next closure, and callers only with staleWhileRevalidate', async () => {
      for (const [staleWhileRevalidate, stale] of [[undefined, undefined], [60_000, 'old']] as const) {
        const { a, c, key } = await start({ staleWhileRevalidate })
        await a.set(key, 'old')
        await c.expire(key)
        expect(await a.get(key)).to.equal(stale)
        expect(await a.getOrSet(key, ({ previous }) => `was ${previous?.value}`)).to.equal('was old')
        expect(await c.get(key)).to.equal('was old')
      }
    })

    for (const [method, waitsFor] of [['remove', 'slot'], ['removeByTag', 'slot'], ['remove', 'claim']] as const) {
      it(`a closure that waits for a ${waitsFor} gets no previous value after ${method}`, async () => {
        const { a, c, key } = await start({ staleWhileRevalidate: 60_000, maxConcurrentLoads: 1 })
        await c.set(key, 'old', { tags: [key] })
        await c.expire(key)
        const busy = waitsFor === 'claim' ? claim(c, key) : a.getOrSet('other', slowly(() => ''))
        await sleep()
        const seen: unknown[] = []
        const renewing = a.getOrSet(key, ({ previous }) => `${seen.push(previous)}`)
        await sleep()
        await Promise.all([c[method](key), busy, renewing])
        expect(seen).to.deep.equal([undefined])
      })
    }

    it('a failed closure falls back on the stale value within staleIfError, unless it was removed', async () => {
      const { cluster, a, c, key } = await start({ ttl: 1_000, staleIfError: 60_000 })
      for (const end of [async () => { cluster.age(60_000) }, () => c.remove(key)]) {
        await a.getOrSet(key, () => 'old')
        cluster.age(30_000)
        expect(await a.getOrSet(key, fail)).to.equal('old')
        await end()
        expect((await rejection(a.getOrSet(key, fail))).name).to.equal('LoadError')
      }
    })
  })
}

describe('a claim', () => {
  useVirtualTime()

  it('passes to exactly one waiting caller when the owner of its key crashes', async () => {
    const cluster = await startCluster(['a', 'b', 'c'])
    const { a, b, c } = await cluster.group({ load: undefined })
    const key = cluster.key('c')
    await claim(c, key)
    const waiting = [a.claim(key), b.claim(key)]
    await cluster.kill('c')
    await sleep(1_000)
    expect(await (await Promise.race(waiting) as Claim<string>).set('v')).to.equal(true)
    expect(await Promise.all(waiting)).to.deep.include({ value: 'v' })
  })
})
