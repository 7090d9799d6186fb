// The feed in one process, from a start of its member to the stop. It listens if it is chosen, asks for proofs that all
// commits are removed, and expires the results of the database while it has none.

import { messageOf, notStarted, show } from '../../../cache/model/errors.ts'
import { singleFlight } from '../../../cache/runtime/async/single-flight.ts'
import { every, pause, within } from '../../../cache/runtime/time/clock.ts'
import { FeedSetupError, FeedUnavailableError } from '../errors.ts'
import { tagsOfRead } from '../schema/declarations.ts'
import { askInTurn } from './ask-in-turn.ts'
import { Deadline } from './deadline.ts'
import { ListenerHost } from './listener-host.ts'
import { Roles, idOf } from './roles.ts'
import { HEDGE, TICK } from './timing.ts'
import type { FeedStats } from '../../../cache/model/types/feed.ts'
import type { Member } from '../../../cache/model/types/group.ts'
import type { Warn } from '../../../cache/runtime/process/warnings.ts'
import type { Catalog } from '../schema/catalog.ts'
import type { RowsRead } from '../types.ts'
import type { FeedAnswer, FeedContext, FreshProof, Proof, ProofRequest, FeedQuestion, FeedStatus } from './ports.ts'

/** For how long a stopping listener waits for its successor. */
const MAX_LEAVE_TIME = 3_000
/** Between two attempts of a call that waits. */
const RETRY_DELAY = 50
/**
 * A lapsed process skips its expiry if any member has sent one within this time, because each expiry is a message to
 * every member. The time is less than a tick, so that a process does not skip after its own expiry.
 */
const MIN_EXPIRY_INTERVAL = 0.8 * TICK

export class Follower {
  readonly #context: FeedContext
  readonly #roles: Roles
  readonly #deadline: Deadline
  readonly #listener: ListenerHost
  readonly #stopTicks: () => void
  /** The questions for the status of a listener whose proof is slow, by its peer id. */
  readonly #streamChecks = new Map<string, Promise<unknown>>()
  #catalog: Catalog
  #catalogChange: Promise<void> | undefined
  /** 'created': the member has not met its cluster yet. */
  #phase: 'created' | 'running' | 'leaving' | 'stopped' = 'created'
  #state: FeedStats['state'] = 'starting'
  #proof: Proof | undefined
  /** When a listener has last confirmed the catalog, in real time. */
  #confirmedAt = -Infinity
  /** When any member has last expired the results, in real time. */
  #expiredAt = -Infinity
  #lag = 0
  /** What has gone wrong since the last proof. */
  #problem: string | undefined

  constructor (context: FeedContext, catalog: Catalog) {
    const { clock, maxLag } = context
    this.#context = context
    this.#catalog = catalog
    this.#roles = new Roles(() => this.#status, maxLag)
    this.#deadline = new Deadline(maxLag, clock.now())
    // a proof from another listener makes the new stream trusted
    this.#listener = new ListenerHost(context, () => { void this.#ask(0) })
    this.#stopTicks = every(clock, TICK, () => { this.#tick() })
  }

  get catalog (): Catalog {
    return this.#catalog
  }

