// A feed is an adapter that follows the log of a database, and removes the results whose rows change.

import type { Member } from './group.ts'

/**
 * How this process sees the feed of a database.
 * @see docs/postgres.md
 */
export interface FeedStats {
  /** The name of the database. */
  name: string
  /** `'lapsed'`: this process has had no proof of the feed for `maxLag`, and expires its results twice a second. */
  state: 'starting' | 'live' | 'lapsed'
  /** Milliseconds from a commit to the end of its removal, as last measured, or for which a proof has been overdue. */
  lag: number
  /** `'leader'`: this process follows the log, and removes the results. `'standby'`: it is ready to take over. */
  role: 'leader' | 'standby' | 'none'
  /** How often this process has removed all results, after a gap in the log or a change of the schema. */
  clears: number
  /** Why the feed is delayed or has lapsed. */
  problem?: string | undefined
}

/** What a member needs of a feed. @internal */
export interface Feed {
  /** The feeds of different members ask each other if they have the same id. */
  readonly id: string
  /** Both the question and the answer are JSON. */
  answer (question: never): Promise<unknown>
  /** The member has applied a call of {@link FeedHost.expireByTag}, made by any feed of any member. */
  onExpiry (tag: string): void
  stats (): FeedStats
  /** The member has handed over its values, and says goodbye when this resolves. Never rejects. */
  leave (): Promise<void>
  /** Never rejects. */
  stop (): Promise<void>
  /** The member has started again. */
  restart (): void
}

/** What a feed needs of its member. The member may come from another copy of this package. @internal */
export interface FeedHost {
  readonly isRunning: boolean
  /** The options `enabled` and `maxWriteWait`. */
  readonly isEnabled: boolean
  readonly maxWriteWait: number | undefined
  readonly log: {
    readonly warn: (code: string, message: string) => void
    always (level: 'info' | 'warn', code: string, message: string, fields: Record<string, string>): void
  }
  /** @returns false if the member has a feed with this id */
  add (feed: Feed): boolean
  delete (feed: Feed): void
  /**
   * Asks the feed with this id at another member. Unlike most requests, this does not get a member declared dead whose
   * event loop is blocked.
   *
   * @returns undefined if the member has no such feed
   * @throws when the member has been silent for a second, or after `timeout` milliseconds
   */
  ask<Answer> (member: Member, id: string, question: unknown, timeout: number): Promise<Answer | undefined>
  /**
   * Calls `onStall` once if another member shows no sign of life for `delay` milliseconds, while most others do.
   * @returns a function that ends the watch
   */
  readonly whenStalled: (member: Member, delay: number, onStall: () => void) => () => void
  /** As `group.expireByTag`, in all groups. */
  expireByTag (tag: string): Promise<void>
}
