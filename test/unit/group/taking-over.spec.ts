import { expect } from 'chai'
import { Bond, Lease } from '../../../src/cache/lease.js'
import { LEASE, TAKE_OVER_TIMEOUT } from '../../../src/constants.js'
import { Cancellation } from '../../../src/flight/abort-signal.js'
import { GroupNetwork, gate } from '../../support/group-network.js'
import { settled } from '../../support/fake-clock.js'
import { rejection } from '../../support/thrown.js'
import type { CacheGroup } from '../../../src/group/cache-group.js'
import type { GroupHandle } from '../../../src/group/group-handle.js'

/** The key goes from c to b to a; each remembers who had it before. */
async function chain (): Promise<{ net: GroupNetwork, groups: Array<GroupHandle<string>> }> {
  const net = new GroupNetwork('c', 'b', 'a')
  const groups = ['a', 'b', 'c'].map(name => net.node(name).group())
  await groups[2]?.get('k')
  for (const [ring, heir, former] of [[['b', 'c', 'a'], 'b', 'c'], [['a', 'b', 'c'], 'a', 'b']] as const) {
    net.setRing([...ring])
    net.node(heir).former = { id: former, since: net.clock.now() }
  }
  return { net, groups }
}

describe('a new owner', () => {
  it('is given what the owner before the last one still has, by way of the last one, who keeps none of it', async () => {
    const { net, groups: [a, b, c] } = await chain()
    expect(await a?.get('k')).to.equal('k from c')
    expect(net.requests.slice(-2)).to.deep.equal(['a→b moved k', 'b→c moved k'])
    expect([a?.stats().takenOver, a?.stats().loads, a?.stats().items, b?.stats().items, b?.stats().hotItems, c?.stats().items]).to.deep.equal([1, 0, 1, 0, 0, 1])
  })

  it('loads when those who had the key before ask each other in a circle', async () => {
    const { net, groups: [a] } = await chain()
    net.node('b').former = { id: 'a', since: net.clock.now() }
    expect(await a?.get('k')).to.equal('k from a')
    expect(net.requests.slice(-2)).to.deep.equal(['a→b moved k', 'b→a moved k'])
  })

  it('has its question passed on so many times, and no more', async () => {
    const names = ['f', 'e', 'd', 'c', 'b', 'a'] as const
    for (const [depth, isFound] of [[4, true], [5, false]] as const) {
      const net = new GroupNetwork('a', 'b', 'c', 'd', 'e', 'f')
      const groups = new Map(names.map(name => [name, net.node(name).group()]))
      const order = names.slice(names.length - 1 - depth)
      for (const [i, name] of order.entries()) {
        net.setRing([name, ...names.filter(other => other !== name)])
        if (i === 0) await groups.get(name)?.get('k')
        else net.node(name).former = { id: order[i - 1] as string, since: net.clock.now() }
      }
      expect(await groups.get('a')?.get('k')).to.equal(isFound ? `k from ${order[0]}` : 'k from a')
    }
  })

  it('takes what was set, or loaded after a removal, a moment before it heard of that', async () => {
    const net = new GroupNetwork('b', 'a')
    const [a, b] = [net.node('a').group(), net.node('b').group()]
    const since = net.clock.now()
    await b.set('k', 'set')
    await b.remove('l')
    await b.get('l')
    net.setRing(['a', 'b'])
    net.node('a').former = { id: 'b', since }
    expect([await a.get('k'), await a.get('l'), a.stats().loads]).to.deep.equal(['set', 'l from b', 0])
  })

  it('takes what is newer than a removal that it hears of only while it asks, also for a get that begins then', async () => {
    const net = new GroupNetwork('b', 'a')
    const [a, b] = [net.node('a').group(), net.node('b').group()]
    const hear = (name: string): Promise<void> => net.node(name).coherence.serveForget('c', 7, { kind: 'keys', group: 'g', keys: ['k'] })
    const since = net.clock.now()
    net.setRing(['b'], 'b')
    await hear('b')
    await b.get('k')
    net.setRing(['a', 'b'])
    net.node('a').former = { id: 'b', since }
    const slow = Promise.withResolvers<void>()
    net.beforeAnswer = (_from, _to, verb) => verb === 'moved' ? slow.promise : undefined
    const got = [a.get('k')]
    await net.clock.advance(10)
    await hear('a')
    got.push(a.get('k'))
    await settled()
    slow.resolve()
    expect([await Promise.all(got), a.stats().loads]).to.deep.equal([['k from b', 'k from b'], 0])
  })

  it('waits longer for what was set, in a group without a loader, than where it can load', async () => {
    const net = new GroupNetwork('b', 'a')
    const [a, b] = [net.node('a').group({ load: undefined }), net.node('b').group({ load: undefined })]
    await b.set('k', 'set')
    net.setRing(['a', 'b'])
    net.node('a').former = { id: 'b', since: net.clock.now() }
    const slow = Promise.withResolvers<void>()
    net.beforeAnswer = (_from, _to, verb) => verb === 'moved' ? slow.promise : undefined
    const got = a.get('k')
    await net.clock.advance(2 * TAKE_OVER_TIMEOUT)
    slow.resolve()
    expect(await got).to.equal('set')
  })

  it('takes nothing that is being removed while it becomes the owner, from a former owner that has not heard of that yet', async () => {
    const net = new GroupNetwork('b', 'a', 'c')
    let version = 1
    const [a, b, c] = ['a', 'b', 'c'].map(name => net.node(name).group({ load: () => `v${version}` }))
    await b?.get('k')
    version = 2
    const held = Promise.withResolvers<void>()
    net.beforeWork = (_from, to, verb) => verb === 'forget' && to === 'b' ? held.promise : undefined
    net.setRing(['c', 'b', 'a'], 'c')
    const removed = c?.remove('k')
    await net.clock.advance(10)
    net.setRing(['a', 'b', 'c'])
    net.node('a').former = { id: 'b', since: net.clock.now() }
    await net.clock.advance(10)
    expect(await a?.get('k')).to.equal('v2')
    held.resolve()
    await removed
    expect(await a?.get('k')).to.equal('v2')
  })

  describe('of keys that nobody has', () => {
    /** a owns all keys, c owned them before. How often c is asked for the keys of these gets, between which time passes. */
    async function asked (net: GroupNetwork, ...keys: string[]): Promise<number> {
      const before = net.requests.length
      for (const key of keys) {
        await net.node('a').handle.get(key)
        await net.clock.advance(1_000)
      }
      return net.requests.length - before
    }
    function start (): GroupNetwork {
      const net = new GroupNetwork('c', 'a', 'b')
      net.asksForMany = true
      for (const name of ['a', 'b', 'c']) net.node(name).group()
      return net
    }
    const change = (net: GroupNetwork): void => {
      net.setRing(['a', 'b', 'c'])
      net.node('a').former = { id: 'c', since: net.clock.now() }
    }

    it('asks no former owner that has said what it has, and takes over what that one named', async () => {
      const net = start()
      await net.node('c').handle.get('left')
      change(net)
      expect([await asked(net, 'k', 'l', 'm'), await asked(net, 'left', 'n'), net.node('a').handle.stats().takenOver]).to.deep.equal([0, 1, 1])
    })

    it('asks one again, and loads nothing, that said what it has and may not answer from memory for a moment', async () => {
      const net = start()
      const c = net.node('c')
      c.mayFreeze()
      await c.handle.get('left')
      change(net)
      const told = Promise.withResolvers<void>()
      net.beforeWork = (_from, _to, verb) => {
        if (verb === 'take-many') void c.coherence.standing.suspendFor(() => told.promise)
        if (verb === 'moved') told.resolve()
      }
      expect(await net.node('a').handle.get('left')).to.equal('left from c')
      c.coherence.standing.stop()
    })

    it('asks one that has another ring, or does not say what it has', async () => {
      for (const disturb of [(net: GroupNetwork) => { net.loseTouch('c') }, (net: GroupNetwork) => { net.setRing(['c', 'b', 'a'], 'c') }]) {
        const net = start()
        change(net)
        disturb(net)
        expect(await asked(net, 'k', 'l', 'm')).to.be.at.least(3)
      }
    })
  })

  it('takes the value, its tags and the rest of its ttl', async () => {
    const net = new GroupNetwork('b', 'a')
    const [a, b] = [net.node('a').group({ load: () => 'loaded' }), net.node('b').group({ load: (key, context) => { context.setTags(['t']); return key }, ttl: 1_000 })]
    await b.get('k')
    await net.clock.advance(600)
    net.setRing(['a', 'b'])
    net.node('a').former = { id: 'b', since: net.clock.now() }
    expect(await a.get('k')).to.equal('k')
    await net.clock.advance(399)
    expect(a.peek('k')).to.equal('k')
    await net.clock.advance(1)
    expect(a.peek('k')).to.equal(undefined)
  })
})

