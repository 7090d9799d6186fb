import { expect } from 'chai'
import { encode } from 'dns-packet'
import multicastDns from 'multicast-dns'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import os from 'node:os'
import { limitMulticast, socketsMadeBy } from '../../../src/transport/multicast-packets.js'
import { endlessRecord } from '../../support/multicast-packets.js'
import type { Socket } from 'node:dgram'
import type { MulticastDNS } from 'multicast-dns'

const LOOPBACK = '127.0.0.1'
const GOOD = encode({ type: 'response', answers: [{ type: 'PTR', name: 'a.local', data: 'b.local' }] })

describe('what a socket of multicast-dns hears', () => {
  let udp: Socket
  let mdns: MulticastDNS
  let heard: string[]

  /** On a port of its own: nothing is sent to a group. */
  beforeEach(async () => {
    heard = []
    udp = createSocket('udp4')
    mdns = multicastDns({ socket: udp, bind: false, multicast: false })
    limitMulticast(mdns, udp)
    for (const event of ['query', 'response']) mdns.on(event, () => { heard.push(event) })
    mdns.on('warning', err => { heard.push(err.message) })
    udp.bind(0, LOOPBACK)
    await once(udp, 'listening')
  })
  afterEach(() => new Promise<void>(resolve => { mdns.destroy(resolve) }))

  async function send (...packets: Uint8Array[]): Promise<void> {
    const sender = createSocket('udp4')
    for (const packet of packets) {
      const comes = once(udp, 'message')
      sender.send(packet, udp.address().port, LOOPBACK)
      await comes
    }
    sender.close()
  }

  it('does no harm when it claims to be longer than it is', async () => {
    await send(endlessRecord(3), GOOD)
    expect(heard).to.deep.equal(['a packet of 1400 bytes with a part that ends at 65558', 'response'])
  })

  it('does no harm when who hears it fails', async () => {
    mdns.prependListener('response', () => { throw new Error('no file descriptor') })
    await send(GOOD)
    expect(heard).to.deep.equal(['no file descriptor'])
  })

  it('goes on when the system does not say which interfaces there are', () => {
    const { networkInterfaces } = os
    os.networkInterfaces = () => { throw new Error('no file descriptor') }
    try {
      // as its timer does
      (mdns as unknown as { update: () => void }).update()
    } finally {
      os.networkInterfaces = networkInterfaces
    }
    expect(heard).to.deep.equal(['no file descriptor'])
  })

  it('can be looked at where somebody else makes the socket', () => {
    let made: Socket | undefined
    expect(socketsMadeBy(() => { made = createSocket('udp4') })).to.deep.equal([made])
    made?.close()
  })
})
