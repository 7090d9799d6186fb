import { expect } from 'chai'
import { digestOf } from '../../../src/invalidation/notifier.js'
import { MAX_BATCH_KEYS } from '../../../src/util/constants.js'
import { INVALIDATION_TIMEOUT, MAX_STANDSTILL } from '../../../src/util/time-windows.js'
import { GroupNotFoundError, InvalidationIncompleteError, OwnerUnreachableError } from '../../../src/base/errors.js'
import { LargePacketsLostError } from '../../../src/rpc/peer.js'
import { rejection } from '../../support/thrown.js'
import { keys, PEER_ID, watch } from './fake-network.js'
import { fixture } from './fixture.js'
import type { FakeClock } from '../../support/fake-clock.js'
import type { FakeGroup, FakeNetwork } from './fake-network.js'
import type { Removal, NewValue } from '../../../src/rpc/wire/removal.js'

interface Start {
  clock: FakeClock
  network: FakeNetwork
  group: FakeGroup
  remove: (removal: Removal) => Promise<void>
  set: () => Promise<void>
  stop: () => void
  verbs: () => string[]
}

function start (...ring: string[]): Start {
  const { clock, network, group, coherence, coordinator, remover } = fixture(ring)
  coherence.fence.isOpen = () => true
  network.onOwnerDone = async (from, ticket, removal) => coordinator.onNotified(from, { ticket, removal })
  const newValue: NewValue = {
    group: 'g',
    key: 'k',
    bytes: Uint8Array.of(1),
    ttl: Infinity,
    tags: [],
    format: 'messagepack'
  }
  return {
    clock,
    network,
    group,
    remove: removal => remover.remove(removal),
    set: () => remover.set(newValue, 'all'),
    stop: () => { remover.stop() },
    // without tickets, which are random
    verbs: () => network.done.map(line => line.replace(/^(notify \w+) .*/, '$1'))
  }
}

const fail = async (): Promise<never> => { throw new Error('no stream') }
const tooLarge = (id: string): never => {
  throw new LargePacketsLostError(id, 'large packets between the two are lost')
}

/** Member b is dead, and off the ring by the time that this is known. */
function loseOwner (network: FakeNetwork, ...ring: string[]): void {
  network.gone.add('b')
  network.onRemove = network.onSet = async id => {
    if (id !== 'b') return digestOf(network.ring)
    network.ring = ring
    return fail()
  }
}

describe('a removal that is called on this node', () => {
  it('goes only to the owner if the owner has notified all members that this node knows', async () => {
    const { remove, group, verbs } = start('b', 'me', 'c')
    await remove(keys('k', 'l'))
    expect(verbs()).to.deep.equal(['remove b owner k,l'])
    expect(group.done).to.deep.equal(['invalidate k,l'])
  })

  it('is applied locally even if the owner does not know this node', async () => {
    const { remove, network, group, verbs } = start('b', 'me')
    network.onOwnerDone = async () => {}
    await remove(keys('k'))
    expect([group.done, verbs()])
      .to.deep.equal([['invalidate k', 'invalidate copies k'], ['remove b owner k', 'notify b']])
  })

  it('is sent to all members if the digest from the owner differs or is missing', async () => {
    for (const digest of [0, digestOf(['me', 'b'])]) {
      const { remove, network, verbs } = start('b', 'me', 'c')
      network.onRemove = async () => digest
      await remove(keys('k'))
      expect(verbs()).to.deep.equal(['remove b owner k', 'notify b', 'notify c'])
    }
  })

  it('is coordinated locally if this node is the owner', async () => {
    const { remove, group, verbs } = start('me', 'b', 'c')
    await remove(keys('k'))
    expect([group.done, verbs()]).to.deep.equal([['invalidate k'], ['notify b', 'notify c']])
  })

  it('batches its keys into as few requests as the frame limits allow', async () => {
    const { remove, network } = start('b', 'me')
    await remove(keys(...Array.from({ length: MAX_BATCH_KEYS + 1 }, (_, i) => `${i}`)))
    expect(network.done.map(line => line.split(',').length)).to.deep.equal([MAX_BATCH_KEYS, 1])
    network.done.length = 0
    const long = 'k'.repeat(60_000)
    await remove(keys(...Array.from({ length: 40 }, (_, i) => `${long}${i}`)))
    expect(network.done.map(line => line.split(',').length)).to.deep.equal([17, 17, 6])
  })

  it('is retried after a back-off, at the owner on the current ring', async () => {
    const { remove, network, clock, verbs } = start('b', 'me', 'c')
    network.onRemove = async id => id === 'b' ? fail() : digestOf(network.ring)
    const removed = remove(keys('k'))
    await clock.advance(249)
    expect(verbs()).to.deep.equal(['remove b owner k'])
    network.ring = ['c', 'me']
    await clock.advance(1)
    await removed
    expect(verbs()).to.deep.equal(['remove b owner k', 'remove c owner k'])
  })

  it('goes to the successor of an owner that is certainly dead, at once', async () => {
    const { remove, network, verbs } = start('b', 'c', 'me')
    network.gone.add('b')
    network.onRemove = async id => id === 'b' ? fail() : digestOf(network.ring)
    await remove(keys('k'))
    expect(verbs()).to.deep.equal(['remove b owner k', 'remove c forwarded k', 'notify b'])
  })

  it('is coordinated here if neither the owner nor its successor has the group', async () => {
    const { remove, set, network, group, verbs } = start('b', 'c', 'me')
    network.onRemove = network.onSet = async () => { throw new GroupNotFoundError('g') }
    await remove(keys('k'))
    expect(verbs()).to.deep.equal(['remove b owner k', 'remove c forwarded k', 'notify b', 'notify c'])
    network.done.length = 0
    await set()
    expect(verbs()).to.deep.equal(['set b owner k', 'set c forwarded k', 'notify b', 'notify c'])
    expect(group.done.at(-2)).to.match(/store/)
  })

  it('goes to the new owner if the dead owner is already off the ring', async () => {
    const { remove, network, verbs } = start('b', 'c', 'd', 'me')
    loseOwner(network, 'c', 'd', 'me')
    await remove(keys('k'))
    expect(verbs()).to.deep.equal(['remove b owner k', 'remove c owner k'])
  })

  it('rejects at its timeout with an error that names the unreachable members', async () => {
    const { remove, network, clock } = start('b', 'me')
    network.onRemove = fail
    const failed = rejection(remove(keys('k')))
    const watched = watch(failed)
    await clock.advance(INVALIDATION_TIMEOUT - 1)
    expect(watched.isOver).to.equal(false)
    await clock.advance(1)
    const err = await failed
    expect(err).to.be.instanceOf(InvalidationIncompleteError)
    expect(err.members).to.deep.equal([PEER_ID])
    expect((err.cause as Error).message).to.equal('no stream')
  })

  it('gives up when the node stops', async () => {
    const { remove, network, clock, stop } = start('b', 'me')
    network.onRemove = fail
    const failed = rejection(remove(keys('k')))
    await clock.advance(10)
    stop()
    await clock.advance(250)
    expect((await failed).name).to.equal('NotStartedError')
    expect(clock.timers).to.equal(0)
  })

  for (const removal of [{ kind: 'all', group: 'g' }, { kind: 'tag', group: 'g', tag: 't' }] as const) {
    const text = removal.kind === 'all' ? 'all' : 'tag t'
    it(`is retried only at unreached, live members of the ring if its kind is '${removal.kind}'`, async () => {
      const { remove, network, clock } = start('me', 'b', 'dead', 'leaving', 'slow')
      network.gone.add('dead')
      let isSlow = true
      network.onRemove = async id => id === 'b' || (id === 'slow' && !isSlow) ? 1 : fail()
      network.onNotify = async id => { await network.onRemove(id) }
      const removed = remove(removal)
      await clock.advance(MAX_STANDSTILL)
      network.ring = ['me', 'b', 'slow']
      isSlow = false
      network.done.length = 0
      await clock.advance(250)
      await removed
      expect(network.done).to.deep.equal([`remove slow forwarded ${text}`])
    })
  }
})

