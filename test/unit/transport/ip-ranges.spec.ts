import { multiaddr } from '@multiformats/multiaddr'
import { expect } from 'chai'
import { isForeign } from '../../../src/transport/ip-ranges.ts'
import type { networkInterfaces } from 'node:os'

const interfaces = (() => ({ eth0: [{ cidr: '11.0.1.10/24' }, { cidr: '2a00:1:2:3::10/64' }] })) as
  unknown as typeof networkInterfaces

function foreignOf (hosts: string[]): string[] {
  return hosts.filter(host => isForeign(multiaddr(`/ip${host.includes(':') ? 6 : 4}/${host}/tcp/1`), interfaces))
}

describe('an address of another network', () => {
  it('is no private or shared address, and none in the subnet of an interface', () => {
    const hosts = [
      '127.0.0.1', '10.1.2.3', '100.64.0.1', '169.254.1.1', '172.16.0.1', '192.168.7.7', '11.0.1.10', '11.0.1.200',
      '::1', 'fd00::1', 'fe80::1', '2a00:1:2:3::20', '::ffff:10.0.0.1', '::ffff:11.0.1.20'
    ]
    expect(foreignOf(hosts)).to.deep.equal([])
  })

  it('is any other public address, also one that is translated from IPv4', () => {
    const hosts = [
      '11.0.2.10', '100.128.0.1', '172.32.0.1', '2a00:1:2:4::20', '::ffff:11.0.2.10', '64:ff9b::b00:20a',
      '2002:b00:20a::1', '2001:0:b00:20a::1'
    ]
    expect(foreignOf(hosts)).to.deep.equal(hosts)
  })
})
