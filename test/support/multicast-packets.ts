// Packets of multicast DNS that no encoder makes.

/** @param counts - of questions, answers, authorities and additionals, as the packet says; `parts` are what it has */
export function packetOf (
  counts: readonly [number, number, number, number],
  ...parts: Array<readonly number[] | Uint8Array>
): Buffer {
  const header = Buffer.alloc(12)
  header.writeUInt16BE(0x8400, 2)
  counts.forEach((count, i) => header.writeUInt16BE(count, 4 + 2 * i))
  return Buffer.concat([header, ...parts.map(part => Uint8Array.from(part))])
}

/**
 * A TXT record that claims to be longer than its packet. Who believes that goes on at the first byte: there is a label
 * that covers the header, and then the same record.
 */
export function endlessRecord (records: number): Buffer {
  const packet = packetOf([0, records, 0, 0], [0, 0, 16, 0, 1, 0, 0, 0, 0, 0xff, 0xff], new Uint8Array(1_377))
  packet[0] = 11
  return packet
}
