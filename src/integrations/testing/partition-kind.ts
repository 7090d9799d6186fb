// Apart from network.ts, so that the public types do not depend on libp2p's utilities.

/**
 * How a partition treats traffic to the other side. 'refused': like a firewall that rejects, it resets connections
 * and refuses dials, so that both sides know at once. 'silent': like a pulled cable, it delivers nothing and reports
 * nothing.
 */
export type PartitionKind = 'refused' | 'silent'
