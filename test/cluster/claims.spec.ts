// Values that callers make themselves, and old values while new ones are made.

import { expect } from 'chai'
import { LoadError, json } from '../../src/index.js'
import { createTestCluster } from '../../src/integrations/testing/index.js'
import { RPC } from '../../src/base/tracing.js'
import { settled } from '../support/fake-clock.js'
import { startNode, stopNodes } from '../support/nodes.js'
import { rejection } from '../support/thrown.js'
import { until } from '../support/until.js'
import type { Claim, Group } from '../../src/index.js'
import type { TestCluster } from '../../src/integrations/testing/index.js'
import type { RpcTrace } from '../../src/base/tracing.js'

describe('values that callers make', () => {
  let cluster: TestCluster
  let names = 0
  type Groups = [Group<string>, Group<string>, Group<string>]

  before(async () => { cluster = await createTestCluster(3) })
  after(() => cluster.stop())
  afterEach(stopNodes)

  const create = (options = {}): Groups => cluster.group<string>(`made ${++names}`, options).slice(0, 3) as Groups
  /** At a member without others, where no claim waits for the network. */
  const alone = async (options = {}): Promise<Group<string>> => (await startNode()).group<string>('alone', options) as Group<string>
  const claimed = async (claim: Promise<{ value: string } | Claim<string>>): Promise<Claim<string>> => {
    const got = await claim
    if ('value' in got) throw new Error(`expected a claim, got ${got.value}`)
    return got
  }

  describe('by getOrSet', () => {
    it('are made once for the cluster, by one of those who ask, wherever they are', async () => {
      for (const owner of [0, 1]) {
        const groups = create()
        const key = cluster.keyOwnedBy(owner)
        let made = 0
        const make = async (): Promise<string> => { await new Promise(resolve => { setImmediate(resolve) }); return `made ${++made}` }
        const got = await Promise.all([...groups, ...groups].map(group => group.getOrSet(key, make)))
        expect([got, made]).to.deep.equal([Array(6).fill('made 1'), 1])
        expect(await groups[2].get(key), 'for those who get it').to.equal('made 1')
        expect(await groups[1].getOrSet(key, make)).to.equal('made 1')
        await groups[0].remove(key)
        expect(await groups[1].getOrSet(key, make)).to.equal('made 2')
      }
    })

    it('are made by the next one that waits when the first one fails', async () => {
      const [first, second] = create()
      const key = cluster.keyOwnedBy(2)
      const begun = Promise.withResolvers<void>()
      const fail = Promise.withResolvers<string>()
      const failed = rejection(first.getOrSet(key, () => { begun.resolve(); return fail.promise }))
      await begun.promise
      const got = second.getOrSet(key, () => 'by the second')
      fail.reject(new Error('no luck'))
      expect(await failed).to.be.instanceOf(LoadError).with.property('message').that.includes('no luck')
      expect(await got).to.equal('by the second')
    })

    it('are made by none of those who do not wait any more', async () => {
      const [first, second, third] = create()
      const key = cluster.keyOwnedBy(1)
      const claim = await claimed(third.claim(key))
      const made: string[] = []
      const left = await Promise.all([first, second].map(async group => await rejection(group.getOrSet(key, () => { made.push('by who left'); return '' }, { timeout: 20 }))))
      expect(left.map(({ name }) => name)).to.deep.equal(['TimeoutError', 'TimeoutError'])
      claim.release()
      expect(await first.getOrSet(key, () => 'made')).to.equal('made')
      expect(made).to.deep.equal([])
    })

    it('are made once for all who ask in a process, though they are not kept', async () => {
      const [group] = create()
      let made = 0
      const make = async ({ setTtl }: { setTtl: (ms: number) => void }): Promise<string> => { setTtl(0); await new Promise(resolve => { setImmediate(resolve) }); return `made ${++made}` }
      const key = cluster.keyOwnedBy(1)
      expect(await Promise.all(Array.from({ length: 10 }, () => group.getOrSet(key, make)))).to.deep.equal(Array(10).fill('made 1'))
      expect(await group.getOrSet(key, make)).to.equal('made 2')
    })

    it('are not kept where they are for the moment only, though old ones may be answered', async () => {
      const [group, other] = create({ staleWhileRevalidate: 60_000 })
      const key = cluster.keyOwnedBy(1)
      expect(await group.getOrSet(key, ({ setTtl }) => { setTtl(0); return 'half a page' })).to.equal('half a page')
      expect(await other.getOrSet(key, () => 'a page')).to.equal('a page')
      await group.remove(key)
      const begun = Promise.withResolvers<void>()
      const made = Promise.withResolvers<string>()
      const got = group.getOrSet(key, ({ setTtl }) => { setTtl(0); begun.resolve(); return made.promise })
      await begun.promise
      await other.set(key, 'set meanwhile')
      made.resolve('no page')
      expect([await got, await other.get(key)]).to.deep.equal(['no page', 'set meanwhile'])
    })

    it('are not tried again while a failure is remembered, until the key is removed', async () => {
      const [group] = create({ errorTtl: 60_000 })
      const key = cluster.keyOwnedBy(1)
      let tries = 0
      const fail = (): string => { tries++; throw new Error('the bank is closed') }
      const failed = await Promise.all(Array.from({ length: 10 }, () => rejection(group.getOrSet(key, fail))))
      expect([tries, new Set(failed.map(({ message }) => message)).size]).to.deep.equal([1, 1])
      await group.remove(key)
      expect(await group.getOrSet(key, () => 'made')).to.equal('made')
    })

    it('are made by the next caller of the same process when the closure of the first one fails', async () => {
      const [group] = create()
      const key = cluster.keyOwnedBy(1)
      const got = await Promise.allSettled([group.getOrSet(key, () => { throw new Error('no luck') }), group.getOrSet(key, () => 'by the second')])
      expect(got.map(each => each.status === 'fulfilled' ? each.value : each.status)).to.deep.equal(['rejected', 'by the second'])
    })

    it('let the event loop turn after the first of many closures that fail at once', async () => {
      const [group, key] = [await alone(), 'k']
      let tries = 0
      const soon = Promise.withResolvers<number>()
      const fail = (): string => {
        if (++tries === 1) setImmediate(() => { soon.resolve(tries) })
        throw Object.assign(new Error('not found'), { status: 404 })
      }
      await Promise.all(Array.from({ length: 10 }, () => rejection(group.getOrSet(key, fail))))
      expect([await soon.promise, tries]).to.deep.equal([1, 10])
    })

    it('are made by the next caller when a closure fails that had waited for its turn since before a removal', async () => {
      const [group, key] = [await alone({ maxConcurrentLoads: 1 }), 'k']
      const [begun, held] = [Promise.withResolvers<void>(), Promise.withResolvers<string>()]
      const other = group.getOrSet(`not ${key}`, () => { begun.resolve(); return held.promise })
      await begun.promise
      const before = rejection(group.getOrSet(key, () => { throw new Error('no luck') }))
      await settled()
      await group.remove(key)
      const after = Promise.allSettled([1, 2].map(() => group.getOrSet(key, () => 'made')))
      await settled()
      held.resolve('')
      await Promise.all([other, before])
      expect((await after)[1]).to.deep.equal({ status: 'fulfilled', value: 'made' })
    })

    it('are for their caller alone where the owner has one that this member cannot read, as in a deploy that changes the codec', async () => {
      const name = `made ${++names}`
      const [group, owner] = [cluster.nodes[0]?.group<string>(name, { codec: json() }), cluster.nodes[1]?.group<string>(name)] as [Group<string>, Group<string>]
      const key = cluster.keyOwnedBy(1)
      await owner.set(key, 'of the version before')
      expect(await group.getOrSet(key, () => 'new')).to.equal('new')
      expect(await (await claimed(group.claim(key))).set('new')).to.equal(false)
      expect(await owner.get(key)).to.equal('of the version before')
    })

    it('may be looked for by who makes them, but not waited for', async () => {
      const [group] = create()
      const key = cluster.keyOwnedBy(1)
      expect(await group.getOrSet(key, async () => `was ${await group.get(key)}`)).to.equal('was undefined')
      await group.remove(key)
      for (const wait of [() => group.getOrSet(key, () => ''), () => group.claim(key)]) {
        expect(await rejection(group.getOrSet(key, async () => { await wait(); return '' }))).to.have.property('message').that.includes('in a cycle')
      }
    })

    it('are waited for no more once the group is closed', async () => {
      const [first, second] = create()
      const key = cluster.keyOwnedBy(1)
      const claim = await claimed(second.claim(key))
      const waiting = [first.getOrSet(key, () => ''), first.getOrSet(key, () => ''), first.claim(key)].map(rejection)
      await new Promise(resolve => { setImmediate(resolve) })
      await first.close()
      claim.release()
      expect((await Promise.all(waiting)).map(({ name }) => name)).to.deep.equal(Array(3).fill('NotStartedError'))
      expect(await second.getOrSet(key, () => 'made')).to.equal('made')
    })

    it('are not kept when a removal crosses them', async () => {
      const [first, second] = create()
      const key = cluster.keyOwnedBy(1)
      const begun = Promise.withResolvers<void>()
      const old = Promise.withResolvers<string>()
      const got = first.getOrSet(key, () => { begun.resolve(); return old.promise })
      await begun.promise
      await second.remove(key)
      old.resolve('old')
      expect(await got).to.equal('old')
      expect(await second.get(key)).to.equal(undefined)
    })

    it('live as long as is said, and go with their tags', async () => {
      const [group, other] = create()
      const key = cluster.keyOwnedBy(1)
      await group.getOrSet(key, () => 'tagged', { tags: ['t'], ttl: 60_000 })
      expect(await other.get(key)).to.equal('tagged')
      await other.removeByTag('t')
      expect(await group.get(key)).to.equal(undefined)
    })
  })

  describe('by claim', () => {
    it('are made by the first that asks; the others wait for what it sets', async () => {
      const [first, second, third] = create()
      const key = cluster.keyOwnedBy(1)
      const claim = await claimed(first.claim(key))
      const others = [second, third].map(group => group.claim(key))
      expect(await third.get(key), 'a get does not wait').to.equal(undefined)
      expect(await claim.set('made')).to.equal(true)
      expect(await Promise.all(others)).to.deep.equal([{ value: 'made' }, { value: 'made' }])
      expect(await claim.set('again')).to.equal(false)
    })

    it('are not kept when a removal crosses them', async () => {
      const [first, second] = create()
      const key = cluster.keyOwnedBy(0)
      const claim = await claimed(second.claim(key))
      await first.remove(key)
      expect(await claim.set('old')).to.equal(false)
      expect(await first.get(key)).to.equal(undefined)
    })

    it('are what another member sets meanwhile', async () => {
      const [first, second, third] = create()
      for (const owner of [0, 2]) {
        const key = cluster.keyOwnedBy(owner)
        const claim = await claimed(first.claim(key))
        const waiting = [third.claim(key), third.getOrSet(key, () => 'made')]
        await second.set(key, 'set')
        expect(await Promise.all(waiting)).to.deep.equal([{ value: 'set' }, 'set'])
        expect(await claim.set('too late')).to.equal(false)
        expect(await first.get(key)).to.equal('set')
      }
    })

    it('are the next one\'s to make when the process of the first one has died', async () => {
      const another = (await cluster.add()).group<string>('of two')
      const group = cluster.nodes[0]?.group<string>('of two') as Group<string>
      await cluster.settled()
      const key = cluster.keyOwnedBy(0)
      await claimed(another.claim(key))
      const next = claimed(group.claim(key))
      await cluster.kill(3)
      expect(await next).to.have.property('set')
    })

    it('are made by one caller at a time, also when the owner of their key has died', async () => {
      await cluster.add()
      const owner = cluster.nodes.length - 1
      const [first, second, third] = create()
      await cluster.settled()
      const key = cluster.keyOwnedBy(owner)
      await claimed(first.claim(key))
      const waiting = [second, third].map(group => group.claim(key))
      await cluster.kill(owner)
      const next = await claimed(Promise.race(waiting))
      await cluster.settled()
      expect(await next.set('made')).to.equal(true)
      expect(await Promise.all(waiting)).to.deep.include({ value: 'made' })
    })
  })

  describe('that have expired', () => {
    it('are answered while they are loaded anew, once for the cluster', async () => {
      let version = 1
      let loads = 0
      const hold = Promise.withResolvers<void>()
      const groups = create({
        staleWhileRevalidate: 60_000,
        load: async (_: string, { setTags, previous }: { setTags: (tags: string[]) => void, previous?: { value: string } }) => {
          setTags(['posts'])
          loads++
          if (version > 1) await hold.promise
          return `page ${version}${previous === undefined ? '' : ` after ${previous.value}`}`
        }
      })
      const key = cluster.keyOwnedBy(1)
      for (const group of groups) await group.get(key)
      version = 2
      await groups[0].expireByTag('posts')
      expect(await Promise.all(groups.map(group => group.get(key)))).to.deep.equal(Array(3).fill('page 1'))
      hold.resolve()
      await until(async () => (await groups[2].get(key)) === 'page 2 after page 1')
      expect(loads).to.equal(2)
      version = 3
      await groups[2].expire(key)
      expect(await groups[0].get(key)).to.equal('page 2 after page 1')
    })

    it('are gone in a group that never answers with what is old, but for who makes them anew', async () => {
      const [group, other] = create()
      for (const owner of [0, 1]) {
        const key = cluster.keyOwnedBy(owner)
        await group.set(key, 'old')
        await other.expire(key)
        expect(await group.get(key)).to.equal(undefined)
        expect(await group.getOrSet(key, ({ previous }) => `new, was ${previous?.value}`)).to.equal('new, was old')
      }
    })

    it('are made anew by a caller where there is no loader', async () => {
      const groups = create({ staleWhileRevalidate: 60_000 })
      const key = cluster.keyOwnedBy(1)
      await groups[0].setMany([[key, 'old']])
      await groups[0].expire(key)
      for (const group of groups) expect(await group.get(key)).to.equal('old')
      expect(await groups[2].getOrSet(key, ({ previous }) => `new, was ${previous?.value}`)).to.equal('old')
      await until(async () => await groups[0].get(key) === 'new, was old')
    })

    for (const by of ['key', 'tag']) {
      it(`are not shown to a caller whose turn comes when they were removed by their ${by}`, async () => {
        const groups = create({ staleWhileRevalidate: 60_000, maxConcurrentLoads: 1 })
        const [key, other] = [cluster.keyOwnedBy(1), cluster.keyOwnedBy(0)]
        await groups[0].set(key, 'old', { tags: ['t'] })
        await groups[0].expire(key)
        const busy = Promise.withResolvers<string>()
        let isBusy = false
        const before = groups[2].getOrSet(other, () => { isBusy = true; return busy.promise })
        await until(() => isBusy)
        const seen: unknown[] = []
        let isFetched = false
        const onAnswer = (trace: unknown): void => { isFetched ||= (trace as RpcTrace).ask === 'outdated' }
        const onAsk = (): void => {}
        RPC.start.subscribe(onAsk)
        RPC.asyncEnd.subscribe(onAnswer)
        try {
          expect(await groups[2].getOrSet(key, ({ previous }) => { seen.push(previous?.value); return 'made' })).to.equal('old')
          await until(() => isFetched, { what: 'the old value at the caller, which waits for its turn' })
        } finally {
          RPC.start.unsubscribe(onAsk)
          RPC.asyncEnd.unsubscribe(onAnswer)
        }
        await (by === 'key' ? groups[0].remove(key) : groups[0].removeByTag('t'))
        busy.resolve('done')
        await before
        await until(() => seen.length > 0)
        expect(seen).to.deep.equal([undefined])
      })
    }

    it('are not shown to a caller who had to wait while they were removed', async () => {
      const groups = create({ staleWhileRevalidate: 60_000 })
      const key = cluster.keyOwnedBy(1)
      await groups[0].set(key, 'old')
      await groups[0].expire(key)
      const claim = await claimed(groups[0].claim(key))
      const seen: unknown[] = []
      expect(await groups[2].getOrSet(key, ({ previous }) => { seen.push(previous?.value); return 'made' })).to.equal('old')
      await groups[0].remove(key)
      await until(async () => await groups[0].get(key) === 'made')
      expect(seen).to.deep.equal([undefined])
      expect(await claim.set('too late')).to.equal(false)
    })

    it('are answered within staleIfError where they cannot be made anew', async () => {
      for (const owner of [0, 1]) {
        const [group, other] = create({ ttl: 1_000, staleIfError: 60_000 })
        const key = cluster.keyOwnedBy(owner)
        const fail = (): never => { throw new Error('no luck') }
        await group.getOrSet(key, () => 'old')
        cluster.clock.advance(30_000)
        expect(await group.getOrSet(key, fail)).to.equal('old')
        cluster.clock.advance(60_000)
        expect(await rejection(group.getOrSet(key, fail))).to.be.instanceOf(LoadError)
        await group.getOrSet(key, () => 'old')
        cluster.clock.advance(30_000)
        await other.remove(key)
        expect(await rejection(group.getOrSet(key, fail))).to.be.instanceOf(LoadError)
      }
    })
  })
})
