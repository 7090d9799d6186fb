// Classifies the IP address at the start of a multiaddr. libp2p's own functions for this are in a package whose only
// entry loads ninety files, a third of all that `import 'groupcache'` would load. So this file uses Node's BlockList.

import { BlockList } from 'node:net'
import type { Multiaddr } from '@multiformats/multiaddr'

const loopback = ranges('127.0.0.0/8', '::1/128')

/** The ranges in IANA's registries of special-purpose addresses that are not globally reachable. */
const notGlobal = ranges(
  '0.0.0.0/8',
  '10.0.0.0/8',
  '100.64.0.0/10',
  '127.0.0.0/8',
  '169.254.0.0/16',
  '172.16.0.0/12',
  '192.0.0.0/24',
  '192.0.2.0/24',
  '192.168.0.0/16',
  '198.18.0.0/15',
  '198.51.100.0/24',
  '203.0.113.0/24',
  '240.0.0.0/4',
  '::/128',
  '::1/128',
  '64:ff9b:1::/48',
  '100::/64',
  '2001:db8::/32',
  'fc00::/7',
  'fe80::/10'
)

/** Makes the list at its first use: a member that does not listen may never need it. */
function ranges (...all: string[]): () => BlockList {
  let list: BlockList | undefined
  return () => (list ??= listOf(all))
}

/** @param cidrs - such as '10.0.0.0/8' */
export function listOf (cidrs: readonly string[]): BlockList {
  const list = new BlockList()
  for (const cidr of cidrs) {
    const [net = '', bits] = cidr.split('/')
    list.addSubnet(net, Number(bits), net.includes(':') ? 'ipv6' : 'ipv4')
  }
  return list
}

export function isLoopback (address: Multiaddr): boolean {
  const [first] = address.getComponents()
  // a look-up in ranges takes some microseconds, and host() asks for each address that it hears
  return first?.name === 'ip4' ? first.value?.startsWith('127.') === true : isIn(address, loopback())
}

/** Loopback included. */
export function isPrivate (address: Multiaddr): boolean {
  return isIn(address, notGlobal())
}

/** Whether an address begins with an IP that is in one of some ranges. */
export function isIn (address: Multiaddr, list: BlockList): boolean {
  const { name, value } = address.getComponents().find(({ name }) => name !== 'ip6zone') ?? {}
  return (
    value !== undefined && (name === 'ip4' || name === 'ip6') && list.check(value, name === 'ip4' ? 'ipv4' : 'ipv6')
  )
}
