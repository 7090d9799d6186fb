import { expect } from 'chai'
import { Arena } from '../../../src/store/arena.js'
import { Bond, Lease } from '../../../src/store/lease.js'
import { LEASE } from '../../../src/util/constants.js'
import { patch } from '../../support/patch.js'
import { KEEP, content, ring, start } from './cache-fixture.js'
import type { Fixture } from './cache-fixture.js'

/** This member has the second copy of a value that `other` owns. */
function startWithCopy (): Fixture & { bond: Bond, second: (owner?: string) => unknown, told: string[] } {
  const told: string[] = []
  const fixture = start({ copies: 2, onOwned: key => { told.push(key) } })
  const { cache, clock } = fixture
  const bond = new Bond(new Lease('other', clock.now() + LEASE))
  cache.storeSecond({ key: 'k', ...content(), age: 0 }, bond)
  return { ...fixture, bond, told, second: owner => cache.second('k', clock.now(), { owner }) }
}

describe('a second copy', () => {
  it('is answered in place of the member that sent it, not of another owner, and for as long as that lets no removal pass without a word', () => {
    const { clock, second } = startWithCopy()
    expect([second('other') !== undefined, second('third'), second() !== undefined]).to.deep.equal([true, undefined, true])
    clock.jump(LEASE)
    expect([second('other'), second()]).to.deep.equal([undefined, undefined])
  })

  it('is this member\'s own value when its owner has gone, once it is known that nothing was removed without a word', () => {
    const alone = { ...ring(() => 'self'), members: ['self'] }
    for (const [silence, isSafe, isOwned, isLeft] of [[0, undefined, true, false], [LEASE, undefined, false, true], [LEASE, true, true, false], [LEASE, false, false, false]] as const) {
      const { cache, clock, bond, owned, told } = startWithCopy()
      clock.jump(silence)
      bond.isSafe = isSafe
      cache.reassign(alone)
      expect([owned('k') !== undefined, cache.hasSecond('k')], `${silence} ms, ${isSafe}`).to.deep.equal([isOwned, isLeft])
      // its next successor gets a copy
      expect(told).to.deep.equal(isOwned ? ['k'] : [])
    }
  })

  it('stays where it lies in memory when it becomes this member\'s own: a store may inherit gigabytes while gets wait', () => {
    const { cache, owned } = startWithCopy()
    let copies = 0
    const restore = patch(Arena, 'store', store => function (this: Arena, bytes) {
      copies++
      return store.call(this, bytes)
    })
    try {
      cache.reassign({ ...ring(() => 'self'), members: ['self'] })
    } finally {
      restore()
    }
    expect([owned('k') !== undefined, copies]).to.deep.equal([true, 0])
  })

  it('waits for a member that has just joined and owns the key now: who had it may die before it has handed it over', () => {
    const { cache, movedTo } = startWithCopy()
    cache.reassign(ring(() => 'third'))
    expect(movedTo('k')).to.not.equal(undefined)
  })

  it('is this member\'s own value, too, when the next owner has died as well, if the others have told what that one may have removed', () => {
    for (const isTold of [true, false]) {
      const { cache, owned } = startWithCopy()
      cache.reassign({ ...ring(() => 'third'), members: ['self', 'third'] })
      const alone = { ...ring(() => 'self'), members: ['self'], hasLeft: () => true }
      cache.reassign(alone)
      expect([owned('k'), cache.isMoved('k')]).to.deep.equal([undefined, true])
      cache.reassign({ ...alone, isTold: () => isTold })
      expect([owned('k') !== undefined, cache.isMoved('k')]).to.deep.equal([isTold, false])
    }
  })

  it('is answered in place of a silent owner once the others have told what was removed since it was last heard', () => {
    const { cache, clock } = startWithCopy()
    const begin = clock.now()
    clock.jump(LEASE)
    expect([cache.knownUntil('k', 'other'), cache.knownUntil('k', 'third')]).to.deep.equal([begin, -Infinity])
    expect([cache.second('k', clock.now(), { isTold: false }), cache.second('k', clock.now(), { isTold: true }) !== undefined]).to.deep.equal([undefined, true])
  })

  it('is dropped when the ring has been quiet, and another member has it', () => {
    const { cache } = startWithCopy()
    cache.endTakeOver(key => key === 'k')
    expect(cache.secondItems).to.equal(1)
    cache.endTakeOver(() => false)
    expect(cache.secondItems).to.equal(0)
  })
})

