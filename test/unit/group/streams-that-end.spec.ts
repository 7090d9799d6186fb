// Only an open stream says which protocol a member speaks.

import { expect } from 'chai'
import { RingPeers } from '../../../src/cluster/ring-core.js'
import { PeerUnreachableError } from '../../../src/errors.js'
import { Cancellation } from '../../../src/flight/abort-signal.js'
import { OtherLoaders } from '../../../src/group/other-loaders.js'
import { FakeClock } from '../../support/fake-clock.js'
import { fakeLog } from '../../support/fake-log.js'
import type { RingPeersInit } from '../../../src/cluster/ring-core.js'
import type { OtherLoadersInit } from '../../../src/group/other-loaders.js'
import type { Other } from '../../../src/peer/port.js'

describe('a member to which there is no stream', () => {
  it('is not asked to load as an earlier one would be: the next one is asked', async () => {
    const asked: string[] = []
    const peer = (id: string): Partial<Other> => ({
      understands: () => id === 'near' ? true : undefined,
      touch: async () => 'lost',
      call: () => Promise.reject(new PeerUnreachableError(id, 'the member in the middle is silent')),
      fetch: async (_group, _key, ask) => {
        asked.push(`${id} ${ask}`)
        return { bytes: Uint8Array.of(1), ttl: Infinity, tags: [], mayKeep: false, isPopular: false }
      }
    })
    const peers = { loaders: () => ['far', 'near'], takeOverCheck: () => () => true, network: { peer } }
    const loaders = new OtherLoaders({ name: 'g', cache: { outdated: () => undefined }, encoder: { isReadable: () => true }, peers, clock: new FakeClock(), log: fakeLog() } as unknown as OtherLoadersInit<unknown>)
    await loaders.load('k', Object.assign(new Cancellation(), { throwIfAborted: () => {} }))
    expect(asked).to.deep.equal(['near load'])
  })

  it('keeps its keys when it had no value and no loader, for it may be a store; a released one does not', () => {
    const rested: string[] = []
    const network = { peer: (id: string): Partial<Other> => ({ understands: () => id === 'released' ? false : undefined }) }
    const roster = { view: { isSilent: () => true }, rest: (id: string) => { rested.push(id) } }
    const peers = new RingPeers({ network, roster, coherence: {} } as unknown as RingPeersInit, 'g')
    expect([peers.lacksLoader('store'), peers.lacksLoader('released'), rested]).to.deep.equal([false, true, ['released']])
  })
})
