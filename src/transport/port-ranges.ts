// Addresses with a range of ports, such as 0.0.0.0:4001-4016, which several workers of a machine can have in common.

import { ListenError } from '../base/errors.js'
import { isPort, refuse } from '../base/validation.js'
import { MAX_LISTED_ADDRESSES } from '../util/constants.js'
import { parseAddress } from './addresses.js'
import { listenErrorOf } from './error-texts.js'
import type { TransportManager } from '@libp2p/interface-internal'
import type { Multiaddr } from '@multiformats/multiaddr'

/** A range of ports, alone or at the end of an address. */
export const PORT_RANGE = /(?<=^|:|\/tcp\/)(\d+)-(\d+)$/

/**
 * Parses an address into one for each of its ports. Ignores the whitespace and byte order mark that a file or a split
 * string leaves around it.
 *
 * @throws InvalidParametersError
 */
export function parseAddresses (address: string | Multiaddr, what = 'peer'): Multiaddr[] {
  if (typeof address !== 'string') return [parseAddress(address, what)]
  const text = address.trim()
  const [range, first, last] = PORT_RANGE.exec(text) ?? []
  if (range === undefined) return [parseAddress(text, what)]
  const length = Number(last) - Number(first) + 1
  if (![first, last].map(Number).every(isPort) || length < 1 || length > MAX_LISTED_ADDRESSES) {
    refuse(what, `an ascending range of at most ${MAX_LISTED_ADDRESSES} ports, such as 4001-4016`, range)
  }
  return Array.from({ length }, (_, i) => parseAddress(text.replace(PORT_RANGE, String(Number(first) + i)), what))
}

/**
 * Makes a node that is told to listen at the first address of a range take the first one that is free. It tries to
 * listen at each, because a port that was only found to be free might be taken by another worker a moment later.
 */
export function listenInRanges (transports: TransportManager, ranges: readonly Multiaddr[][]): void {
  const listen = transports.listen.bind(transports)
  const rangeOf = (address: Multiaddr): Multiaddr[] | undefined =>
    ranges.find(range => range.length > 1 && range[0]?.equals(address))

  async function listenAtFirstFree (range: Multiaddr[]): Promise<void> {
    for (const address of range) {
      try {
        return await listen([address])
      } catch (err) {
        if (listenErrorOf(err)?.message.includes('EADDRINUSE') !== true) throw err
        if (address !== range.at(-1)) continue
        const reason = `EADDRINUSE: all ${range.length} ports of the range are in use`
        throw new ListenError([{ address: String(range[0]), reason }], err as Error)
      }
    }
  }

  transports.listen = async addresses => {
    await listen(addresses.filter(address => rangeOf(address) === undefined))
    for (const address of addresses) await listenAtFirstFree(rangeOf(address) ?? [])
  }
}