describe('what a member has brought that is about to stop', () => {
  const bequeathed = (options: Parameters<typeof start>[0] = {}): Fixture => {
    const fixture = start(options)
    const bond = new Bond(new Lease('other', fixture.clock.now() + LEASE))
    for (const key of ['a', 'b', 'c']) fixture.cache.storeSecond({ key, ...content(10, { tags: ['t'] }), age: 5 }, bond, true)
    return fixture
  }
  const keys = ({ owned }: Fixture): string[] => ['a', 'b', 'c'].filter(key => owned(key) !== undefined)

  it('is there also where the group has no second copies, and is this member\'s own once it has the place of that one', () => {
    const fixture = bequeathed()
    const { cache } = fixture
    cache.reassign(ring(() => 'other'))
    expect([keys(fixture), cache.items]).to.deep.equal([[], 0])
    cache.reassign(ring(() => 'self'))
    expect([keys(fixture), cache.items, cache.moved]).to.deep.equal([['a', 'b', 'c'], 3, 0])
    cache.remove('a')
    cache.expire('b')
    expect(keys(fixture)).to.deep.equal(['c'])
    cache.removeTagged('t')
    expect([cache.items, cache.bytes]).to.deep.equal([0, 0])
  })

  it('is this member\'s own as well where it has values of its own, or others have joined, which may come for what is theirs', () => {
    for (const hasOwn of [false, true]) {
      const fixture = bequeathed()
      const { cache, movedTo } = fixture
      if (hasOwn) cache.storeOwned('own', content(), { keep: true })
      cache.reassign(ring(key => key === 'a' ? 'third' : 'self'))
      expect([keys(fixture), movedTo('a') !== undefined, cache.items], String(hasOwn)).to.deep.equal([['b', 'c'], true, 3 + Number(hasOwn)])
    }
  })

  it('is removed with all else, and goes before what this member owns', () => {
    const fixture = bequeathed({ maxBytes: 2_000 })
    const { cache } = fixture
    cache.remove('a')
    cache.storeOwned('own', content(1_500), { keep: true })
    cache.reassign(ring(() => 'self'))
    expect([keys(fixture), cache.owned('own', fixture.clock.now()) !== undefined]).to.deep.equal([[], true])
  })
})

describe('values that a member inherits', () => {
  it('keep their bytes, tags and age as far as they are fresh, and take the place of older ones', () => {
    const told: string[] = []
    const { cache, clock, owned } = start({ copies: 2, onOwned: key => { told.push(key) } })
    const bond = new Bond(new Lease('gone', Infinity))
    cache.storeOwned('short', content(7), KEEP)
    for (const [key, size, ttl] of [['short', 10, 100], ['long', 20_000, 100], ['old', 10, 1]] as const) cache.storeSecond({ key, ...content(size, { ttl, tags: ['t'] }), age: 5 }, bond)
    clock.jump(1)
    cache.reassign(ring(() => 'self'))
    expect([told, cache.items, cache.secondItems, cache.secondBytes]).to.deep.equal([['short', 'short', 'long'], 2, 0, 0])
    expect([owned('short')?.bytes, owned('long')?.bytes, cache.ageOfOwned('short', clock.now())]).to.deep.equal([content(10).bytes, content(20_000).bytes, { age: 6, ttl: 99 }])
    cache.removeTagged('t')
    expect([cache.items, cache.allBytes]).to.deep.equal([0, 0])
  })
})