describe('a member that has lost a key', () => {
  it('answers with its value as with a copy while it is in touch with the new owner, and not any more when it is removed', async () => {
    const net = new GroupNetwork('b', 'a', 'c')
    const [a, b] = ['a', 'b', 'c'].map((name): GroupHandle<string> => net.node(name).group({ hot: false })) as [GroupHandle<string>, GroupHandle<string>]
    await b.getMany(['k', 'l'])
    net.setRing(['a', 'b', 'c'], 'a', 'b')
    net.setRing(['b', 'a', 'c'], 'c')
    await b.get('other')
    expect([b.peek('k'), await b.get('k'), await net.node('c').handle.get('k')]).to.deep.equal(['k from b', 'k from b', 'k from b'])
    expect(a.stats().items).to.equal(1)
    await a.remove('k')
    expect([b.peek('k'), b.peek('l'), await b.get('k')]).to.deep.equal([undefined, 'l from b', 'k from a'])
  })

  it('gets in touch with the new owner first where that does not have the group yet, and loads nothing', async () => {
    const net = new GroupNetwork('b', 'a', 'c')
    const [b, c] = ['b', 'c'].map((name): GroupHandle<string> => net.node(name).group()) as [GroupHandle<string>, GroupHandle<string>]
    await b.get('k')
    net.setRing(['a', 'b', 'c'])
    expect([await c.get('k'), await b.get('k')]).to.deep.equal(['k from b', 'k from b'])
    expect([b.stats().loads, c.stats().loads]).to.deep.equal([1, 0])
  })

  it('does not when it has no contact with that one', async () => {
    const net = new GroupNetwork('b', 'a')
    const [, b] = ['a', 'b'].map((name): GroupHandle<string> => net.node(name).group()) as [GroupHandle<string>, GroupHandle<string>]
    await b.get('k')
    net.setRing(['a', 'b'])
    expect(b.peek('k')).to.equal(undefined)
    await net.clock.advance(LEASE)
    await b.get('other')
    expect([b.peek('k'), await b.get('k')]).to.deep.equal([undefined, 'k from a'])
  })
})