  /** See PostgresFeed.tags. */
  tags (rows: RowsRead, warn: Warn): string[] {
    const { clock, maxLag } = this.#context
    return tagsOfRead(this.#catalog, rows, clock.now() - this.#confirmedAt < maxLag, warn)
  }

  /** Resolves after the first proof, or else when the results have expired. @throws FeedSetupError */
  async start (): Promise<void> {
    if (this.#phase !== 'created') return
    this.#phase = 'running'
    if (!this.#context.isEnabled) return
    this.#deadline.onProof(this.#now())
    this.#updateRole()
    if (await this.#prove(this.#deadline.end) || this.#phase !== 'running') return
    if (this.#listener.failure instanceof FeedSetupError) throw this.#listener.failure
    await this.#lapse()
  }

  /**
   * Without a proof, this removes all results: `staleWhileRevalidate` would serve those that have only expired.
   * @param commit - 'own': the caller knows that there is a commit. Otherwise nothing is removed in an outage
   */
  async sync (commit: 'own' | 'other'): Promise<void> {
    const { database, cluster, isEnabled, maxLag } = this.#context
    const end = isEnabled ? Math.max(this.#deadline.end, this.#now() + TICK) : this.#now() + maxLag
    if (await this.#prove(end)) return
    if (this.#phase === 'stopped') throw notStarted()
    let hasCommits = commit === 'own'
    try {
      const position = await database.writeMark('')
      hasCommits = true
      for (const limit = this.#now() + maxLag; !await database.areVisible({ position, xids: [] });) {
        if (this.#now() > limit) throw new Error('a replica is more than maxLag behind')
        await pause(this.#context.clock, RETRY_DELAY)
      }
    } catch (cause) {
      // the primary has the caller's commit, even if it is down now
      if (commit === 'own' && !database.hasReplicas) return
      const problem = `cached results of the database ${show(this.#catalog.name)} may be outdated`
      throw new FeedUnavailableError(`${problem}: ${messageOf(cause)}`, { cause })
    } finally {
      if (hasCommits) await cluster.remove([this.#catalog.tag])
    }
  }

  /** Waits briefly for a proof, and removes nothing. Never rejects. */
  async tryToSync (): Promise<void> {
    await this.#prove(this.#now() + TICK)
  }

  async answer (question: FeedQuestion): Promise<FeedAnswer> {
    this.#roles.onStatus(question.from, question.status, this.#now())
    if (!question.status.isFollowing) this.#updateRole()
    return { ...await this.#listener.answer(question), status: this.#status }
  }

  onExpiry (tag: string): void {
    if (tag === this.#catalog.tag) this.#expiredAt = this.#context.clock.now()
  }

  stats (): FeedStats {
    const { role, clears } = this.#listener
    const overdue = this.#deadline.overdue(this.#now())
    const problem = overdue > 0 || this.#state !== 'live' ? this.#reason : this.#listener.failure?.message
    const lag = Math.round(Math.max(this.#lag, overdue))
    return { name: this.#catalog.name, state: this.#state, lag, role, clears, ...problem !== undefined && { problem } }
  }

  /** Hands the stream over. The last follower expires the results, because nobody keeps their deadline after it. */
  async leave (): Promise<void> {
    const { clock, cluster, isEnabled } = this.#context
    if (this.#phase !== 'running') return
    this.#phase = 'leaving'
    if (!isEnabled) return
    const since = this.#now()
    for (let hasToldAll = false; ; hasToldAll = true) {
      this.#roles.setMembers(cluster.members())
      const asked = hasToldAll ? this.#roles.chosen(this.#now()) : this.#roles.others
      await within(clock, TICK, Promise.all(asked.map(member => this.#send(member))))
      const now = this.#now()
      if (!this.#listener.isTrusted || this.#roles.isRelieved(since, now) || now - since > MAX_LEAVE_TIME) break
      await pause(clock, RETRY_DELAY)
    }
    if (!this.#roles.hasOtherFollower) await within(clock, MAX_LEAVE_TIME, this.#expire())
  }

  async stop (): Promise<void> {
    this.#phase = 'stopped'
    this.#stopTicks()
    await Promise.all([this.#listener.close(), this.#context.database.close()])
  }

  get #status (): FeedStatus {
    const isFollowing = this.#context.isEnabled && this.#phase === 'running'
    const { canListen, isTrusted, isStalled } = this.#listener
    return { isFollowing, isWilling: isFollowing && canListen, isTrusted, isStalled }
  }

  /** Why there is no proof. A listener that waits does not answer, and one that has failed is not asked. */
  get #reason (): string | undefined {
    return this.#listener.failure?.message ?? this.#problem ?? this.#listener.problem
  }

  #now (): number {
    return this.#deadline.now(this.#context.clock.now(), () => this.#roles.hasOtherFollower)
  }

  #tick (): void {
    const now = this.#now()
    if (!this.#context.isEnabled || this.#phase === 'created') return
    const isExpiryDue = this.#state === 'lapsed'
      ? this.#context.clock.now() - this.#expiredAt >= MIN_EXPIRY_INTERVAL
      : now > this.#deadline.end
    if (isExpiryDue) void this.#lapse()
    this.#listener.tick(this.#catalog.version)
    this.#updateRole()
    void this.#ask(TICK)
    for (const member of this.#roles.due(now)) void this.#send(member).then(() => { this.#updateRole() })
  }

  #updateRole (): void {
    this.#roles.setMembers(this.#context.cluster.members())
    if (this.#phase !== 'running' || !this.#context.isEnabled) return
    if (this.#roles.shouldListen(this.#listener.isOpen, this.#now())) this.#listener.open(this.#catalog)
    else void this.#listener.close()
  }

  // ---- proofs ----

  /** @returns whether a proof of all commits so far has come before `end` */
  async #prove (end: number): Promise<boolean> {
    const { clock, cluster } = this.#context
    let attempt: Promise<boolean> | undefined
    do {
      if (attempt === undefined) this.#roles.setMembers(cluster.members())
      attempt ??= this.#ask(0)
      // in steps, because a pause of this process postpones the end
      const isProven = await within(clock, TICK, attempt)
      if (isProven === true) return true
      if (isProven === false) {
        if (!this.#roles.mayProve(this.#now())) return false
        attempt = undefined
        await pause(clock, RETRY_DELAY)
        this.#updateRole()
      }
    } while (this.#now() < end && this.#phase !== 'stopped')
    return false
  }

  /** One attempt to get a proof. Never rejects. */
  async #ask (maxAge: number): Promise<boolean> {
    if (this.#phase === 'created' || this.#phase === 'stopped') return false
    const [askedAt, realAskedAt] = [this.#now(), this.#context.clock.now()]
    const proof = await this.#findProof(maxAge)
    if (proof === undefined || !await this.#adoptVersion(proof.version)) return false
    if (this.#proof?.version !== proof.version || BigInt(proof.position) > BigInt(this.#proof.position)) {
      this.#proof = { position: proof.position, version: proof.version }
    }
    this.#listener.hear(this.#proof)
    this.#deadline.onProof(askedAt - proof.age)
    this.#confirmedAt = Math.max(this.#confirmedAt, realAskedAt)
    this.#lag = proof.lag
    if (this.#now() <= this.#deadline.end) this.#onLive()
    return true
  }

  async #findProof (maxAge: number): Promise<FreshProof | undefined> {
    const roles = this.#roles
    const listeners = roles.listeners(this.#now())
    const proof = await askInTurn(listeners, (member, index, hedge) =>
      this.#send(member, { maxAge, isFirstChoice: index === 0, mayClear: false }, hedge))
    if (proof !== undefined) return proof

    // A listener that is no longer chosen may still have the only trusted stream. The next attempt would ask it.
    // The time between two questions to a member doubles, or else all would ask all in each tick of an outage.
    const asked = new Set(listeners.map(idOf))
    const unheard = roles.unheardSince((this.#deadline.provenAt + this.#now()) / 2)
    await Promise.all(unheard.filter(member => !asked.has(idOf(member))).map(member => this.#send(member)))
    if (roles.mayHaveTrusted(this.#now())) return undefined
    return askInTurn(roles.chosen(this.#now()), (member, index) =>
      this.#send(member, { maxAge, isFirstChoice: index === 0, mayClear: true }))
  }

  /** Never rejects. @param onLate - called once if the proof is late */
  async #send (member: Member, request?: ProofRequest, onLate?: () => void): Promise<FreshProof | undefined> {
    const { cluster, self } = this.#context
    const question = { from: self, status: this.#status, version: this.#catalog.version, proof: this.#proof, request }
    const open = { isLate: false }
    const onEnd = this.#roles.onQuestion(member, open)
    const stopWatching = request && this.#whenLate(member, request, () => {
      onLate?.()
      open.isLate = true
    })
    try {
      const answer = await (member.self ? this.answer(question) : cluster.ask(member, question))
      this.#roles.onStatus(idOf(member), answer?.status, this.#now())
      this.#problem = answer?.problem ?? this.#problem
      return answer?.proof
    } catch (err) {
      this.#roles.onSilence(member, this.#now())
      this.#problem ??= `${member.name} does not answer: ${messageOf(err)}`
      return undefined
    } finally {
      onEnd()
      stopWatching?.()
    }
  }

  /**
   * Calls `onLate` at most once. A request that accepts an older proof waits that much longer for a stall.
   * @returns a function that ends the watch
   */
  #whenLate (member: Member, { maxAge, isFirstChoice }: ProofRequest, onLate: () => void): () => void {
    const { cluster, clock, maxLag } = this.#context
    const watches = new DisposableStack()
    const report = (): void => {
      if (watches.disposed) return
      watches.dispose()
      onLate()
    }
    watches.adopt(clock.setTimeout(report, HEDGE.shareOfMaxLag * maxLag), timer => { clock.clearTimeout(timer) })
    if (!member.self) watches.defer(cluster.whenStalled(member, HEDGE.stall + maxAge, report))
    const checkStream = async (): Promise<void> => {
      await singleFlight(this.#streamChecks, idOf(member), () => this.#send(member))
      if (this.#roles.isStalled(member)) report()
    }
    if (isFirstChoice) watches.defer(every(clock, HEDGE.stall + maxAge, () => { void checkStream() }))
    return () => { watches.dispose() }
  }

  /** A process names rows only by a catalog that a listener has. @returns whether it has this version now */
  async #adoptVersion (version: string): Promise<boolean> {
    try {
      if (version !== this.#catalog.version) {
        this.#catalogChange ??= this.#changeCatalog(version).finally(() => { this.#catalogChange = undefined })
      }
      await this.#catalogChange
      return version === this.#catalog.version
    } catch (err) {
      this.#problem = messageOf(err)
      return false
    }
  }

  async #changeCatalog (version: string): Promise<void> {
    const { database, cluster } = this.#context
    const former = this.#catalog
    const catalog = await database.readCatalog(former)
    if (catalog.version !== version) throw new Error('the listener has another schema, or follows another server')
    this.#catalog = catalog
    // the listeners soon forget the former version
    await cluster.remove([former.version])
  }

  // ---- lapses ----

  #onLive (): void {
    const { name } = this.#catalog
    if (this.#state === 'lapsed') {
      const message = `the feed of the database ${show(name)} works again`
      this.#context.log.always('info', 'GROUPCACHE_FEED_RESUMED', message, { database: name })
    }
    this.#state = 'live'
    this.#problem = undefined
  }

  #lapse (): Promise<void> {
    const { name } = this.#catalog
    if (this.#state !== 'lapsed') {
      const problem = this.#problem = this.#reason ?? 'no member has removed its commits in time'
      const message = `the feed of the database ${show(name)} has lapsed, so its results expire twice a second`
      this.#context.log.always('warn', 'GROUPCACHE_FEED_LAPSED', `${message}: ${problem}`, { database: name })
    }
    this.#state = 'lapsed'
    return this.#expire()
  }

  /** Never rejects: in a lapse, the next tick tries again. */
  #expire (): Promise<void> {
    return this.#context.cluster.expire(this.#catalog.tag).catch((err: unknown) => { this.#problem ??= messageOf(err) })
  }
}
