// One stream of the log, from the creation of its slot to its end. As the leader, a listener removes the changes as
// they come. As the standby, it keeps them until a proof covers them, or until a member asks it for a proof.

import { messageOf } from '../../../cache/model/errors.ts'
import { oncePerTick, pause, within, type Timer } from '../../../cache/runtime/time/clock.ts'
import { FeedSetupError } from '../errors.ts'
import { tagsOfOtherColumns, tagsOfRow, type LoggedRow } from '../schema/row-tags.ts'
import { CommitBacklog, type CommitBatch } from './backlog.ts'
import { Changes } from './changes.ts'
import { MarkWriter } from './marks.ts'
import { HEDGE, TICK } from './timing.ts'
import type { Catalog, Table } from '../schema/catalog.ts'
import type {
  FeedContext, FreshProof, Position, Proof, ProofRequest, Stream, StreamReceiver, StreamStart
} from './ports.ts'

/** A transaction with more tags for one table removes the whole table. */
const MAX_TRANSACTION_TAGS = 1_000
/** For how long a listener leads after it was a member's first choice. */
const LEAD_TIME = 2.5 * TICK
/** The stream has no DDL, so the schema is polled. No proof is given with an older catalog. */
const MAX_CATALOG_AGE = 2 * TICK
/** Ticks, unlike milliseconds, do not pass while the process is paused. */
const MAX_SILENT_TICKS = 20
/** The next batch gathers until a removal is complete, or for this long: a frozen member delays it by seconds. */
const MAX_GATHER_TIME = 20
/**
 * After a removal that has taken `from` milliseconds or more, the next batch waits `factor` times as long, unless it
 * has a mark. Each removal is a message to every member, so a busy database could overload a large or slow cluster.
 */
const BACK_OFF = { from: 5, factor: 4, max: TICK }
const MAX_POLL_INTERVAL = 100

export interface ListenerEvents {
  onStart (): void
  onClear (): void
  /** @param hasStarted - false if the stream could not be opened */
  onEnd (err: Error, hasStarted: boolean): void
}

export class Listener implements StreamReceiver {
  /** Why removals are waiting. */
  problem: string | undefined
  readonly #context: FeedContext
  readonly #events: ListenerEvents
  readonly #stream: Stream
  readonly #marks: MarkWriter
  readonly #backlog = new CommitBacklog()
  /** The other versions of the catalog that readers may still have, and when each was last heard of. */
  readonly #otherVersions = new Map<string, number>()
  /** The tags of the tables that have changed since {@link #mayMissReadersUntil}. */
  readonly #sweptTables = new Set<string>()
  #catalog: Catalog
  #catalogCheckedAt = -Infinity
  #catalogCheck: Promise<void> | undefined
  #start: StreamStart | undefined
  /** Until then, a reader with an older catalog may not have asked this listener yet. Later it names whole tables. */
  #mayMissReadersUntil = Infinity
  #isClosed = false
  #transaction = new Changes(MAX_TRANSACTION_TAGS)
  #clearing: Promise<void> | undefined
  #isRemoving = false
  /** Resolves when all batches so far are removed. */
  #removals: Promise<void> = Promise.resolve()
  #nextBatchAt = -Infinity
  #batchTimer: Timer | undefined
  #leadsUntil = -Infinity
  #silentTicks = 0
  /** When the last row or commit has come. A heartbeat says nothing about the connection that writes the marks. */
  #deliveredAt = -Infinity

  constructor (context: FeedContext, catalog: Catalog, events: ListenerEvents) {
    this.#context = context
    this.#catalog = catalog
    this.#events = events
    this.#marks = new MarkWriter(context)
    this.#stream = context.database.openStream(this)
  }

  get isStreaming (): boolean {
    return this.#start !== undefined && !this.#isClosed
  }

  get isTrusted (): boolean {
    return this.isStreaming && this.#backlog.isTrusted
  }

  get isLeading (): boolean {
    return this.#context.clock.now() < this.#leadsUntil
  }

  get isStalled (): boolean {
    return this.#context.clock.now() - Math.max(this.#marks.awaitedSince, this.#deliveredAt) > HEDGE.streamStall
  }

