import { expect } from 'chai'
import { digestOf } from '../../../src/invalidation/notifier.js'
import { LEASE, MAX_STANDSTILL } from '../../../src/util/constants.js'
import { GroupNotFoundError } from '../../../src/base/errors.js'
import { settled } from '../../support/fake-clock.js'
import { rejection } from '../../support/thrown.js'
import { keys, watch } from './fake-network.js'
import { fixture } from './fixture.js'
import type { Fixture } from './fixture.js'
import type { RemovalLog } from '../../../src/invalidation/removal-log.js'
import type { NewValue } from '../../../src/rpc/wire/removal.js'

const start = (...ring: string[]): Fixture => fixture(ring)

const mayBeRemoved = (log: RemovalLog, key: string, since: number): boolean => !log.isCurrent('g', key, [], since, () => false)

const newValue: NewValue = { group: 'g', key: 'k', bytes: Uint8Array.of(1), ttl: Infinity, tags: [], format: 'messagepack' }

describe('an owner that is asked to remove', () => {
  it('invalidates first, then notifies everybody, and answers with the digest of those that have acknowledged, itself included', async () => {
    const { clock, network, group, log, coordinator } = start('me', 'b', 'c')
    network.onNotify = id => {
      expect(group.done).to.deep.equal(['invalidate k'])
      return id === 'c' ? Promise.reject(new Error('no stream')) : Promise.resolve()
    }
    const digest = coordinator.remove(7, keys('k'), 'owner')
    await clock.advance(MAX_STANDSTILL)
    expect(await digest).to.equal(digestOf(['me', 'b']))
    expect([...new Set(network.done)]).to.deep.equal(['notify b 7', 'notify c 7', 'cut c'])
    expect(log.missedIn(0).missed).to.deep.equal([{ ticket: 7, removal: keys('k') }])
    expect(log.has(7)).to.equal(true)
  })

  it('invalidates its copies once more where the key has gone to a member that had not heard yet', async () => {
    const { network, group, coordinator } = start('me', 'b')
    network.onNotify = async () => { network.owner = () => 'b' }
    await coordinator.remove(7, keys('k'), 'owner')
    expect(group.done).to.deep.equal(['invalidate k', 'invalidate copies k'])
  })

  it('does so once when it is asked twice: the answer is the same', async () => {
    const { network, group, coordinator } = start('me', 'b')
    const both = [coordinator.remove(7, keys('k'), 'owner'), coordinator.remove(7, keys('k'), 'owner')]
    expect(new Set(await Promise.all(both))).to.deep.equal(new Set([digestOf(['me', 'b'])]))
    await coordinator.remove(8, keys('k'), 'owner')
    expect(network.done).to.deep.equal(['notify b 7', 'notify b 8'])
    expect(group.done).to.have.length(2)
  })

  it('but is not the owner in its own view forwards the removal once, and cannot say who was notified', async () => {
    const { network, coordinator } = start('b', 'me')
    expect(await coordinator.remove(7, keys('k', 'l'), 'owner')).to.equal(0)
    expect(network.done).to.have.members(['notify b 7', 'remove b forwarded k,l'])
    network.done.length = 0
    await coordinator.remove(8, keys('k'), 'forwarded')
    expect(network.done, 'forwarded to it: never forwarded again').to.deep.equal(['notify b 8'])
  })

  it('may be asked again when it failed', async () => {
    const { network, coordinator } = start('b', 'me')
    network.onRemove = async () => { throw new Error('no stream') }
    await rejection(coordinator.remove(7, keys('k'), 'owner'))
    network.onRemove = async () => 1
    expect(await coordinator.remove(7, keys('k'), 'owner')).to.equal(0)
  })

  it('knows from the beginning to the end that what others had may have been removed', async () => {
    const { clock, network, log, coordinator } = start('me', 'b')
    const acknowledged = Promise.withResolvers<void>()
    network.onNotify = () => acknowledged.promise
    const removed = coordinator.remove(7, keys('k'), 'owner')
    const begun = clock.now()
    expect([mayBeRemoved(log, 'k', begun), mayBeRemoved(log, 'other', begun)]).to.deep.equal([true, false])
    clock.jump(5)
    expect(mayBeRemoved(log, 'k', clock.now())).to.equal(false)
    acknowledged.resolve()
    await removed
    expect(mayBeRemoved(log, 'k', clock.now())).to.equal(true)
  })

  it('removes in a group that it does not have, too: others may have it', async () => {
    const { network, coordinator } = start('me', 'b')
    expect(await coordinator.remove(7, { kind: 'all', group: 'unknown' }, 'owner')).to.equal(digestOf(['me', 'b']))
    expect(network.done).to.deep.equal(['notify b 7'])
  })
})

