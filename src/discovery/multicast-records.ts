// The records with which members ask for each other and describe themselves; see docs/internals/protocol.md.

import { isLoopback } from '@libp2p/utils'
import { AUTHORITATIVE_ANSWER, encode, type Answer } from 'dns-packet'
import { hash } from 'node:crypto'
import { memberAddresses, parsePeerId } from '../transport/addresses.ts'
import { MAX_ADDRESSES } from '../util/constants.ts'
import type { Packet } from './multicast-packets.ts'
import type { PeerId } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'

/** Precedes an address in a TXT string. Answers on loopback lack it, so that nodes which use `mdns()` ignore them. */
const PREFIX = 'dnsaddr='
/** A TXT string holds 255 bytes. */
const MAX_TXT_BYTES = 255
/** Seconds, RFC 6762 §10. */
const TTL = 120

export interface MemberDescription {
  readonly id: PeerId
  /** Each ends with the peer id. */
  readonly addresses: readonly Multiaddr[]
  /** TXT strings other than addresses. */
  readonly attributes: readonly string[]
}

/**
 * The DNS name under which members of a cluster find each other. libp2p's default is shared by all libp2p programs of a
 * LAN. A hash, because DNS labels are short.
 */
export function serviceTag (cluster: string): string {
  return `_groupcache-${hash('sha256', cluster).slice(0, 16)}._udp.local`
}

export function encodeQuery (name: string): Buffer {
  return encode({ type: 'query', questions: [{ name, type: 'PTR' }] })
}

/** @param isLocal - the answer is sent on loopback */
export function encodeAnswer (tag: string, { id, addresses, attributes }: MemberDescription, isLocal: boolean): Buffer {
  const name = `${id.toString()}.${tag}`
  const texts = addresses
    .map(address => `${isLocal ? '' : PREFIX}${address.toString()}`)
    .filter(text => text.length <= MAX_TXT_BYTES)
    .slice(0, MAX_ADDRESSES)
  const record = (data: readonly string[]): Answer => ({ name, type: 'TXT', ttl: TTL, data: [...data] })
  return encode({
    type: 'response',
    flags: AUTHORITATIVE_ANSWER,
    // a reflector may put each record into another packet, so the addresses never travel without the attributes
    answers: texts.length === 0
      ? []
      : [{ name: tag, type: 'PTR', ttl: TTL, data: name }, record(isLocal ? texts : [...texts, ...attributes])],
    // members of 1.0 look for the attributes here
    additionals: attributes.length === 0 ? [] : [record(attributes)]
  })
}

/**
 * The members that a response describes. Only the name of a record counts: a reflector such as Avahi moves records to
 * other sections, and merges the answers of several members.
 */
export function describedIn ({ answers, additionals }: Packet, tag: string, isLocal: boolean): MemberDescription[] {
  const records = [...answers, ...additionals].filter(record => record.type === 'TXT')
  return [...Map.groupBy(records, ({ name }) => name)].flatMap(([name, own]) => {
    const id = name.endsWith(`.${tag}`) ? parsePeerId(name.slice(0, -tag.length - 1)) : undefined
    if (id === undefined) return []
    const texts = own.flatMap(({ data }) => data.map(String))
    const listed = texts.filter(text => text.startsWith('/') || text.startsWith(PREFIX))
    const usable = listed.filter(text => text.startsWith(PREFIX) !== isLocal).slice(0, MAX_ADDRESSES)
    // anybody on this machine can send anything to the multicast group
    const addresses = memberAddresses(usable.map(text => text.replace(PREFIX, '')), id.toString())
      .filter(address => !isLocal || isLoopback(address))
    // a socket also gets the packets of the other kind of discovery
    if (listed.length > 0 && addresses.length === 0) return []
    return { id, addresses, attributes: texts.filter(text => !listed.includes(text)) }
  })
}
