import { expect } from 'chai'
import { Bond, Lease } from '../../../src/store/lease.js'
import { LEASE, STAND_IN_TTL } from '../../../src/util/constants.js'
import { KEEP, content, cost, hex, ring, start, underLease } from './cache-fixture.js'
import type { FakeClock } from '../../support/fake-clock.js'

const others = (): string => 'other'
const mine = (): string => 'self'

describe('when the ring changes, a cache', () => {
  it('has what it lost and regains for its own again where it was told of removals meanwhile, and not after a moment without contact', () => {
    for (const isInTouch of [true, false]) {
      const { cache, clock, owned } = start()
      const lease = new Lease('other', clock.now() + LEASE)
      const touched = new Set<string>()
      cache.storeOwned('k', content(), KEEP)
      cache.reassign(ring(others, id => touched.has(id) ? lease : undefined))
      // a member that has just come is reached a moment later
      touched.add('other')
      cache.inTouch()
      clock.jump(LEASE / 2 + 1)
      if (!isInTouch) lease.end()
      cache.reassign(ring(mine))
      expect(owned('k') !== undefined).to.equal(isInTouch)
    }
  })

  it('serves what it loads anew although it held an older one for the new owner', () => {
    const { cache, owned, movedTo } = start()
    cache.storeOwned('k', content(1), KEEP)
    cache.reassign(ring(others))
    cache.storeOwned('k', content(2), KEEP)
    expect([owned('k')?.bytes.length, movedTo('k')]).to.deep.equal([2, undefined])
  })

  it('does not give away what was removed, or evicted and loaded anew, meanwhile', () => {
    const { cache, owned, movedTo } = start({ maxBytes: 2 * cost('k', 10) })
    cache.storeOwned('k', content(), KEEP)
    cache.reassign(ring(others))
    cache.remove('k')
    expect(movedTo('k')).to.equal(undefined)
    cache.storeOwned('k', content(), KEEP)
    cache.reassign(ring(others))
    // of keys that are new, one drives out the other, and not this one
    for (const key of ['1', '2', '3', '1', '2', '3']) cache.storeOwned(key, content(), KEEP)
    expect(movedTo('k')).to.equal(undefined)
    cache.storeOwned('k', content(), KEEP)
    expect(owned('k')).to.not.equal(undefined)
  })

  describe('keeps copies whose keys went to another owner', () => {
    const owners: Record<string, string | undefined> = { stays: 'a', moves: 'b', far: 'c', mine: 'self', nobody: undefined }
    /** A member whose copies all came from a, and which is in touch with a and b. */
    function change (): { clock: FakeClock, leases: Map<string, Lease>, members: string[], kept: () => string[] } {
      const { cache, clock, copy } = start({ hot: { ttl: Infinity } })
      const leases = new Map(['a', 'b'].map(id => [id, new Lease(id, clock.now() + LEASE)]))
      for (const key of Object.keys(owners)) cache.storeCopy(key, content(), { keep: true, lease: leases.get('a') })
      const members = ['self', 'a', 'b', 'c']
      cache.reassign({ ...ring(key => owners[key], id => leases.get(id)), members, hasLeft: id => !members.includes(id) })
      return { clock, leases, members, kept: () => Object.keys(owners).filter(key => copy(key) !== undefined) }
    }

    it('where it is in touch with that one, or is the owner itself', () => {
      expect(change().kept()).to.deep.equal(['stays', 'moves', 'mine'])
    })

    it('where it gets in touch with that one a moment later, as with a member that has just come, and not after half of a lease', () => {
      for (const [after, kept] of [[LEASE / 2, true], [LEASE / 2 + 1, false]] as const) {
        const { clock, leases, kept: found } = change()
        clock.jump(after)
        leases.set('c', new Lease('c', clock.now() + LEASE))
        expect(found().includes('far')).to.equal(kept)
      }
    })

    it('only while it is in touch with the new owner', () => {
      const { leases, kept } = change()
      leases.get('b')?.end()
      expect(kept()).to.deep.equal(['stays', 'mine'])
    })

    it('only while it is in touch with the former owner, which may not have heard of the change', () => {
      const { leases, kept } = change()
      leases.get('a')?.end()
      expect(kept()).to.deep.equal([])
    })

    it('also when the former owner has left', () => {
      const { leases, members, kept } = change()
      members.splice(members.indexOf('a'), 1)
      leases.get('a')?.end()
      expect(kept()).to.deep.equal(['moves', 'mine'])
    })

    it('but not when the former owner was silent for long before it left: it may have removed them', () => {
      const { clock, leases, members, kept } = change()
      members.splice(members.indexOf('a'), 1)
      clock.jump(LEASE)
      ;(leases.get('b') as Lease).until = Infinity
      expect(kept()).to.deep.equal([])
    })
  })

  it('serves a stand-in for an owner that is dead for a while only, and does not inherit it after that', () => {
    const { cache, clock, copy, owned } = start()
    cache.storeStandIn('k', content(), { keep: true, lease: undefined })
    clock.jump(STAND_IN_TTL - 1)
    expect(copy('k')).to.not.equal(undefined)
    clock.jump(1)
    cache.reassign(ring(mine))
    expect([copy('k'), owned('k'), cache.items, cache.hotItems]).to.deep.equal([undefined, undefined, 0, 0])
  })

  it('keeps stand-ins as it keeps copies, but for those of an owner that is dead', () => {
    const owners: Record<string, string> = { stays: 'a', moves: 'b', mine: 'self', 'without lease': 'a' }
    const { cache, copy } = start({ hot: false })
    for (const key of Object.keys(owners)) cache.storeStandIn(key, content(), key === 'without lease' ? { keep: true, lease: undefined } : underLease('a'))
    cache.reassign(ring(key => owners[key]))
    expect(Object.keys(owners).filter(key => copy(key) !== undefined)).to.deep.equal(['stays', 'mine'])
    expect(cache.owned('mine', 0)).to.equal(undefined)
  })
})

