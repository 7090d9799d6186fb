import { expect } from 'chai'
import { digestOf } from '../../../src/invalidation/notifier.js'
import { LEASE, MAX_STANDSTILL } from '../../../src/util/time-windows.js'
import { GroupNotFoundError } from '../../../src/base/errors.js'
import { settled } from '../../support/fake-clock.js'
import { rejection } from '../../support/thrown.js'
import { keys, watch } from './fake-network.js'
import { fixture } from './fixture.js'
import type { Fixture } from './fixture.js'
import type { RemovalLog } from '../../../src/invalidation/removal-log.js'
import type { NewValue } from '../../../src/rpc/wire/removal.js'

const start = (...ring: string[]): Fixture => fixture(ring)

const mayBeRemoved = (log: RemovalLog, key: string, since: number): boolean =>
  !log.isCurrent('g', key, [], since, () => false)

const newValue: NewValue = {
  group: 'g',
  key: 'k',
  bytes: Uint8Array.of(1),
  ttl: Infinity,
  tags: [],
  format: 'messagepack'
}

describe('a member that is asked to coordinate a removal', () => {
  it('invalidates, notifies all members, and returns a digest of itself and those that acknowledged', async () => {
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

  it('invalidates its local copies again if the key has moved to another owner meanwhile', async () => {
    const { network, group, coordinator } = start('me', 'b')
    network.onNotify = async () => { network.owner = () => 'b' }
    await coordinator.remove(7, keys('k'), 'owner')
    expect(group.done).to.deep.equal(['invalidate k', 'invalidate copies k'])
  })

  it('executes a duplicate request only once, and gives both the same answer', async () => {
    const { network, group, coordinator } = start('me', 'b')
    const both = [coordinator.remove(7, keys('k'), 'owner'), coordinator.remove(7, keys('k'), 'owner')]
    expect(new Set(await Promise.all(both))).to.deep.equal(new Set([digestOf(['me', 'b'])]))
    await coordinator.remove(8, keys('k'), 'owner')
    expect(network.done).to.deep.equal(['notify b 7', 'notify b 8'])
    expect(group.done).to.have.length(2)
  })

  it('forwards it at most one hop if it is not the owner, and then returns no digest', async () => {
    const { network, coordinator } = start('b', 'me')
    expect(await coordinator.remove(7, keys('k', 'l'), 'owner')).to.equal(0)
    expect(network.done).to.have.members(['notify b 7', 'remove b forwarded k,l'])
    network.done.length = 0
    await coordinator.remove(8, keys('k'), 'forwarded')
    expect(network.done, 'forwarded to it: never forwarded again').to.deep.equal(['notify b 8'])
  })

  it('accepts a retry after a failure', async () => {
    const { network, coordinator } = start('b', 'me')
    network.onRemove = async () => { throw new Error('no stream') }
    await rejection(coordinator.remove(7, keys('k'), 'owner'))
    network.onRemove = async () => 1
    expect(await coordinator.remove(7, keys('k'), 'owner')).to.equal(0)
  })

  it('logs the removal as active both when it begins and when it completes', async () => {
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

  it('notifies the other members even if it does not have the group', async () => {
    const { network, coordinator } = start('me', 'b')
    expect(await coordinator.remove(7, { kind: 'all', group: 'unknown' }, 'owner')).to.equal(digestOf(['me', 'b']))
    expect(network.done).to.deep.equal(['notify b 7'])
  })
})

describe('a member that is asked to coordinate a set', () => {
  it('invalidates, stores and notifies, and keeps the value if the notification comes back to it', async () => {
    const { network, group, coordinator } = start('me', 'b')
    network.onNotify = async () => {
      await settled()
      await coordinator.onNotified('b', { ticket: 7, removal: keys('k') })
    }
    expect(await coordinator.set({ ticket: 7, newValue, hop: 'owner' }, 'all')).to.equal(digestOf(['me', 'b']))
    expect(group.done).to.deep.equal(['invalidate k', 'store k', 'invalidate copies k'])
  })

  it('stores the value only once for a duplicate request', async () => {
    const { group, coordinator } = start('me', 'b')
    await Promise.all([
      coordinator.set({ ticket: 7, newValue, hop: 'owner' }, 'all'),
      coordinator.set({ ticket: 7, newValue, hop: 'owner' }, 'all')
    ])
    expect(group.done).to.deep.equal(['invalidate k', 'store k'])
  })

  it('forwards it at most one hop if it is not the owner', async () => {
    const { network, group, coordinator } = start('b', 'me')
    expect(await coordinator.set({ ticket: 7, newValue, hop: 'owner' }, 'all')).to.equal(0)
    expect([network.done, group.done]).to.deep.equal([['set b forwarded k'], []])
    await coordinator.set({ ticket: 8, newValue, hop: 'forwarded' }, 'all')
    expect(group.done).to.deep.equal(['invalidate k', 'store k', 'invalidate copies k'])
  })

  it('stores the value even if a previous owner has already notified it of that set', async () => {
    const { group, coordinator } = start('me', 'b')
    await coordinator.onNotified('b', { ticket: 7, removal: keys('k') })
    await coordinator.onNotified('b', { ticket: 8, removal: keys('another') })
    await coordinator.set({ ticket: 7, newValue, hop: 'owner' }, 'all')
    expect(group.done.at(-1)).to.equal('store k')
  })

  for (const [what, removal] of [
    ['key', keys('k')],
    ['tag', { kind: 'tag', group: 'g', tag: 't' }],
    ['group', { kind: 'all', group: 'g' }]
  ] as const) {
    it(`does not store a retried value whose ${what} was removed after the first attempt`, async () => {
      const { network, group, coordinator } = start('me', 'b')
      await coordinator.onNotified('b', { ticket: 7, removal: keys('k') })
      await coordinator.onNotified('b', { ticket: 8, removal })
      expect(await coordinator.set({ ticket: 7, newValue: { ...newValue, tags: ['t'] }, hop: 'owner' }, 'all'))
        .to.equal(digestOf(network.ring))
      expect(group.done).to.not.include('store k')
    })
  }

  it('rejects with a GroupNotFoundError if it does not have the group', async () => {
    const { coordinator } = start('me')
    expect(
      await rejection(coordinator.set({ ticket: 7, newValue: { ...newValue, group: 'unknown' }, hop: 'owner' }, 'all'))
    ).to.be.instanceOf(GroupNotFoundError)
  })
})

describe('a member that is notified of a removal', () => {
  it('invalidates, and acknowledges at once if the sender is the owner on its ring', async () => {
    const { network, group, coordinator } = start('b', 'me', 'c')
    await coordinator.onNotified('b', { ticket: 7, removal: keys('k') })
    expect([group.done, network.done]).to.deep.equal([['invalidate k'], []])
  })

  it('closes its streams to unnotified peers before it acknowledges, once per removal', async () => {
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

  it('by a catch-up forwards it to the owner or successor, or to the lease holders if it is the owner', () => {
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

  it('logs the removal as active again once all members that it notifies have acknowledged', async () => {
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

  it('notifies members that joined within the last lease, which the owner may not know', async () => {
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

  it('for the second time invalidates its local copies again, and acknowledges without waiting', async () => {
    const { network, group, coordinator } = start('me', 'b', 'c')
    network.onNotify = () => new Promise(() => {})
    const first = watch(Promise.resolve(coordinator.onNotified('b', { ticket: 7, removal: keys('k') })))
    await coordinator.onNotified('c', { ticket: 7, removal: keys('k') })
    expect([first.isOver, group.done, network.done])
      .to.deep.equal([false, ['invalidate k', 'invalidate copies k'], ['notify c 7']])
  })

  it('does not repeat its notifications if it is then asked to coordinate that removal', async () => {
    const { network, coordinator } = start('me', 'b', 'c')
    await coordinator.onNotified('b', { ticket: 7, removal: keys('k') })
    expect(await coordinator.remove(7, keys('k'), 'owner')).to.equal(digestOf(['me', 'b', 'c']))
    expect(network.done).to.deep.equal(['notify c 7'])
  })
})

describe('two members that coordinate one removal and notify each other', () => {
  it('do not wait for each other forever', async () => {
    const [a, b] = [start('me', 'other'), start('me', 'other')]
    a.network.onNotify = async () =>
      b.coordinator.onNotified('other', { ticket: 7, removal: { kind: 'all', group: 'g' } })
    b.network.onNotify = async () =>
      a.coordinator.onNotified('other', { ticket: 7, removal: { kind: 'all', group: 'g' } })
    const removals = [a, b].map(({ coordinator }) => coordinator.remove(7, { kind: 'all', group: 'g' }, 'forwarded'))
    const watched = removals.map(watch)
    await settled()
    expect(watched.map(({ isOver }) => isOver)).to.deep.equal([true, true])
    expect(a.clock.timers + b.clock.timers).to.equal(0)
  })
})
