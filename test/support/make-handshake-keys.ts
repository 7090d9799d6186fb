// A program that makes keys of handshakes while V8 collects its young garbage, at another point each time. It ends unless that deadlocks.

import { getHeapSpaceStatistics } from 'node:v8'
import { handshakeKeys } from '../../src/libp2p/handshake-keys.js'

/** A deadlock comes within the first 30, as a rule. */
const ROUNDS = 200
const KEYS_PER_ROUND = 20
/** Bytes of the young generation that the keys of a round fill. */
const LEFT_FREE = 20_000

const keys = handshakeKeys()
const free = (): number => getHeapSpaceStatistics().find(({ space_name: name }) => name === 'new_space')?.space_available_size ?? 0
const junk: unknown[] = []

for (let round = 0; round < ROUNDS; round++) {
  for (let bytes = free(); bytes > 1.2 * LEFT_FREE; bytes = free()) junk[0] = new Array(Math.min(8_000, (bytes - LEFT_FREE) >> 4))
  junk[0] = new Array(round)
  for (let i = 0; i < KEYS_PER_ROUND; i++) keys.generateX25519KeyPair()
}
