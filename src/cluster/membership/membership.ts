// Who is in the cluster: the rules. No network, no timers, no randomness of its own: all are handed in.
//
// SWIM (Das, Gupta, Motivala 2002) with Lifeguard's refinements (Dadgar, Phillips, Currey 2017). This file holds what
// this node says of itself and asks of others; verdicts.ts, what it holds of them; detector.ts finds out who is silent.

import { Connector, Redialler } from './connector.js'
import { DeathNotices, Acquaintance, Refutations } from './announcements.js'
import { Detector } from './detector.js'
import { Verdicts } from './verdicts.js'
import { MAX_INCARNATION, isPresent, sameList, saysTheSame, MemberTable } from './member-record.js'
import { Strangers } from './strangers.js'
import { Timers } from './surroundings.js'
import type { MemberRecord } from './member-record.js'
import type { MemberChange } from './verdicts.js'
import type { Clock } from '../../util/clock.js'
import type { Timing } from '../../api/types/groupcache.js'
import type { MembershipTransport } from './surroundings.js'

/** Milliseconds for which a node gathers its new groups before it announces them: at first, and at the most. */
const GROUPS_PAUSE = 50
const MAX_GROUPS_PAUSE = 30_000
/** How many members are told of new groups over a stream of their own, and not by news alone. */
const MAX_TOLD_DIRECTLY = 8

export class Membership {
  readonly #init: MembershipParts
  readonly #table = new MemberTable()
  readonly #timers: Timers
  readonly #detector: Detector
  readonly #verdicts: Verdicts
  readonly #redialler: Redialler
  readonly #acquaintance: Acquaintance
  readonly #refutations: Refutations
  readonly #strangers: Strangers
  #connector: Connector
  #self: MemberRecord
  #isRunning = false
  #isTellingGroups = false
  /** What this node says of itself has changed since it last told all others of itself. */
  #isNews = false
  #groupsPause = GROUPS_PAUSE
  #toldGroupsAt = 0

