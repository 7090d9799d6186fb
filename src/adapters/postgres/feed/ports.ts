// What a feed needs of the database and the cluster, and the messages between the feeds of two members.

import type { FeedHost } from '../../../cache/model/types/feed.ts'
import type { Member } from '../../../cache/model/types/group.ts'
import type { Clock } from '../../../cache/runtime/time/clock.ts'
import type { Catalog } from '../schema/catalog.ts'
import type { LoggedRow } from '../schema/row-tags.ts'

/** A position in the write-ahead log. */
export type Position = bigint

export interface Commits {
  /** The end of the last of them. */
  readonly position: Position
  /** The ids of the transactions, in 32 bits. */
  readonly xids: readonly number[]
}

export interface StreamStart {
  /** The stream has every commit after this position. */
  readonly position: Position
  /** Each transaction that has committed before has a lower id. It may not be visible yet. */
  readonly xid: bigint
  /** As {@link Catalog.server}. */
  readonly server: string
}

/** The changes of a transaction come right before its commit. */
export interface StreamReceiver {
  onStart (start: StreamStart): void
  /** Called for the old and for the new version of a changed row. */
  onRow (table: number, row: LoggedRow): void
  onTruncate (table: number): void
  /** @param mark - the text of {@link Database.writeMark}, if that has made the commit */
  onCommit (position: Position, xid: number, mark: string | undefined): void
  /** Called for any message from the server. */
  onHeartbeat (): void
  /** @param err - a FeedSetupError if the server has refused the stream */
  onEnd (err: Error): void
}

export interface Stream {
  /** Asks for a heartbeat, and lets the server delete the log so far. */
  ping (): void
  /** Drops the slot. Never rejects. */
  close (): Promise<void>
}

/** Each query rejects if it takes too long. */
export interface Database {
  /** The same for all processes that have the same publication and replicas. */
  readonly setupId: string
  readonly hasReplicas: boolean
  /**
   * Reads the first catalog.
   * @param mayListen - also checks that the servers have all that a listener needs
   * @throws FeedSetupError, FeedUnavailableError
   */
  open (mayListen: boolean): Promise<Catalog>
  /** @returns `known` itself if the schema has not changed */
  readCatalog (known: Catalog): Promise<Catalog>
  /** Creates a temporary slot, which waits until the open write transactions have ended. */
  openStream (receiver: StreamReceiver): Stream
  /** Commits a message that changes no row. @returns a position after all earlier commits */
  writeMark (text: string): Promise<Position>
  /** Whether a query sees these commits, on the primary and on each replica. */
  areVisible (commits: Commits): Promise<boolean>
  /** Whether all transactions up to this one have ended. */
  haveEnded (xid: bigint): Promise<boolean>
  /** Never rejects. */
  close (): Promise<void>
}

export interface FeedCluster {
  members (): readonly Member[]
  /** As {@link FeedHost.ask}. */
  ask (member: Member, question: FeedQuestion): Promise<FeedAnswer | undefined>
  readonly whenStalled: FeedHost['whenStalled']
  /** Removes the tags in all groups of all members. */
  remove (tags: readonly string[]): Promise<void>
  expire (tag: string): Promise<void>
}

export interface FeedContext extends Pick<FeedHost, 'log' | 'isEnabled'> {
  /** The peer id of this member. */
  readonly self: string
  readonly database: Database
  readonly cluster: FeedCluster
  readonly clock: Clock
  readonly maxLag: number
}

/** Says that every commit up to a position has removed its results at all members. */
export interface Proof {
  /** In decimal digits. */
  readonly position: string
  /** {@link Catalog.version}. A proof means nothing to a listener with another version. */
  readonly version: string
}

export interface FreshProof extends Proof {
  /** It covers each commit that was this many milliseconds old when the question arrived. */
  readonly age: number
  /** The milliseconds from the commit of its mark to the end of all earlier removals. */
  readonly lag: number
}

export interface FeedStatus {
  /** The member keeps the deadline of `maxLag`: it has caching turned on, and is not stopping. */
  readonly isFollowing: boolean
  /** It also has a stream, or would open one. */
  readonly isWilling: boolean
  /** It has a stream, and every commit before the start of that stream is known to be removed. */
  readonly isTrusted: boolean
  /** Its stream should have delivered a mark, but delivers nothing. The connection may be lost without an error. */
  readonly isStalled: boolean
}

export interface ProofRequest {
  /** The greatest {@link FreshProof.age} that the asker accepts. */
  readonly maxAge: number
  /** No other listener was asked first, so this one should remove each change at once. */
  readonly isFirstChoice: boolean
  /** No member has a trusted stream, so the listener should remove all results, and trust its own from then on. */
  readonly mayClear: boolean
}

export interface FeedQuestion {
  /** The asker's peer id. */
  readonly from: string
  readonly status: FeedStatus
  /** The version of the catalog by which the asker names rows. */
  readonly version: string
  /** The newest that the asker has. */
  readonly proof: Proof | undefined
  /** Without it, the asker only wants the status. */
  readonly request: ProofRequest | undefined
}

export interface FeedAnswer {
  readonly status: FeedStatus
  readonly proof: FreshProof | undefined
  /** What has last gone wrong at this member. */
  readonly problem: string | undefined
}
