import { expect } from 'chai'
import { decodeIntroduction, encodeIntroduction } from '../../../src/libp2p/introductions.js'
import { createGroupcache } from '../../../src/index.js'
import { until } from '../../support/until.js'
import type { StandaloneService } from '../../../src/standalone-node.js'

describe('what a node says of itself in a handshake', () => {
  const introduction = { protocols: ['/a/1.0.0', '/b/1.0.0'], addresses: ['/ip4/10.0.0.7/tcp/4001'] }
  const said = encodeIntroduction(introduction) as Uint8Array

  it('is found among what others may say there', () => {
    expect(decodeIntroduction([Uint8Array.of(0xff, 1), said])).to.deep.equal(introduction)
    expect(decodeIntroduction([])).to.equal(undefined)
  })

  it('is not believed when it is something else', () => {
    for (const text of ['groupcache 1 ', 'groupcache 1 {}', 'groupcache 1 null', 'groupcache 1 [["/a"],[1]]', 'groupcache 1 ["/a",[]]', 'groupcache 2 [[],[]]', `groupcache 1 ${JSON.stringify([[], Array(17).fill('/ip4/10.0.0.7')])}`]) {
      expect(decodeIntroduction([Buffer.from(text)]), text).to.equal(undefined)
    }
  })

  it('is left out when it is too long, and the node is asked', () => {
    expect(encodeIntroduction({ protocols: Array<string>(1_000).fill('/protocol'), addresses: [] })).to.equal(undefined)
  })

  it('is all that two members need: neither opens a stream to ask', async () => {
    const nodes = await Promise.all([1, 2].map(() => createGroupcache({ discovery: [], listen: ['/ip4/127.0.0.1/tcp/0'] }))) as [StandaloneService, StandaloneService]
    try {
      const streams: string[] = []
      const identified: string[][] = []
      for (const { libp2p } of nodes) {
        libp2p.addEventListener('peer:identify', ({ detail }) => {
          identified.push(detail.protocols)
          streams.push(...detail.connection.streams.map(({ protocol }) => protocol))
        })
      }
      await nodes[0].addPeer(nodes[1].multiaddrs[0] as NonNullable<typeof nodes[1]['multiaddrs'][0]>)
      await until(() => identified.length === 2, { what: 'both ends know the other one' })
      for (const protocols of identified) expect(protocols).to.include.members(['/meshsub/1.2.0', '/groupcache/default/members/1.0.0'])
      expect(streams.filter(protocol => protocol.startsWith('/ipfs/id'))).to.deep.equal([])
      const [peer] = await nodes[0].libp2p.peerStore.all()
      expect(peer?.addresses.map(({ multiaddr }) => multiaddr.toString())).to.include(String(nodes[1].multiaddrs[0]).replace(/\/p2p\/.*/, ''))
    } finally {
      await Promise.all(nodes.map(node => node.stop()))
    }
  })
})
