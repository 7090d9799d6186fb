// Reports what happens at a node to everyone who watches it: the metrics, the operator's log and the live page.

import { rootCauseOf, show } from '../model/errors.ts'
import { shownTag } from '../model/shown-names.ts'
import { DAY, DISMISS, FIGURES, PAST, TAGGED, type TaggedQuestion } from '../rpc/messages/cluster.ts'
import { inspect, type KeyReport } from './inspection.ts'
import { NodeFigures, type Monitored } from './node-figures.ts'
import { nodeMetrics, type NodeMetrics } from './node-metrics.ts'
import { OperatorLog } from './operator-log.ts'
import { searchTag, taggedPage, type TagSearch } from './tag-search.ts'
import type { Member } from '../model/types/group.ts'
import type { Mismatch } from '../model/types/groupcache.ts'
import type { WideRemoval } from '../write/logs/removal-log.ts'
import type { RingCore } from '../member/ring-core.ts'
import type { StaleAnswers } from '../read/group-state.ts'
import type { Figures } from '../stats/index.ts'
import type { FiguresQuestion } from '../rpc/wire/figures.ts'

/** Least milliseconds between two warnings that a group serves stale values: a database may fail on and off. */
const STALE_WARNING_INTERVAL = 60_000
/** Least milliseconds between two warnings of mismatches in a group, and the most tags that one lists. */
const MISMATCH_WARNING_INTERVAL = 60_000
const MAX_SHOWN_TAGS = 10
/** Milliseconds that a leaving member waits for another one to accept its chart history. */
const HISTORY_TIMEOUT = 1_000

export class Monitor {
  readonly log: OperatorLog
  readonly figures: NodeFigures
  readonly metrics: NodeMetrics | undefined
  readonly #node: Monitored
  /** A member that is leaving does not log the others, which often stop with it. */
  #isLeaving = false
  #hasWarnedOfQuorum = false
  /** The groups that were recently named in a warning of a mismatch. */
  readonly #mismatched = new Set<string>()

  constructor (node: Monitored) {
    const { settings, metrics, clock } = node
    this.#node = node
    this.log = new OperatorLog({ ...settings, clock })
    this.figures = new NodeFigures(node, this.log)
    this.metrics = metrics && nodeMetrics(metrics, this.figures, node)
  }