describe('a member that is offered keys', () => {
  /** b has had keys that are a's now. */
  async function offered (...keys: string[]): Promise<{ net: GroupNetwork, a: GroupHandle<string>, adopt: (...keys: string[]) => Promise<boolean[] | undefined> }> {
    const net = new GroupNetwork('b', 'a')
    const [a, b] = [net.node('a').group(), net.node('b').group()]
    await b.getMany(keys)
    net.setRing(['a', 'b'])
    net.node('a').former = { id: 'b', since: net.clock.now() }
    return { net, a, adopt: async (...offered) => net.node('a').cacheGroup?.adopt(offered, 'b') }
  }

  it('comes for their values, and loads nothing', async () => {
    const { a, adopt } = await offered('k', 'l')
    expect(await adopt('k', 'l', 'unknown')).to.deep.equal([true, true, false])
    expect([a.peek('k'), a.peek('l'), a.peek('unknown')]).to.deep.equal(['k from b', 'l from b', undefined])
    expect(a.stats()).to.include({ loads: 0, takenOver: 2, gets: 0, items: 2 })
  })

  it('comes for many with one question, and keeps nothing that is removed while it is on its way', async () => {
    const { net, a, adopt } = await offered('k', 'l', 'm', 'n')
    net.asksForMany = true
    const before = net.requests.length
    expect(await adopt('k', 'l')).to.deep.equal([true, true])
    expect(net.requests.slice(before)).to.deep.equal(['a→b take-many '])
    const slow = Promise.withResolvers<void>()
    net.beforeAnswer = (_from, _to, verb) => verb === 'take-many' ? slow.promise : undefined
    const taken = adopt('m', 'n')
    await settled()
    await a.remove('m')
    slow.resolve()
    expect(await taken).to.deep.equal([false, true])
    expect([a.peek('k'), a.peek('l'), a.peek('m'), a.peek('n'), a.stats().loads]).to.deep.equal(['k from b', 'l from b', undefined, 'n from b', 0])
  })

  it('does not come for what it has', async () => {
    const { net, a, adopt } = await offered('k')
    await a.set('k', 'newer')
    const before = net.requests.length
    expect(await adopt('k')).to.deep.equal([true])
    expect([net.requests.length, a.peek('k')]).to.deep.equal([before, 'newer'])
  })

  it('takes nothing that is not its own', async () => {
    const { net, adopt } = await offered('k')
    net.setRing(['b', 'a'])
    expect(await adopt('k')).to.deep.equal([false])
  })

  it('does not keep what is removed while it is on its way', async () => {
    const { net, a, adopt } = await offered('k')
    const slow = Promise.withResolvers<void>()
    net.beforeAnswer = (_from, _to, verb) => verb === 'moved' ? slow.promise : undefined
    const taken = adopt('k')
    await settled()
    await a.remove('k')
    slow.resolve()
    expect(await taken).to.deep.equal([false])
    expect(a.peek('k')).to.equal(undefined)
  })

  it('loads after all when a caller comes meanwhile and there is nothing to take over', async () => {
    const net = new GroupNetwork('b', 'a')
    const { load, resolve, calls } = gate()
    const a = net.node('a').group({ load })
    await net.node('b').group().get('left')
    net.setRing(['a', 'b'])
    net.node('a').former = { id: 'b', since: net.clock.now() }
    const slow = Promise.withResolvers<void>()
    net.beforeAnswer = (_from, _to, verb) => verb === 'moved' ? slow.promise : undefined
    const taken = net.node('a').cacheGroup?.adopt(['k'], 'b')
    await settled()
    const got = a.get('k')
    slow.resolve()
    await settled()
    resolve('loaded')
    expect([await got, await taken, calls]).to.deep.equal(['loaded', [true], ['k']])
  })

  /** Both members that may have a's keys never answer. */
  function besideTheSilent (): { net: GroupNetwork, a: GroupHandle<string>, resolve: (value: string) => void, calls: string[] } {
    const net = new GroupNetwork('b', 'a', 'c')
    const { load, resolve, calls } = gate()
    const a = net.node('a').group({ load })
    for (const name of ['b', 'c']) net.node(name).group()
    net.setRing(['a', 'b', 'c'])
    net.node('a').former = { id: 'b', since: net.clock.now() }
    net.node('a').before = { id: 'c', since: net.clock.now() }
    net.beforeAnswer = (_from, _to, verb) => verb === 'moved' ? new Promise(() => {}) : undefined
    return { net, a, resolve, calls }
  }

  it('loads for a caller that came meanwhile, however long nobody who may have the value answers', async () => {
    const { net, a, resolve, calls } = besideTheSilent()
    const taken = net.node('a').cacheGroup?.adopt(['k'], 'b')
    await settled()
    const got = a.get('k')
    await net.clock.advance(1.6 * TAKE_OVER_TIMEOUT)
    expect(await taken).to.deep.equal([false])
    await net.clock.advance(TAKE_OVER_TIMEOUT)
    resolve('loaded')
    expect([await got, calls]).to.deep.equal(['loaded', ['k']])
  })

  it('loads for a caller whose flight was taken aside, though the key is offered once more', async () => {
    const { net, a, resolve, calls } = besideTheSilent()
    const server = net.node('a').cacheGroup
    const first = server?.adopt(['k'], 'b')
    await settled()
    const got = a.get('k')
    await net.clock.advance(1.6 * TAKE_OVER_TIMEOUT)
    server?.detachAll()
    const later = a.get('k')
    const second = server?.adopt(['k'], 'b')
    await net.clock.advance(TAKE_OVER_TIMEOUT)
    resolve('loaded')
    expect(await Promise.all([got, later, first, second])).to.deep.equal(['loaded', 'loaded', [false], [true]])
    expect(calls).to.deep.equal(['k', 'k'])
  })

  it('by several at once loads nothing either', async () => {
    const { net, a, adopt } = await offered('other')
    const slow = Promise.withResolvers<void>()
    net.beforeAnswer = (_from, _to, verb) => verb === 'moved' ? slow.promise : undefined
    const taken = [adopt('k'), adopt('k')]
    await settled()
    slow.resolve()
    expect(await Promise.all(taken)).to.deep.equal([[false], [false]])
    expect([a.stats().loads, net.requests.filter(request => request === 'a→b moved k').length]).to.deep.equal([0, 1])
    // the next offer is looked at anew
    expect(await adopt('other')).to.deep.equal([true])
  })

  it('does not wait for a load that is under way for as long as that takes, nor keep it going when its caller leaves', async () => {
    const net = new GroupNetwork('a', 'b')
    const { load, resolve, calls } = gate()
    const a = net.node('a').group({
      load: (key, context) => {
        context.signal.addEventListener('abort', () => { calls.push(`${key} aborted`) })
        return load(key)
      }
    })
    const [left, got] = [new AbortController(), a.get('l')]
    const leaving = rejection(a.get('k', { signal: left.signal }))
    await settled()
    const taken = net.node('a').cacheGroup?.adopt(['k', 'l'], 'b')
    await net.clock.advance(2 * TAKE_OVER_TIMEOUT)
    expect(await taken).to.deep.equal([false, false])
    left.abort()
    await leaving
    resolve('loaded')
    expect([await got, calls]).to.deep.equal(['loaded', ['l', 'k', 'k aborted']])
  })

  it('gives up on one that does not answer', async () => {
    const { net, adopt } = await offered('k')
    net.beforeAnswer = () => new Promise(() => {})
    const taken = adopt('k')
    await net.clock.advance(TAKE_OVER_TIMEOUT)
    expect(await taken).to.deep.equal([false])
  })
})

