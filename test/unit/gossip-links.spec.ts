import { expect } from 'chai'
import { TypedEventEmitter } from 'main-event'
import { gossipLinks } from '../../src/transport/patches/gossip-links.ts'
import { FakeClock } from '../support/fake-clock.ts'
import { fakeLog } from '../support/fake-log.ts'
import { FAR, NEAR } from '../support/rpc-pair.ts'

const HOUR = 3_600_000

describe('the peer store\'s records of connected peers', () => {
  it('are renewed before they expire, because gossipsub needs them to notice a disconnect', async () => {
    const clock = new FakeClock()
    const connections = [FAR, FAR, NEAR].map(remotePeer => ({ remotePeer, status: 'open' }))
    const writtenAt = new Map<string, number>()
    let longest = 0
    const peerStore = {
      merge: async (peer: typeof FAR, data: object) => {
        expect(data).to.deep.equal({})
        longest = Math.max(longest, clock.now() - (writtenAt.get(peer.toString()) ?? 0))
        writtenAt.set(peer.toString(), clock.now())
        if (peer === FAR) throw new Error('no datastore')
      }
    }
    const links = gossipLinks({
      components: {
        connectionManager: { getConnections: () => connections },
        events: new TypedEventEmitter(),
        peerStore
      } as never,
      dialler: {} as never,
      clock,
      random: () => 0.5,
      log: fakeLog()
    })
    links.start()
    await clock.advance(24 * HOUR)
    expect([[...writtenAt.keys()].sort(), longest < 3 * HOUR, clock.now() - Math.min(...writtenAt.values()) < 3 * HOUR])
      .to.deep.equal([[FAR, NEAR].map(String).sort(), true, true])
    links.stop()
    expect(clock.timers).to.equal(0)
  })
})