  /** Registers the handlers of the requests that other monitors send. */
  handleRequests ({ answerers, view }: RingCore): void {
    answerers
      .on(FIGURES, (_peer, question) => this.figures.report(question))
      .on(TAGGED, (_peer, question) => taggedPage(this.#node.groups, question))
      .on(DAY, (peer, day) => {
        view.checkMember(peer)
        this.figures.day.merge(day)
      })
      .on(PAST, (peer, { departed = [] }) => {
        view.checkMember(peer)
        this.figures.departed.add(departed, this.#node.clock.now())
      })
      .on(DISMISS, (peer, member) => {
        view.checkMember(peer)
        this.figures.events.record('dismiss', member)
      })
  }

  observeWrites ({ coherence }: RingCore): void {
    const { metrics } = this
    if (metrics !== undefined) coherence.calls.durations.onWait = ms => { metrics.writeEnded(ms) }
  }

  start (): void {
    this.#isLeaving = false
    this.figures.start()
  }

  onMember (kind: 'join' | 'leave' | 'fail', member: Member): void {
    const { members } = this.#node.cache
    this.metrics?.event(kind)
    const replaced = this.figures.events.record(kind, { ...member, id: member.peerId.toString() })
    if (this.#isLeaving) return
    this.log.member(kind, member, replaced, members.length, members.filter(({ weight }) => weight > 0).length)
  }

  onRing (): void {
    const { view } = this.#node.cluster()
    this.metrics?.event('ring_change')
    this.#checkQuorumSize(view.ownerCount)
    for (const member of view.members) {
      const id = member.peerId.toString()
      const replaced = this.figures.events.onRing(id, view.ringNameOf(id), member.self)
      if (replaced !== undefined && !this.#isLeaving) this.log.member('join', member, replaced, view.size)
    }
  }

  onQuorum (isHeld: boolean): void {
    const { quorum } = this.#node.settings
    if (quorum !== undefined && !this.#isLeaving) this.log.quorum(quorum, isHeld)
  }

  /** Warns each time that the cluster grows so large that both sides of a partition could have the quorum. */
  #checkQuorumSize (owners: number): void {
    const { quorum = Infinity } = this.#node.settings
    const isTooSmall = owners >= 2 * quorum
    if (isTooSmall && !this.#hasWarnedOfQuorum) this.log.smallQuorum(quorum, owners)
    this.#hasWarnedOfQuorum = isTooSmall
  }

  /** Returns the callback by which a group reports that it serves stale values, or (undefined) fresh ones again. */
  staleReporter (group: string): (outage: StaleAnswers | undefined) => void {
    let last: StaleAnswers | undefined
    let warnedAt = -Infinity
    return outage => {
      const { since, reason } = (outage ?? last) as StaleAnswers
      const isOver = outage === undefined
      last = outage
      this.#node.cache.safeDispatchEvent('group:old', { detail: { group, since: new Date(since), reason, isOver } })
      const now = Date.now()
      if (!isOver && now - warnedAt >= STALE_WARNING_INTERVAL) {
        warnedAt = now
        const text = `group ${show(group)} is serving stale values, because its loads have failed since ` +
          `${new Date(since).toISOString()}: ${rootCauseOf(reason)}`
        this.log.always('warn', 'GROUPCACHE_OLD_VALUES', text, { group })
      } else if (isOver && warnedAt >= since) {
        const text = `group ${show(group)} is loading fresh values again, after ${Math.ceil((now - since) / 1_000)} s`
        this.log.always('info', 'GROUPCACHE_NEW_VALUES', text, { group })
      }
    }
  }

  /** Reports a cached value that the option `verify` has found to differ from the database. */
  readonly onMismatch = (mismatch: Mismatch, key: string): void => {
    const { cache, clock } = this.#node
    const { group, tags, age, path } = mismatch
    cache.safeDispatchEvent('group:mismatch', { detail: mismatch })
    if (this.#mismatched.has(group)) return
    this.#mismatched.add(group)
    clock.setTimeout(() => this.#mismatched.delete(group), MISMATCH_WARNING_INTERVAL)
    const more = tags.length > MAX_SHOWN_TAGS ? ` and ${tags.length - MAX_SHOWN_TAGS} more` : ''
    const listed = tags.slice(0, MAX_SHOWN_TAGS).map(tag => JSON.stringify(shownTag(tag, key))).join(', ') + more
    const text = `a cached value of group ${show(group)} differs from the database` +
      `${path === '' ? '' : ` at ${path}`}, and no removal has reached it. It is ${Math.round(age / 1_000)} s old, ` +
      'and has ' + (tags.length === 0 ? 'no tags' : `the tags ${listed}`)
    this.log.always('warn', 'GROUPCACHE_MISMATCH', text, { group })
  }

  /** Whether any member has declared the keys of a group private. */
  readonly hasPrivateKeys = (group: string): boolean => this.#node.cluster().view.ringOf(group).hasPrivateKeys

  /** Whether a member has a group, as far as this node has heard. */
  hasGroup (id: string, group: string): boolean {
    return this.#node.cluster().view.ringOf(group).isAt(id)
  }

  /** Whether the keys of a group are the encoded arguments of a memoized function. */
  hasCallKeys (group: string): boolean {
    return this.#node.cluster().view.ringOf(group).memoized === 'arguments'
  }

  /** The weight that a member will have, while it waits for a ring position. */
  pendingWeightOf (id: string): number | undefined {
    return this.#node.cluster().view.pendingWeightOf(id)
  }

  /** Finds up to `limit` values of the cluster that have a tag. */
  searchTag (search: Omit<TaggedQuestion, 'from'>, limit: number): Promise<TagSearch> {
    return searchTag(this.#node, search, limit)
  }

  /** Asks a member for its figures. */
  async figuresOf (id: string, question: FiguresQuestion): Promise<Figures> {
    const { view, core } = this.#node.cluster()
    if (id === view.self) return this.figures.report(question)
    return core.network.peer(id).call(FIGURES, question)
  }

  /** Describes the value of a key, or why it is missing. @param member - one that has the value, or else its owner */
  inspect (group: string, key: string, member: string): Promise<KeyReport> {
    const { groups, borrowedGroups } = this.#node
    // a member that has just left reports no figures
    return inspect(groups.get(group) ?? borrowedGroups.get(group), key, member, (id, asked) =>
      this.figuresOf(id, { past: false, keys: [{ group, key: asked }] }).catch(() => undefined))
  }

  /** The member that is responsible for a key, in whichever group. */
  ownerOf (key: string): Member | undefined {
    const { view } = this.#node.cluster()
    return view.get(view.owner(key) ?? '')
  }

  /** Each member's share of the keys, from 0 to 1, by peer id. */
  shares (): ReadonlyMap<string, number> {
    return this.#node.cluster().view.ring.shares()
  }

  releaseOf (id: string): string | undefined {
    return this.#node.cluster().view.releaseOf(id)
  }

  /** See {@link Mailbox.lacksLine}. */
  lacksMailbox (id: string): boolean {
    return this.#node.cluster().core.mailbox.lacksLine(id)
  }

  /** The removals of a tag or of a whole group that this node has heard of, the latest first. */
  wideRemovals (): WideRemoval[] {
    return this.#node.cluster().core.coherence.removalLog.wide(Infinity)
  }

  /** Records where this member's HTTP server listens, so that the pages of other members can show it. */
  setHttpAddress (address: string): void {
    this.figures.httpAddress = address
    this.figures.events.count++
  }

  /** Records that a dead member is not expected back, and notifies the others: each counts it as missing. */
  dismiss (member: { name: string, id: string }): void {
    const { view, core } = this.#node.cluster()
    this.figures.events.record('dismiss', member)
    for (const id of view.others()) {
      core.network.peer(id).call(DISMISS, member).catch((err: unknown) => {
        this.#node.log('could not notify %s of a dismissed member - %e', id, err)
      })
    }
  }

  /** Sends this member's chart history to another member. Otherwise a deploy, which replaces all, would lose it. */
  async leave (): Promise<void> {
    const { cache, cluster, log } = this.#node
    const { bytes } = this.figures.day
    this.#isLeaving = true
    const receiver = cache.members
      .filter(({ self, weight, state }) => !self && weight > 0 && state === 'alive')
      .map(({ peerId }) => cluster().core.network.peer(peerId.toString()))
      .find(peer => peer.isAsked)
    if (receiver === undefined) return
    const limit = { timeout: HISTORY_TIMEOUT }
    await Promise.all([
      bytes.length > 0 && receiver.call(DAY, bytes, limit),
      receiver.speaks(PAST) && receiver.call(PAST, this.figures.handOverPast(cluster().view.self), limit)
    ]).catch((err: unknown) => {
      log('could not hand over the chart history - %e', err)
    })
  }
}