describe('an owner that is asked to set', () => {
  it('invalidates, stores, notifies everybody, and keeps the value when it is itself notified of that', async () => {
    const { network, group, coordinator } = start('me', 'b')
    network.onNotify = async () => {
      await settled()
      await coordinator.onNotified('b', { ticket: 7, removal: keys('k') })
    }
    expect(await coordinator.set({ ticket: 7, newValue, hop: 'owner' }, 'all')).to.equal(digestOf(['me', 'b']))
    expect(group.done).to.deep.equal(['invalidate k', 'store k', 'invalidate copies k'])
  })

  it('stores once when it is asked twice', async () => {
    const { group, coordinator } = start('me', 'b')
    await Promise.all([coordinator.set({ ticket: 7, newValue, hop: 'owner' }, 'all'), coordinator.set({ ticket: 7, newValue, hop: 'owner' }, 'all')])
    expect(group.done).to.deep.equal(['invalidate k', 'store k'])
  })

  it('but is not, in its own view, passes it on, once', async () => {
    const { network, group, coordinator } = start('b', 'me')
    expect(await coordinator.set({ ticket: 7, newValue, hop: 'owner' }, 'all')).to.equal(0)
    expect([network.done, group.done]).to.deep.equal([['set b forwarded k'], []])
    await coordinator.set({ ticket: 8, newValue, hop: 'forwarded' }, 'all')
    expect(group.done).to.deep.equal(['invalidate k', 'store k', 'invalidate copies k'])
  })

  it('stores the value although it was notified of the removal before: by an owner that has gone since', async () => {
    const { group, coordinator } = start('me', 'b')
    await coordinator.onNotified('b', { ticket: 7, removal: keys('k') })
    await coordinator.onNotified('b', { ticket: 8, removal: keys('another') })
    await coordinator.set({ ticket: 7, newValue, hop: 'owner' }, 'all')
    expect(group.done.at(-1)).to.equal('store k')
  })

  for (const [what, removal] of [['key', keys('k')], ['tag', { kind: 'tag', group: 'g', tag: 't' }], ['group', { kind: 'all', group: 'g' }]] as const) {
    it(`stores nothing when its ${what} has been removed since it was notified: another owner had stored it`, async () => {
      const { network, group, coordinator } = start('me', 'b')
      await coordinator.onNotified('b', { ticket: 7, removal: keys('k') })
      await coordinator.onNotified('b', { ticket: 8, removal })
      expect(await coordinator.set({ ticket: 7, newValue: { ...newValue, tags: ['t'] }, hop: 'owner' }, 'all')).to.equal(digestOf(network.ring))
      expect(group.done).to.not.include('store k')
    })
  }

  it('says so when it does not have the group', async () => {
    const { coordinator } = start('me')
    expect(await rejection(coordinator.set({ ticket: 7, newValue: { ...newValue, group: 'unknown' }, hop: 'owner' }, 'all'))).to.be.instanceOf(GroupNotFoundError)
  })
})

