// The state of one stream, without clock or I/O: the commits that still have to be removed, and whether the stream has
// a gap before it. A standby keeps each commit here until a proof shows that the leader has removed it.

import { Changes } from './changes.ts'
import type { Commits, Position } from './ports.ts'

/** The tags for each table in a batch. A standby takes over with a second of commits, which should stay exact. */
const MAX_BATCH_TAGS = 10_000
/** Later commits share the last segment, so a proof drops them only all together. */
const MAX_SEGMENTS = 256
/** Minutes of a busy database. A backlog grows so long only while a replica is down. */
const MAX_COMMITS = 1_000_000

export interface CommitBatch extends Commits {
  readonly changes: Changes
}

/** The commits up to a mark. The position of each proof is that of a mark, so a proof covers whole segments. */
interface Segment extends CommitBatch {
  position: Position
  readonly xids: number[]
  endsWithMark: boolean
}

export class CommitBacklog {
  #segments: Segment[] = []
  /** The stream has all commits after this position, as tags of the present catalog. */
  #start: Position | undefined
  #isTrusted = false
  #removedUpTo: Position = 0n

  /** Whether all commits before the start are known to be removed. */
  get isTrusted (): boolean {
    return this.#isTrusted
  }

  /** All commits from the start to this position are removed, by this listener or another. */
  get removedUpTo (): Position {
    return this.#removedUpTo
  }

  get isOverflowing (): boolean {
    return this.#segments.reduce((sum, { xids }) => sum + xids.length, 0) > MAX_COMMITS
  }

  /** Whether there are commits, and no mark among them, for which a proof would be waiting. */
  get hasCommitsWithoutMark (): boolean {
    return this.#segments[0]?.endsWithMark === false
  }

  /** Call this when the stream begins, and when the catalog changes. @param position - undefined until it is known */
  startAt (position: Position | undefined): void {
    this.#start = position
    this.#isTrusted = false
  }

  add (position: Position, xid: number, changes: Changes, isMark: boolean): void {
    if (position <= this.#removedUpTo) return
    let last = this.#segments.at(-1)
    if (last === undefined || (last.endsWithMark && this.#segments.length < MAX_SEGMENTS)) {
      last = { position, xids: [], changes: new Changes(MAX_BATCH_TAGS), endsWithMark: isMark }
      this.#segments.push(last)
    }
    last.position = position
    last.endsWithMark = isMark
    last.changes.merge(changes)
    if (!changes.isEmpty) last.xids.push(xid)
  }

  /** Takes out all commits. The caller removes them, and reports that to {@link onRemoved}, batch by batch. */
  take (): CommitBatch | undefined {
    const segments = this.#segments.splice(0)
    const last = segments.pop()
    if (last === undefined) return undefined
    for (const { changes } of segments) last.changes.merge(changes)
    return { ...last, xids: [...segments, last].flatMap(({ xids }) => xids) }
  }

  onRemoved (position: Position): void {
    if (position > this.#removedUpTo) this.#removedUpTo = position
    this.#segments = this.#segments.filter(segment => segment.position > position)
  }

  /** Every commit up to this position is removed, also those before the start. */
  onProof (position: Position): void {
    if (this.#start !== undefined && position >= this.#start) this.#isTrusted = true
    this.onRemoved(position)
  }
}