describe('a member that stands in for a silent owner, in a group with second copies,', () => {
  it('is given what a former owner still has: after a change of the ring, second copies are not in their places yet', async () => {
    const net = new GroupNetwork('c', 'a', 'b', 'd')
    net.asksForMany = true
    const [b, c, d] = ['b', 'c', 'd'].map(name => net.node(name).group({ copies: 2 }))
    await c?.get('k')
    net.setRing(['a', 'b', 'c', 'd'])
    net.loseTouch('a')
    net.node('b').former = { id: 'c', since: net.clock.now() }
    net.node('c').hearAll = async () => true
    expect([await d?.get('k'), b?.stats().loads]).to.deep.equal(['k from c', 0])
  })

  it('is given a second copy also where its holder comes to own the key while it asks the others what was removed', async () => {
    const net = new GroupNetwork('a', 'b')
    const node = net.node('b')
    node.group({ copies: 2 })
    const group = node.cacheGroup as CacheGroup<unknown>
    const bond = new Bond(new Lease('a', net.clock.now() + LEASE))
    group.keepSecond({ key: 'k', bytes: group.encoder.encode('k', 'copied'), ttl: 60_000, age: 0, tags: [] }, group.format, bond, false)
    await net.clock.advance(LEASE)
    const heard = Promise.withResolvers<boolean>()
    node.hearAll = () => heard.promise
    const answer = group.serve('k', 'second', new Cancellation())
    bond.isSafe = true
    net.setRing(['b'])
    heard.resolve(true)
    expect(await answer).to.include({ mayKeep: false })
  })

  for (const [then, ring] of [['it owns the key', ['b']], ['another dead member owns the key', ['c', 'b']]] as const) {
    it(`answers with its own second copy also where the owner is given up while it asks the others what was removed, and ${then}`, async () => {
      const net = new GroupNetwork('a', 'b', 'c')
      const node = net.node('b')
      const b = node.group({ copies: 2 })
      const group = node.cacheGroup as CacheGroup<unknown>
      const bond = new Bond(new Lease('a', net.clock.now() + LEASE))
      group.keepSecond({ key: 'k', bytes: group.encoder.encode('k', 'copied'), ttl: 60_000, age: 0, tags: [] }, group.format, bond, false)
      for (const name of ['a', 'c']) net.loseTouch(name)
      await net.clock.advance(LEASE)
      const [asked, heard] = [Promise.withResolvers<void>(), Promise.withResolvers<boolean>()]
      node.hearAll = () => {
        asked.resolve()
        return heard.promise
      }
      const value = b.get('k')
      await asked.promise
      bond.isSafe = true
      net.setRing([...ring], 'b')
      heard.resolve(true)
      expect([await value, b.stats().loads]).to.deep.equal(['copied', 0])
    })
  }
})