  /** Takes note of any member's proof. */
  hear (proof: Proof | undefined): void {
    if (!this.isStreaming || proof?.version !== this.#catalog.version) return
    // a stream may begin with the catalog of a former primary, whose log can be longer
    if (this.#catalog.server !== this.#start?.server) return
    this.#backlog.onProof(BigInt(proof.position))
    this.#marks.onRemoved(this.#backlog.removedUpTo)
  }

  /**
   * @param version - that of the asker's catalog
   * @returns undefined unless the stream is trusted
   */
  async prove ({ maxAge, isFirstChoice, mayClear }: ProofRequest, version: string): Promise<FreshProof | undefined> {
    if (!this.isStreaming) return undefined
    const askedAt = this.#context.clock.now()
    const isOtherVersion = version !== this.#catalog.version
    if (isOtherVersion) this.#otherVersions.set(version, askedAt)
    if (isOtherVersion || askedAt - this.#catalogCheckedAt > MAX_CATALOG_AGE) await this.#checkCatalog()
    if (mayClear && !this.isTrusted) {
      await (this.#clearing ??= this.#clear().finally(() => { this.#clearing = undefined }))
    }
    if (!this.isTrusted) return undefined
    if (isFirstChoice) {
      this.#leadsUntil = askedAt + LEAD_TIME
      this.#removeSoon()
    }
    const { position, writtenAt, passedAt } = await this.#marks.pass(maxAge)
    // the schema may have changed meanwhile
    if (!this.#backlog.isTrusted) return undefined
    const age = Math.max(0, askedAt - writtenAt)
    return { position: String(position), version: this.#catalog.version, age, lag: passedAt - writtenAt }
  }

  /** Call this at each tick. @param version - that of this process's catalog, by which a standby learns of DDL */
  tick (version: string): void {
    if (!this.isStreaming) return
    if (++this.#silentTicks > MAX_SILENT_TICKS) return this.onEnd(new Error('the server does not answer on the stream'))
    if (this.#backlog.isOverflowing) return this.onEnd(new Error('too many commits are waiting to be removed'))
    this.#stream.ping()
    if (version !== this.#catalog.version) this.#checkCatalog().catch(this.#noteProblem)
  }

  close (): Promise<void> {
    this.#isClosed = true
    this.#context.clock.clearTimeout(this.#batchTimer)
    this.#marks.rejectAll(new Error('the stream has ended'))
    return this.#stream.close()
  }

  // ---- the stream ----

  onStart (start: StreamStart): void {
    const { clock, maxLag } = this.#context
    this.#start = start
    this.#mayMissReadersUntil = clock.now() + maxLag + MAX_CATALOG_AGE
    this.#backlog.startAt(start.position)
    this.#events.onStart()
  }

  onRow (oid: number, row: LoggedRow): void {
    const now = this.#deliveredAt = this.#context.clock.now()
    const table = this.#findTable(oid)
    const changes = this.#transaction
    if (table === undefined || changes.hasAllRows(table.tag)) return
    if (!changes.has(table.tag) && !this.#sweptTables.has(table.tag)) {
      // the results of a missed reader stay cached until their table changes, which may be much later
      if (now >= this.#mayMissReadersUntil) this.#sweptTables.add(table.tag)
      changes.addRows(table.tag, tagsOfOtherColumns(table))
    }
    changes.addRows(table.tag, tagsOfRow(table, row))
  }

  onTruncate (oid: number): void {
    const table = this.#findTable(oid)
    if (table !== undefined) this.#transaction.addAllRows(table.tag)
  }

  onCommit (position: Position, xid: number, mark: string | undefined): void {
    this.#deliveredAt = this.#context.clock.now()
    this.#backlog.add(position, xid, this.#transaction, mark !== undefined)
    this.#transaction = new Changes(MAX_TRANSACTION_TAGS)
    if (mark !== undefined) {
      this.#marks.onArrival(mark, position)
      // the leader may have been faster
      this.#marks.onRemoved(this.#backlog.removedUpTo)
    }
    this.#removeSoon()
  }

  onHeartbeat (): void {
    this.#silentTicks = 0
  }

  onEnd (err: Error): void {
    if (this.#isClosed) return
    void this.close()
    this.#events.onEnd(err, this.#start !== undefined)
  }

  /** A table that is newer than the catalog may be a partition of any other, so its changes remove all results. */
  #findTable (oid: number): Table | undefined {
    const table = this.#catalog.byOid.get(oid)
    if (table === undefined) this.#transaction.addRows(this.#catalog.tag, [])
    return table
  }

  // ---- removals ----

  readonly #removeSoon = oncePerTick(() => {
    if (this.#isRemoving) return
    this.#isRemoving = true
    this.#removeBatches().catch(this.#fail)
  })

  async #removeBatches (): Promise<void> {
    const { clock, database } = this.#context
    clock.clearTimeout(this.#batchTimer)
    while (this.isStreaming && (this.isLeading || this.#marks.isAnyOpen)) {
      const wait = this.#nextBatchAt - clock.now()
      if (wait > 0 && this.#backlog.hasCommitsWithoutMark) {
        this.#batchTimer = clock.setTimeout(this.#removeSoon, wait)
        break
      }
      const batch = this.#backlog.take()
      if (batch === undefined) break
      // The log is sent before a query sees its commit. A removal at that time would let a reload cache the old row.
      await this.#poll(() => database.areVisible(batch), 'a commit is not visible yet, or a replica is behind')
      const removal = batch.changes.isEmpty ? undefined : this.#remove(batch)
      this.#removals = Promise.all([this.#removals, removal]).then(() => {
        this.#backlog.onRemoved(batch.position)
        this.#marks.onRemoved(this.#backlog.removedUpTo)
      })
      this.#removals.catch(this.#fail)
      if (removal !== undefined) await within(clock, MAX_GATHER_TIME, removal)
    }
    this.#isRemoving = false
  }

  async #remove (batch: CommitBatch): Promise<void> {
    const { cluster, clock } = this.#context
    const begunAt = clock.now()
    await cluster.remove(this.#tagsOf(batch))
    const took = clock.now() - begunAt
    if (took >= BACK_OFF.from) this.#nextBatchAt = clock.now() + Math.min(BACK_OFF.factor * took, BACK_OFF.max)
  }

  /**
   * A reader with another catalog may name rows by a column that this one does not have, so all its results go. A
   * version is removed once more when it is forgotten, because its last reader may have died.
   */
  #tagsOf ({ changes }: CommitBatch): string[] {
    const { clock, maxLag } = this.#context
    this.#otherVersions.delete(this.#catalog.version)
    const tags = [...changes.tags(), ...this.#otherVersions.keys()]
    for (const [version, heardAt] of this.#otherVersions) {
      if (clock.now() - heardAt > maxLag) this.#otherVersions.delete(version)
    }
    return tags
  }

  /** Removes all results, because nobody knows which commits the stream has missed before its start. */
  async #clear (): Promise<void> {
    const { cluster, database } = this.#context
    const { xid } = this.#start as StreamStart
    const catalog = this.#catalog
    await this.#poll(() => database.haveEnded(xid), 'a transaction from before the start of the stream is still open')
    // when the mark has passed, the replicas have those commits too
    const { position } = await this.#marks.pass(0)
    if (this.isTrusted) return
    await cluster.remove([catalog.tag])
    this.#events.onClear()
    this.hear({ position: String(position), version: catalog.version })
  }

  /** After a change of the schema, the stream counts as a new one. So one listener removes all results. */
  #checkCatalog (): Promise<void> {
    this.#catalogCheck ??= this.#readCatalog().finally(() => { this.#catalogCheck = undefined })
    return this.#catalogCheck
  }

  async #readCatalog (): Promise<void> {
    const { database, clock } = this.#context
    const checkedAt = clock.now()
    const catalog = await database.readCatalog(this.#catalog).catch((err: unknown) => {
      if (err instanceof FeedSetupError) this.onEnd(err)
      throw err
    })
    if (catalog.server !== this.#start?.server) return this.onEnd(new Error('another server has become the primary'))
    if (catalog.version !== this.#catalog.version) {
      this.#otherVersions.set(this.#catalog.version, clock.now())
      this.#catalog = catalog
      this.#backlog.startAt(undefined)
      await database.writeMark('').then(position => { this.#backlog.startAt(position) }, this.#fail)
    }
    this.#catalogCheckedAt = checkedAt
  }

  /** Waits for a condition. A query that fails is repeated, because to end the stream would cost all results. */
  async #poll (isMet: () => Promise<boolean>, problem: string): Promise<void> {
    for (let interval = 1; ; interval = Math.min(2 * interval, MAX_POLL_INTERVAL)) {
      if (!this.isStreaming) throw new Error('the stream has ended')
      try {
        if (await isMet()) break
        if (interval === MAX_POLL_INTERVAL) this.problem = problem
      } catch (err) {
        this.#noteProblem(err)
      }
      await pause(this.#context.clock, interval)
    }
    this.problem = undefined
  }

  readonly #noteProblem = (err: unknown): void => { this.problem = messageOf(err) }

  readonly #fail = (err: unknown): void => { this.onEnd(err as Error) }
}