  constructor (init: MembershipParts) {
    const { clock, random, transport, timing } = init
    this.#init = init
    this.#self = init.self
    const timers = this.#timers = new Timers(clock, random)
    this.#detector = new Detector({
      transport,
      clock,
      timers,
      random,
      timing,
      onAnswer: id => { if (this.#verdicts.answered(id)) this.connected(id) },
      onSilence: id => { this.#verdicts.silent(id) },
      onPeriod: () => { this.#verdicts.tryTheSilent() }
    })
    const publish = (news: MemberRecord): void => { transport.publish(news) }
    const notices = new DeathNotices({ timers, random, publish })
    const strangers = this.#strangers = new Strangers({ transport, timers })
    this.#verdicts = new Verdicts({
      self: init.self.id,
      clock,
      table: this.#table,
      detector: this.#detector,
      notices,
      strangers,
      timing,
      publish,
      onChange: change => {
        this.#onChange(change)
      }
    })
    this.#redialler = new Redialler({
      transport,
      timers,
      random,
      interval: timing.redialInterval,
      dead: () => this.#table.met().flatMap(({ state, id }) => (state === 'dead' ? id : []))
    })
    this.#refutations = new Refutations({
      timers,
      contradict: incarnation => {
        this.#contradict(incarnation)
      }
    })
    this.#acquaintance = new Acquaintance({
      timers,
      random,
      size: () => this.#table.presentCount,
      ask: () => { this.#exchangeWithOne() },
      askSponsor: () => { this.#askSponsor() },
      tell: () => { if (this.#mayBeUnknown()) publish(this.#self) }
    })
    this.#connector = this.#newConnector()
  }

  /** This node's own record; what an exchange begins with. */
  get self (): MemberRecord {
    return this.#self
  }

  /** Peers that members name as present, but that have not spoken to this node yet. */
  get strangers (): string[] {
    return this.#strangers.ids
  }

  /** @param addresses - where this node listens, known only now */
  start (addresses: readonly string[]): void {
    this.#isRunning = true
    this.#connector = this.#newConnector()
    const { groups: _groups, ...initial } = this.#init.self
    const { state, incarnation } = this.#self
    // after a goodbye the others believe only a higher incarnation
    this.#isNews = state === 'left'
    this.#self = {
      ...this.#self,
      ...initial,
      addresses,
      state: 'alive',
      incarnation: this.#isNews ? incarnation + 1 : incarnation
    }
    this.#table.merge(this.#self, this.#init.clock.now())
    this.#acquaintance.announce()
    this.#timers.every(this.#init.timing.exchangeInterval, () => { this.#exchangeWithOne() })
    this.#redialler.start()
    this.#detector.start()
  }

  /** This node has new addresses; a new incarnation carries that to the others. */
  readdress (addresses: readonly string[]): void {
    if (!this.#isRunning || sameList(addresses, this.#self.addresses)) return
    this.#speak({ ...this.#self, addresses, incarnation: this.#self.incarnation + 1 })
  }

  /**
   * Sets this node's groups. One announcement covers groups that begin together. The pause before it doubles each time,
   * and halves for each half minute without news: members of version 0.1 ignore a member that keeps changing.
   *
   * @param groups - see {@link MemberRecord.groups}
   */
  setGroups (groups: string | undefined): void {
    const { groups: _before, ...self } = this.#self
    this.#self = groups === undefined ? self : { ...self, groups }
    if (!this.#isRunning || this.#isTellingGroups) return
    this.#isTellingGroups = true
    const { clock } = this.#init
    this.#groupsPause = Math.max(
      GROUPS_PAUSE,
      this.#groupsPause / 2 ** Math.floor((clock.now() - this.#toldGroupsAt) / MAX_GROUPS_PAUSE)
    )
    this.#timers.after(this.#groupsPause, () => {
      this.#toldGroupsAt = clock.now()
      this.#isTellingGroups = false
      this.#groupsPause = Math.min(2 * this.#groupsPause, MAX_GROUPS_PAUSE)
      if (this.#self.state === 'left') return
      this.#speak({ ...this.#self, incarnation: this.#self.incarnation + 1 })
      // news reaches nobody on a connection that has just opened
      for (const id of this.#detector.order.sample(MAX_TOLD_DIRECTLY, other =>
        this.#init.transport.isConnected(other)
      )) { this.connected(id) }
      this.#acquaintance.announce()
    })
  }

  /** Changes this node's ring position or its lease. Resolves when the connected members have been told. */
  take ({ name, weight, lease = this.#self.lease }: Pick<MemberRecord, 'name' | 'weight' | 'lease'>): Promise<void> {
    if (!this.#isRunning || this.#self.state === 'left') return Promise.resolve()
    const told = this.#tellAll({ ...this.#self, name, weight, lease, incarnation: this.#self.incarnation + 1 })
    this.#init.onChange({ kind: 'update', member: this.#self })
    return told
  }

  /**
   * Tells the others that this node owns nothing any more, because it is about to leave. On its own ring it stays until
   * {@link withdraw}: members that have not heard of it go on asking this node.
   */
  announceWithdrawal (): Promise<void> {
    return this.#tellAll({ ...this.#self, weight: 0, incarnation: this.#self.incarnation + 1 })
  }

  /** Takes this node off its own ring. */
  withdraw (): void { this.#init.onChange({ kind: 'update', member: this.#self }) }

  /** Says goodbye. */
  leave (): Promise<void> {
    return this.#tellAll({ ...this.#self, state: 'left' })
  }

  /**
   * Announces this node's new record by gossip, and directly to each connected member, which then has it for certain.
   */
  async #tellAll (self: MemberRecord): Promise<void> {
    this.#self = self
    this.#table.merge(self, this.#init.clock.now())
    this.#init.transport.publish(self)
    await Promise.allSettled(this.#connected().map(id => this.#init.transport.exchange(id)))
  }

  stop (): void {
    this.#isRunning = this.#isTellingGroups = false
    this.#connector.stop()
    this.#timers.clear()
    this.#acquaintance.stop()
    this.#refutations.stop()
    // nobody tells a stopped node what becomes of the others, so it asks anew when it starts again
    this.#table.clear()
    this.#verdicts.clear()
  }

  /** Alive and suspect members, this one included. */
  present (): MemberRecord[] {
    return this.#table.present()
  }

  /** All records, including those of members that died or left lately. */
  all (): MemberRecord[] {
    return this.#table.all()
  }

  /**
   * What this node sends in an exchange: its own record first, then those of members that it has met. Members that it
   * has not met speak for themselves.
   */
  records (): MemberRecord[] {
    return [this.#self, ...this.#table.met().filter(({ id }) => id !== this.#self.id)]
  }

  get (id: string): MemberRecord | undefined {
    return this.#table.get(id)
  }

  /** The known addresses of a peer, whether or not it is a member. */
  addressesOf (id: string): readonly string[] {
    return [...new Set([...this.#strangers.addressesOf(id), ...this.#table.get(id)?.addresses ?? []])]
  }

  // ---- what others say ----

  /** News from the topic. Only a member itself can say that it is alive or that it leaves. */
  hear (author: string, news: MemberRecord): void {
    if (!this.#isRunning) return
    if (author === this.#self.id) return
    if (news.id === author) {
      if (this.#verdicts.takeOwnWord(news)) this.#acquaintance.spread()
      return
    }
    if (news.state === 'alive' || news.state === 'left') return
    if (news.id !== this.#self.id) this.#verdicts.hearAccusation(author, news)
    // the accusation names an old incarnation: its author has missed this node's later news
    else if (news.incarnation < this.#self.incarnation) this.#refutations.refute(news.incarnation)
    else this.#refute(news)
  }

  /** Takes in the table of a peer, its own record first. */
  learn (from: string, records: readonly MemberRecord[]): void {
    if (!this.#isRunning) return
    let isNew = false
    for (const record of records) {
      if (record.id === this.#self.id) this.#refute(record)
      else if (record.id !== from) isNew = this.#verdicts.takeSecondHand(from, record) || isNew
      // the sponsor may come to know more; any other new peer has just told all that it knows, and strangers that it
      // names are looked up
      else if (this.#verdicts.takeOwnWord(record) && from === this.#verdicts.sponsor) isNew = true
    }
    this.#table.meet(from)
    if (isNew) this.#acquaintance.spread()
    else if (from !== this.#verdicts.sponsor && this.#isBehindSponsor) this.#acquaintance.askOn()
  }

  // ---- what connections say ----

  /** A connection to a peer of this cluster has opened, and we dialled. */
  connected (id: string): void {
    if (!this.#isRunning) return
    // a peer that does not answer is found out when its connection closes; the transport logs why
    this.#init.transport.exchange(id).catch(() => {})
  }

  /** The last connection to a peer has closed. */
  disconnected (id: string): void {
    const record = this.#table.get(id)
    if (!this.#isRunning || record === undefined || !isPresent(record)) return
    this.#connector.recover(id)
    void this.#detector.probe(id)
  }

  // ---- what this node says of itself ----

  /** A peer says something false of this node, or speaks of its previous life. A higher incarnation settles that. */
  #refute (record: MemberRecord): void {
    if (this.#self.state === 'left') return
    if (record.incarnation < this.#self.incarnation) return
    if (record.incarnation === this.#self.incarnation && saysTheSame(record, this.#self)) return
    if (record.state === 'suspect') this.#detector.health.worse()
    if (record.state === 'dead') this.#init.onGivenUp?.()
    this.#refutations.refute(record.incarnation)
  }

  #contradict (incarnation: number): void {
    if (this.#self.state === 'left') return
    this.#speak({
      ...this.#self,
      incarnation: Math.min(Math.max(incarnation, this.#self.incarnation) + 1, MAX_INCARNATION)
    })
  }

  /** Replaces what this node says of itself, here and everywhere. */
  #speak (self: MemberRecord): void {
    this.#self = self
    this.#isNews = true
    this.#table.merge(self, this.#init.clock.now())
    this.#init.onChange({ kind: 'update', member: self })
    this.#init.transport.publish(self)
  }

  // ---- what this node tells and asks ----

  #exchangeWithOne (): void {
    this.#table.forgetDead(this.#init.clock.now())
    const ids = this.#connected()
    const id = ids[Math.floor(this.#init.random() * ids.length)]
    const { sponsor } = this.#verdicts
    // a newcomer learns most from its sponsor, but many newcomers may have the same one
    const isForSponsor =
      sponsor !== undefined && ids.includes(sponsor) && (this.#isBehindSponsor || this.#init.random() < 0.5)
    if (id !== undefined) this.connected(isForSponsor ? sponsor : id)
    // a connection may be lost without a word
    for (const { id } of this.#table.present()) if (id !== this.#self.id) this.#connector.reach(id)
  }

  #askSponsor (): void {
    const sponsor = this.#connectedSponsor
    if (sponsor !== undefined) this.connected(sponsor)
  }

  get #connectedSponsor (): string | undefined {
    const { sponsor } = this.#verdicts
    return sponsor !== undefined && this.#init.transport.isConnected(sponsor) ? sponsor : undefined
  }

  /** Others name members that this node does not know. One table of its sponsor spares it a look-up of each. */
  get #isBehindSponsor (): boolean {
    return this.#strangers.size > 0 && this.#connectedSponsor !== undefined
  }

  #onChange (change: MemberChange): void {
    this.#init.onChange(change)
    if (change.kind === 'join') this.#connector.reach(change.member.id)
  }

  #newConnector (): Connector {
    const { transport, random } = this.#init
    return new Connector({
      transport,
      timers: this.#timers,
      random,
      get: id => this.#table.get(id),
      onDead: id => { this.#verdicts.dead(id, true) },
      onUnreachable: id => { void this.#detector.probe(id) }
    })
  }

  /**
   * Whether some member may lack this node's current record. A member that has swapped tables with this node knows it;
   * one that only just heard of it has not swapped yet.
   */
  #mayBeUnknown (): boolean {
    const wasNews = this.#isNews
    this.#isNews = false
    return (
      wasNews ||
      this.#table
        .present()
        .some(({ id }) => id !== this.#self.id && !(this.#table.hasMet(id) && this.#init.transport.isConnected(id)))
    )
  }

  #connected (): string[] {
    return this.#table
      .present()
      .map(({ id }) => id)
      .filter(id => id !== this.#self.id && this.#init.transport.isConnected(id))
  }
}

/** Everything that the rules get from outside. */
export interface MembershipParts {
  self: MemberRecord
  clock: Clock
  /** From 0 to 1, as Math.random. */
  random: () => number
  transport: MembershipTransport
  timing: Timing
  onChange: (change: MemberChange) => void
  /** Called when another member has given this node up, before this node contradicts that. @default nobody is told */
  onGivenUp?: () => void
}
