import { expect } from 'chai'
import { Lease, ReplicaLease } from '../../../src/store/lease.js'
import { LEASE } from '../../../src/util/time-windows.js'
import { content, cost, encoded, endless, hex, ring, start } from './store-fixture.js'
import type { Fixture } from './store-fixture.js'

const ALONE = { ...ring(() => 'self'), members: ['self'] }

/** This member has the replica of a value that `other` owns. */
function withReplica (): Fixture & { lease: ReplicaLease, reported: string[] } {
  const reported: string[] = []
  const fixture = start({ copies: 2, onOwned: key => { reported.push(key) } })
  const lease = new ReplicaLease(new Lease('other', fixture.clock.now() + LEASE))
  fixture.putReplica('k', content(10, { ttl: 10 * LEASE, age: 5, tags: ['t'] }), lease)
  return { ...fixture, lease, reported }
}

describe('a replica', () => {
  it('goes to a new owner only while its owner can have finished no removal unnoticed', () => {
    const { clock, peek } = withReplica()
    expect(peek('k', 'forOwner')?.role).to.equal('replica')
    clock.jump(LEASE)
    expect([peek('k', 'forOwner'), peek('k', 'replica')?.role]).to.deep.equal([undefined, 'replica'])
  })

  it('becomes an owned value when its owner has gone, once it is known that nothing was removed unnoticed', () => {
    for (const [silence, inquiry, role] of [
      [0, 'pending', 'owned'],
      [LEASE, 'pending', 'replica'],
      [LEASE, 'complete', 'owned'],
      [LEASE, 'incomplete', undefined]
    ] as const) {
      const { store, clock, lease, reported } = withReplica()
      clock.jump(silence)
      lease.inquiry = inquiry
      store.reassign(ALONE)
      // the next holder gets a replica of it
      expect([store.roleOf('k'), reported], `${silence} ms, ${inquiry}`)
        .to.deep.equal([role, role === 'owned' ? ['k'] : []])
    }
  })

  it('keeps its bytes, tags, age and ttl as an owned value, also if it is touched after its lease has ended', () => {
    const { store, clock, owned } = withReplica()
    store.reassign(ALONE)
    clock.jump(LEASE)
    expect(owned('k')).to.deep.include({ bytes: content(10).bytes, tags: ['t'], age: LEASE + 5, ttl: 9 * LEASE })
    expect(store.stats()).to.include({ items: 1, replicaItems: 0, replicaBytes: 0 })
  })

  it('waits for a member that has just joined and owns the key now: ' +
    'its sender may die before it has handed it over', () => {
    const { store, moving } = withReplica()
    store.reassign(ring(() => 'third'))
    expect(moving('k')?.lease?.peer).to.equal('third')
  })

  it('becomes an owned value when the next owner has died as well, ' +
    'if the others have reported what that one removed', () => {
    for (const isNotified of [true, false]) {
      const { store } = withReplica()
      store.reassign({ ...ring(() => 'third'), members: ['self', 'third'] })
      store.reassign({ ...ALONE, hasLeft: () => true })
      expect(store.roleOf('k')).to.equal('moving')
      store.reassign({ ...ALONE, hasLeft: () => true, inquire: () => isNotified ? 'complete' : 'incomplete' })
      expect(store.roleOf('k')).to.equal(isNotified ? 'owned' : undefined)
    }
  })

  it('is dropped when the ring has been stable, and another member should have it', () => {
    const { store } = withReplica()
    store.endTakeOver(key => key === 'k')
    expect(store.size).to.equal(1)
    store.endTakeOver(() => false)
    expect(store.size).to.equal(0)
  })

  it('evicts no served value, and an older replica only with copies: 2', () => {
    for (const copies of [1, 2] as const) {
      const { store, putOwned, putReplica } = start({ copies, maxBytes: 2 * cost('a', 10) })
      const left = (): string[] => ['a', 'b', 'c', 'd', 'e'].filter(key => store.roleOf(key) !== undefined)
      putOwned('a')
      for (const key of ['b', 'c']) putReplica(key, content(), new ReplicaLease(endless()))
      expect(left()).to.deep.equal(['a', copies === 2 ? 'c' : 'b'])
      putOwned('d')
      putReplica('e', content(), new ReplicaLease(endless()))
      expect([left(), store.stats().evictions]).to.deep.equal([['a', 'd'], 0])
    }
  })
})

describe('a key with both a copy and a replica', () => {
  function withBoth (): Fixture & { contact: Lease } {
    const fixture = withReplica()
    const contact = endless('other')
    fixture.putCopy('k', encoded('copy'), contact)
    return { ...fixture, contact }
  }

  it('is served from the copy, and keeps the replica when the copy ends', () => {
    const { copy, peek, contact } = withBoth()
    expect(hex(copy('k'))).to.equal(hex(encoded('copy')))
    contact.end()
    expect([copy('k'), hex(peek('k', 'replica'))]).to.deep.equal([undefined, hex(content(10))])
  })

  it('loses both to a removal, and to an owned value', () => {
    const [removed, loaded] = [withBoth(), withBoth()]
    removed.store.remove('k')
    loaded.putOwned('k')
    expect([removed.store.size, loaded.store.size, loaded.store.roleOf('k')]).to.deep.equal([0, 1, 'owned'])
  })

  it('has one owned value, the replica\'s, when this member inherits it', () => {
    for (const isSwept of [false, true]) {
      const { store, get, owned } = withBoth()
      expect(get('k')).to.equal('copy')
      store.reassign(ALONE)
      if (isSwept) store.sweep()
      expect([hex(owned('k')), store.size]).to.deep.equal([hex(content(10)), 1])
    }
  })
})