describe('a set that is called on this node', () => {
  it('goes to the owner, and invalidates the local copy', async () => {
    const { set, group, verbs } = start('b', 'me', 'c')
    await set()
    expect([verbs(), group.done]).to.deep.equal([['set b owner k'], ['invalidate k']])
  })

  it('stores the value here when this node is the owner', async () => {
    const { set, group, verbs } = start('me', 'b')
    await set()
    expect([verbs(), group.done]).to.deep.equal([['notify b'], ['invalidate k', 'store k']])
  })

  it('notifies all members itself if the owner returns no digest', async () => {
    const { set, network, verbs } = start('b', 'me', 'c')
    network.onSet = async () => 0
    await set()
    expect(verbs()).to.deep.equal(['set b owner k', 'notify b', 'notify c'])
  })

  it('goes to the new owner, not its successor, if the dead owner is already off the ring', async () => {
    const { set, network, verbs } = start('b', 'c', 'd', 'me')
    loseOwner(network, 'c', 'd', 'me')
    await set()
    expect(verbs()).to.deep.equal(['set b owner k', 'set c owner k'])
  })

  it('goes to the successor when the owner lacks the group, as gets do', async () => {
    const { set, network, verbs } = start('b', 'c', 'me')
    network.onSet = async id => {
      if (id === 'b') throw new GroupNotFoundError('g')
      return digestOf(network.ring)
    }
    await set()
    expect(verbs()).to.deep.equal(['set b owner k', 'set c forwarded k', 'notify b'])
  })

  it('rejects at its timeout with an OwnerUnreachableError whose cause is the last failure', async () => {
    const { set, network, clock } = start('b', 'me')
    network.onSet = fail
    const failed = rejection(set())
    await clock.advance(INVALIDATION_TIMEOUT)
    const err = await failed
    expect(err).to.be.instanceOf(OwnerUnreachableError)
    expect(err).to.include({ group: 'g', key: 'k', peerId: PEER_ID })
    expect((err.cause as Error).message).to.equal('no stream')
  })
})

describe('a set of a large value, when the route to the owner loses large packets,', () => {
  it('is relayed by the first member that large packets reach', async () => {
    const { set, network, verbs } = start('b', 'c', 'd', 'me')
    network.onSet = async id => id === 'd' ? digestOf(network.ring) : tooLarge(id)
    await set()
    expect(verbs().slice(0, 3)).to.deep.equal(['set b owner k', 'set c owner k', 'set d owner k'])
  })

  it('rejects at once and removes the old value if no member can relay it', async () => {
    const { set, clock, network, verbs } = start('b', 'c', 'me')
    network.onSet = async id => id === 'b' ? tooLarge(id) : fail()
    const begin = clock.now()
    expect(await rejection(set()))
      .to.be.instanceOf(OwnerUnreachableError).with.property('cause').that.is.instanceOf(LargePacketsLostError)
    expect([verbs(), clock.now()]).to.deep.equal([['set b owner k', 'set c owner k', 'remove b owner k'], begin])
  })
})