describe('what waits for new owners', () => {
  it('is listed without what is old, the value used last first, with what it takes', () => {
    const { cache, clock, owned } = start()
    for (const key of ['a', 'b', 'c', 'old', 'mine']) cache.storeOwned(key, content(10, key === 'old' ? { ttl: 5 } : {}), KEEP)
    owned('a')
    cache.reassign(ring(key => key === 'mine' ? 'self' : 'other'))
    clock.jump(5)
    expect([...cache.keys(true)]).to.deep.equal(['a', 'c', 'b'].map(key => ({ key, bytes: cost(key, 10) })))
  })

  it('is listed without what is gone by then', () => {
    const { cache } = start()
    for (const key of ['a', 'b', 'c']) cache.storeOwned(key, content(), KEEP)
    cache.reassign(ring(others))
    const keys: string[] = []
    for (const { key } of cache.keys(true)) {
      keys.push(key)
      cache.remove('b')
    }
    expect(keys).to.deep.equal(['c', 'a'])
  })

  it('stays for a while when it has got there, and is dropped then, and nothing else is', () => {
    const { cache, owned, movedTo } = start()
    cache.storeOwned('k', content(), KEEP)
    cache.storeOwned('mine', content(), KEEP)
    cache.reassign(ring(key => key === 'mine' ? 'self' : 'other'))
    for (const key of ['k', 'mine']) cache.handedOver(key, true)
    expect([movedTo('k') !== undefined, cache.hasMoved, [...cache.keys(true)]]).to.deep.equal([true, false, []])
    cache.dropHandedOver()
    expect([movedTo('k'), cache.allBytes, owned('mine') !== undefined]).to.deep.equal([undefined, cost('mine', 10), true])
  })

  it('is served as a copy while contact with the new owner lasts that has begun in time', () => {
    const lease = new Lease('b', Infinity)
    for (const [begins, ends, at, isServed] of [[0, Infinity, 0, true], [0, Infinity, 50_000, true], [0, 40_000, 50_000, false], [LEASE / 2, Infinity, LEASE / 2, true], [LEASE / 2 + 1, Infinity, LEASE / 2 + 1, false]] as const) {
      const { cache, clock, copy, owned } = start()
      const began = clock.now()
      lease.until = Infinity
      const value = hex(cache.storeOwned('k', content(), KEEP))
      cache.reassign(ring(() => 'b', id => id === 'b' && clock.now() - began >= begins ? lease : undefined))
      for (const time of [begins, ends, at].sort((a, b) => a - b)) {
        if (time > at) break
        clock.jump(began + time - clock.now())
        if (time === ends) lease.end()
        copy('k')
      }
      expect([hex(copy('k')), owned('k')], `${begins} ${ends} ${at}`).to.deep.equal([isServed ? value : undefined, undefined])
    }
  })

  it('waits for the next one when the ring changes again, unless the last one may have removed it without a word', () => {
    for (const [hasContact, after, waits] of [[true, 60_000, true], [false, 60_000, false], [false, LEASE / 2, true]] as const) {
      const { cache, clock, movedTo } = start()
      const lease = hasContact ? new Lease('b', Infinity) : undefined
      const value = hex(cache.storeOwned('k', content(), KEEP))
      cache.reassign(ring(() => 'b', () => lease))
      cache.copy('k', clock.now())
      clock.jump(after)
      cache.reassign(ring(() => 'b'))
      cache.reassign(ring(() => 'c'))
      expect(hex(movedTo('k')), `${hasContact} ${after}`).to.equal(waits ? value : undefined)
    }
  })
})

