import { isLoopback as isLoopbackToLibp2p, isPrivate as isPrivateToLibp2p } from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'
import { expect } from 'chai'
import { isLoopback, isPrivate } from '../../../src/transport/ip-ranges.js'

describe('IP addresses', () => {
  it('are classified into the same ranges as by libp2p', () => {
    const hosts = [
      '127.0.0.1', '127.9.9.9', '128.0.0.1', '10.1.2.3', '11.1.2.3', '100.64.0.1', '100.128.0.1', '169.254.1.1',
      '172.16.0.1', '172.32.0.1', '192.168.7.7', '192.169.0.1', '8.8.8.8'
    ]
    const texts = [
      ...hosts.map(host => `/ip4/${host}/tcp/1`),
      ...['::1', 'fd00::1', 'fe80::1', '2600::1'].map(host => `/ip6/${host}/tcp/1`),
      '/ip6zone/eth0/ip6/fe80::1/tcp/1',
      '/dns4/example.com/tcp/1'
    ]
    for (const address of texts.map(text => multiaddr(text))) {
      expect(isLoopback(address), `${address.toString()} is loopback`).to.equal(isLoopbackToLibp2p(address))
      expect(isPrivate(address), `${address.toString()} is private`).to.equal(isPrivateToLibp2p(address))
    }
  })
})