describe('a member that is notified of a removal', () => {
  it('invalidates, and acknowledges at once if the sender is the owner on its ring', async () => {
    const { network, group, coordinator } = start('b', 'me', 'c')
    await coordinator.onNotified('b', { ticket: 7, removal: keys('k') })
    expect([group.done, network.done]).to.deep.equal([['invalidate k'], []])
  })

  it('ends its streams to those who are not notified, before it acknowledges, once for each removal', async () => {
    const { network, coordinator, missed } = start('b', 'me', 'c')
    network.strangers.add('x')
    await coordinator.onNotified('b', { ticket: 7, removal: keys('k') })
    expect(network.done).to.deep.equal(['part with x'])
    network.strangers.add('x')
    await coordinator.onNotified('b', { ticket: 7, removal: keys('k') })
    expect(network.done).to.deep.equal(['part with x'])
    missed.apply([{ ticket: 8, removal: keys('k') }], 'b')
    expect(network.done).to.deep.equal(['part with x', 'part with x'])
  })

  it('late passes it on to the owner, unless the owner reported it, and, as the owner, to those who have copies from it', () => {
    const { network, missed } = start('b', 'me', 'c')
    missed.apply([{ ticket: 7, removal: keys('k') }], 'c')
    missed.apply([{ ticket: 8, removal: keys('k') }], 'b')
    expect(network.done).to.deep.equal(['notify b 7'])
    const next = start('b', 'c', 'me')
    next.missed.apply([{ ticket: 7, removal: keys('k') }], 'b')
    expect(next.network.done, 'who comes after that one').to.deep.equal(['notify c 7'])
    const mine = start('me', 'b', 'c')
    for (const id of ['b', 'c']) mine.network.held.set(id, Infinity)
    mine.missed.apply([{ ticket: 7, removal: keys('k') }], 'c')
    expect(mine.network.done).to.deep.equal(['notify b 7'])
  })

  it('notifies the owner on its ring before it acknowledges, if that is not the sender', async () => {
    const { network, coordinator } = start('b', 'me', 'c')
    const acknowledged = Promise.withResolvers<void>()
    network.onNotify = () => acknowledged.promise
    const notified = coordinator.onNotified('c', { ticket: 7, removal: keys('k') })
    const watched = watch(Promise.resolve(notified))
    await settled()
    expect([network.done, watched.isOver]).to.deep.equal([['notify b 7'], false])
    acknowledged.resolve()
    await notified
  })

  it('notifies everybody else when it is itself the owner, in its own view', async () => {
    const { network, coordinator } = start('me', 'b', 'c')
    await coordinator.onNotified('b', { ticket: 7, removal: keys('k') })
    expect(network.done).to.deep.equal(['notify c 7'])
  })

  it('knows until all it has to notify have acknowledged that what they had may have been removed', async () => {
    for (const ring of [['me', 'b', 'c'], ['c', 'b', 'me']]) {
      const { clock, network, log, coordinator } = start(...ring)
      const acknowledged = Promise.withResolvers<void>()
      network.onNotify = () => acknowledged.promise
      const notified = coordinator.onNotified('b', { ticket: 7, removal: keys('k') })
      await settled()
      clock.jump(5)
      expect(mayBeRemoved(log, 'k', clock.now())).to.equal(false)
      acknowledged.resolve()
      await notified
      expect(mayBeRemoved(log, 'k', clock.now())).to.equal(true)
    }
  })

  it('notifies everybody else when it may have been the owner a moment ago', async () => {
    const { network, coordinator } = start('b', 'me', 'c')
    network.wasOwner = true
    await coordinator.onNotified('b', { ticket: 7, removal: keys('k') })
    expect(network.done).to.deep.equal(['notify c 7'])
  })

  it('notifies those that have joined in the last seconds: the owner may not know them', async () => {
    const { clock, network, coordinator } = start('b', 'me', 'c', 'd')
    coordinator.onJoin('c')
    await clock.advance(LEASE - 1)
    coordinator.onJoin('d')
    await coordinator.onNotified('b', { ticket: 7, removal: keys('k') })
    expect(network.done).to.deep.equal(['notify c 7', 'notify d 7'])
    await clock.advance(1)
    await coordinator.onNotified('b', { ticket: 8, removal: keys('k') })
    expect(network.done.slice(2)).to.deep.equal(['notify d 8'])
  })

  for (const removal of [{ kind: 'all', group: 'g' }, { kind: 'tag', group: 'g', tag: 't' }] as const) {
    it(`notifies everybody else of a removal of the kind '${removal.kind}': everybody owns something`, async () => {
      const { network, coordinator } = start('b', 'me', 'c')
      await coordinator.onNotified('b', { ticket: 7, removal })
      expect(network.done).to.deep.equal(['notify c 7'])
    })
  }

  it('a second time invalidates copies again, and waits for nobody: the sender may be waiting for it', async () => {
    const { network, group, coordinator } = start('me', 'b', 'c')
    network.onNotify = () => new Promise(() => {})
    const first = watch(Promise.resolve(coordinator.onNotified('b', { ticket: 7, removal: keys('k') })))
    await coordinator.onNotified('c', { ticket: 7, removal: keys('k') })
    expect([first.isOver, group.done, network.done]).to.deep.equal([false, ['invalidate k', 'invalidate copies k'], ['notify c 7']])
  })

  it('that is then asked to coordinate the same removal does not begin again', async () => {
    const { network, coordinator } = start('me', 'b', 'c')
    await coordinator.onNotified('b', { ticket: 7, removal: keys('k') })
    expect(await coordinator.remove(7, keys('k'), 'owner')).to.equal(digestOf(['me', 'b', 'c']))
    expect(network.done).to.deep.equal(['notify c 7'])
  })
})

describe('two members that coordinate one removal and notify each other', () => {
  it('do not wait for each other forever', async () => {
    const [a, b] = [start('me', 'other'), start('me', 'other')]
    a.network.onNotify = async () => b.coordinator.onNotified('other', { ticket: 7, removal: { kind: 'all', group: 'g' } })
    b.network.onNotify = async () => a.coordinator.onNotified('other', { ticket: 7, removal: { kind: 'all', group: 'g' } })
    const removals = [a, b].map(({ coordinator }) => coordinator.remove(7, { kind: 'all', group: 'g' }, 'forwarded'))
    const watched = removals.map(watch)
    await settled()
    expect(watched.map(({ isOver }) => isOver)).to.deep.equal([true, true])
    expect(a.clock.timers + b.clock.timers).to.equal(0)
  })
})