describe('a change of the ring after which the keys of members have stayed together', () => {
  const KEYS = ['mine', 'of a', 'of b']

  it('is done without a look at any key, and copies go on under the member that has taken the place of their owner', () => {
    const { cache, clock, owned, copy } = start()
    const leases = new Map(['a', 'b', 'heir'].map(id => [id, new Lease(id, clock.now() + LEASE)]))
    cache.storeOwned('mine', content(), KEEP)
    for (const id of ['a', 'b']) cache.storeCopy(`of ${id}`, content(), { keep: true, lease: leases.get(id) })
    cache.reassign({ ...ring(key => { throw new Error(`the owner of ${key} was looked up`) }, id => leases.get(id)), heirs: new Map([['self', 'self'], ['a', 'a'], ['b', 'heir']]) })
    const served = (): string[] => KEYS.filter(key => (owned(key) ?? copy(key)) !== undefined)
    expect(served()).to.deep.equal(KEYS)
    leases.get('heir')?.end()
    expect(served()).to.deep.equal(['mine', 'of a'])
  })

  it('finds the owner of each value that this member inherits', () => {
    for (const isHeir of [false, true]) {
      const { cache, owned, movedTo } = start({ copies: 2 })
      const bond = new Bond(new Lease('gone', Infinity))
      for (const key of ['mine', 'of a']) cache.storeSecond({ key, ...content(), age: 0 }, bond, isHeir)
      cache.reassign({ ...ring(key => key === 'mine' ? 'self' : 'a'), heirs: new Map([['self', 'self'], ['a', 'a']]) })
      expect([owned('mine') !== undefined, owned('of a'), movedTo('of a')?.lease?.peer]).to.deep.equal([true, undefined, 'a'])
    }
  })
})

describe('copies whose owner was killed', () => {
  const owners: Record<string, string> = { moves: 'b', mine: 'self', far: 'c' }
  /** Copies came from a, whose stream has broken `ago` milliseconds before the ring changes. This member is in touch with b. */
  function killed ({ ago = 0, hasLeft = true } = {}): { next: Lease, leases: Map<string, Lease>, kept: () => string[] } {
    const { cache, clock, copy } = start({ hot: { ttl: 10 * LEASE } })
    const [lease, next] = [new Lease('a', clock.now() + LEASE), new Lease('b', Infinity)]
    for (const key of Object.keys(owners)) cache.storeCopy(key, content(), { keep: true, lease })
    const leases = new Map([['b', next]])
    lease.end()
    clock.jump(ago)
    cache.reassign({ ...ring(key => owners[key], id => leases.get(id)), hasLeft: id => id === 'a' && hasLeft })
    return { next, leases, kept: () => Object.keys(owners).filter(key => copy(key) !== undefined) }
  }

  it('are served for as long as this member is in touch with their new owner, and keep that contact up', () => {
    const { next, kept } = killed({ ago: LEASE - 1 })
    expect([kept(), next.neededUntil > LEASE]).to.deep.equal([['moves'], true])
    next.end()
    expect(kept()).to.deep.equal([])
  })

  it('go where the owner may have finished a removal without this member', () => {
    expect(killed({ ago: LEASE }).kept()).to.deep.equal([])
  })

  it('go where contact with the new owner begins later: it may have heard of the death long before', () => {
    const { leases, kept } = killed()
    leases.set('c', new Lease('c', Infinity))
    expect(kept()).to.deep.equal(['moves'])
  })

  it('go where the owner is still a member', () => {
    expect(killed({ hasLeft: false }).kept()).to.deep.equal([])
  })
})
