import { publicKeyFromRaw } from '@libp2p/crypto/keys'
import { peerIdFromPublicKey } from '@libp2p/peer-id'
import { createHash } from 'node:crypto'

/** Of the processes in simulations. */
export const IDS = [
  '12D3KooWLdLSro6nfnw5fz4aEuRzAtNbWzeXTU6Djpx2JSSKApVV',
  '12D3KooWEaLwGvDVhHamgtcNfbdsj2uvvVwSowSGzyckt6qgWipQ',
  '12D3KooWNVH2S1h71gTUTkvVDS6S6UBFDKhPYd28Fn9QYg4WK4gR',
  '12D3KooWBamYyz8YxjvNxmQZXKULnR4huKw6s4SHfhcgZGrAV2J6',
  '12D3KooWHtWAV2iYyDMbxQw2e5fRazFe3UzENhucvw4G9c8bKREc',
  '12D3KooWK9ZEFvzBcDyGD6GBGVgQ6KjnAxYcwMpmoENYPgrK2nRg',
  '12D3KooWAmuNJuU9RPuNj6jU797DXbVL25zXhsRVwnpwZacDTK3g',
  '12D3KooWG47nQXG4qLdpT2iwPE1h8t3mWXiG2C8Yg99x5CkwgNEp',
  '12D3KooWH75wg8srMqvZqjjikUtdSGTdoqCf6GPwBcx2aXpJQDDJ',
  '12D3KooWEeMqRA9MUA46B6rmXXp1FLcjZZxg3T8seA9VHj3wNT4s',
  '12D3KooWEXKZbHpwdE6rAdoeZwgKhuPjmYUX4MmHb1s9RpYsun8K',
  '12D3KooWMJ6i5xW6vfRNSZgKwfdQiUAGMniFVuoR7jFWoVSxPxLu'
] as const

/** The id of a process in a cluster of any size. */
export function idOf (index: number): string {
  return IDS[index] ?? String(peerIdFromPublicKey(publicKeyFromRaw(createHash('sha256').update(`${index}`).digest())))
}
