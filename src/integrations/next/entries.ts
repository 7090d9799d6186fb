// Keeps the entries of Next.js in a group of the cluster. If several processes want to make the same entry at once, the
// first makes it, and the others wait.
//
//   get() finds nothing good ──► it claims `made …` ──► Next.js makes the entry, and set() stores it ──► the others
//   have it └──► nobody stores it: they make it, too, as soon as it takes longer than its sort does as a rule

import { LRUCache } from 'lru-cache'
import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { serialize } from 'node:v8'
import { systemClock, within } from '../../util/clock.js'
import { messageOf, warningOf } from '../../api/errors.js'
import type { Timer } from '../../util/clock.js'
import type { GroupInternals } from '../internals.js'
import type { Claim, Group, Member } from '../../api/types/group.js'
import type { Groupcache, GroupcacheInit } from '../../api/types/groupcache.js'

/** Milliseconds for which the cluster remembers that an entry was made. */
const MADE = 60_000
/** Milliseconds for which the cluster remembers that nobody stored an entry. */
const NOT_STORED = 3_600_000
/** Milliseconds for which the cluster remembers that making an entry failed, so that all waiting callers hear of it. */
const FAILED = 1_000
/**
 * Milliseconds that one process has to renew a stale entry, which is served meanwhile. Then another may try: Next.js
 * renews nothing for a prefetch.
 */
const RENEWAL = 5_000
/**
 * The most entries in the making that this process tracks, and the milliseconds for which it remembers when each began.
 */
const MAX_BEGUN = 10_000
const BEGUN = 600_000
/** The most sorts of entries whose duration this process remembers. */
const MAX_SORTS = 1_000
/**
 * Others wait for an entry LONGER times as long as the last one of its sort took, and at most MAX_PATIENCE
 * milliseconds.
 */
const LONGER = 2
const MAX_PATIENCE = 10_000
/** Milliseconds to wait while another process stores an entry under the same key. */
const STORING = 15_000

export interface Stamped {
  /** When a process began to make the entry. A later revalidation is newer than the entry's data. */
  readonly madeAt: number
  /** Milliseconds that making the entry took. */
  readonly took?: number | undefined
}

export interface LookupOptions<E> {
  /** Entries of one sort take about as long. */
  readonly sort: string
  /**
   * Milliseconds to wait for an entry that another process is making. The wait is longer if the last entry of its sort
   * was slow.
   */
  readonly patience: number
  /** Next.js reports it when making the entry fails, so callers in the process that makes it can wait as well. */
  readonly isTold?: boolean | undefined
  /** Present while this process is storing the entry. */
  readonly storing?: Promise<void> | undefined
  /** Looks elsewhere for an entry that is not in the cluster. */
  readonly otherwise?: (() => Promise<E | undefined>) | undefined
}

export interface StoreOptions {
  /** Milliseconds. */
  readonly ttl?: number | undefined
  readonly tags?: readonly string[] | undefined
  /** When making the entry began, by `performance.now()`. Used if `get` was not asked for the entry before. */
  readonly since?: number | undefined
  /** The original `madeAt` of an entry that Next.js sets once more. */
  readonly madeAt?: number | undefined
}

/**
 * `since`: the start, by `performance.now()`. `asked`: the last `get` of the entry, by {@link Clock.now}. `vain`: the
 * name of a claim that produced no entry.
 */
interface BegunEntry {
  readonly at: number
  readonly since: number
  readonly asked: number
  readonly sort?: string
  readonly claim?: Claim<unknown>
  readonly timer?: Timer
  readonly vain?: string
}

export class Entries {
  readonly #group: Group<unknown>
  readonly #revalidations: Pick<Revalidations, 'now' | 'madeAt'>
  readonly #begun = new LRUCache<string, BegunEntry>({ max: MAX_BEGUN, ttl: BEGUN })
  /** Milliseconds that the last entry of each sort took. */
  readonly #took = new LRUCache<string, number>({ max: MAX_SORTS })

  constructor (
    cache: Groupcache,
    revalidations: Pick<Revalidations, 'now' | 'madeAt'>,
    { maxBytes }: Pick<GroupcacheInit, 'maxBytes'> = {}
  ) {
    this.#group = cache.group('next entries', { maxBytes })
    this.#revalidations = revalidations
  }

  /** A caller that gets nothing is expected to make the entry and `set` it. */
  async get<E extends Stamped>(
    key: string,
    isGood: (entry: E) => boolean,
    search: LookupOptions<E>
  ): Promise<E | undefined> {
    const { sort, otherwise } = search
    try {
      let known = await this.#read<E>(key)
      if (known?.took !== undefined) this.#took.set(sort, known.took)
      if (known === undefined && otherwise !== undefined) {
        const found = await otherwise()
        // stores the entry that was found, unless another caller has set a newer one meanwhile
        known =
          found !== undefined && isGood(found) ? await this.#group.getOrSet<E>(`entry ${key}`, () => found) : found
      }
      if (known !== undefined && isGood(known)) return known
      if (search.storing !== undefined) {
        await within(systemClock, this.#patience(search), search.storing, () => {})
        known = await this.#read<E>(key)
        if (known !== undefined && isGood(known)) return known
      }
      return await this.#begin(key, known?.madeAt ?? 0, isGood, search)
    } catch (err) {
      // a page can be made without a cache
      if ((err as Error).name !== 'NotStartedError') warn(`${key} could not be read: ${messageOf(err)}`)
      return undefined
    }
  }

  async set (key: string, entry: object, { ttl, tags = [], since, madeAt }: StoreOptions = {}): Promise<void> {
    const begun = this.#take(key)
    const took = begun === undefined ? undefined : Math.round(systemClock.now() - begun.asked)
    if (begun?.sort !== undefined && took !== undefined) this.#took.set(begun.sort, took)
    const at =
      madeAt ??
      this.#revalidations.madeAt(tags, begun?.since ?? since ?? Infinity) ??
      begun?.at ??
      this.#revalidations.now(since)
    try {
      await this.#store(key, { ...entry, madeAt: at, took }, ttl === undefined ? {} : { ttl })
      // the entry was stored after all: shorten the life of the mark that keeps others from waiting for it
      if (begun?.vain !== undefined) await this.#group.set(begun.vain, true, { ttl: MADE, wait: 'owner' })
    } catch (err) {
      // while no store is in reach, this process keeps the entry for itself
      if (!['NotStartedError', 'InvalidationIncompleteError'].includes((err as Error).name)) throw err
    } finally {
      await begun?.claim?.set(true, { ttl: MADE })
    }
  }

  /** Reports that making an entry failed. Callers that wait for it try themselves at once. */
  async fail (key: string): Promise<void> {
    await this.#take(key)?.claim?.set(true, { ttl: FAILED })
  }

  /** Whether this caller is the one in the cluster that renews a stale entry, which is served meanwhile. */
  async mayRenew (key: string, { madeAt }: Stamped): Promise<boolean> {
    let isFirst = false
    try {
      await this.#group.getOrSet(`renewal ${madeAt} ${key}`, () => {
        isFirst = true
        return true
      }, { ttl: RENEWAL })
    } catch (err) {
      if ((err as Error).name !== 'NotStartedError') {
        warn(`${key} is made anew without asking others: ${messageOf(err)}`)
      }
      isFirst = true
    }
    if (isFirst) this.#note(key, madeAt, {})
    return isFirst
  }

  #patience ({ sort, patience }: Pick<LookupOptions<unknown>, 'sort' | 'patience'>): number {
    return Math.min(MAX_PATIENCE, Math.max(patience, LONGER * (this.#took.get(sort) ?? 0)))
  }

  async #read<E> (key: string): Promise<E | undefined> {
    return await this.#group.get(`entry ${key}`) as E | undefined
  }

  /**
   * An entry that was begun earlier never replaces one begun later: only one process at a time compares with the stored
   * entry and replaces it.
   */
  async #store (key: string, entry: Stamped, options: { ttl?: number }): Promise<void> {
    const turn = await this.#group.claim(`turn ${key}`, { timeout: STORING })
    try {
      const there = await this.#read<Stamped>(key)
      if (there === undefined || there.madeAt <= entry.madeAt) await this.#group.set(`entry ${key}`, entry, options)
    } finally {
      if ('release' in turn) turn.release()
    }
  }

  /**
   * @param madeAt - of the outdated entry. It is part of the claim's name, so that the claim of an earlier version is
   * not mistaken for this one
   */
  async #begin<E>(
    key: string,
    madeAt: number,
    isGood: (entry: E) => boolean,
    search: LookupOptions<E>
  ): Promise<E | undefined> {
    // this process is making the entry, maybe for this very caller
    if (search.isTold !== true && this.#begun.get(key)?.claim !== undefined) return undefined
    const name = `made ${madeAt} ${key}`
    const { sort } = search
    const timeout = this.#patience(search)
    let claim
    try {
      claim = await this.#group.claim(name, { timeout })
    } catch (err) {
      if ((err as Error).name !== 'TimeoutError') throw err
    }
    if (claim === undefined || 'value' in claim) {
      const made = await this.#read<E>(key)
      if (made !== undefined && isGood(made)) return made
      this.#note(key, madeAt, { sort, vain: name })
      return undefined
    }
    const held = claim
    const timer = systemClock.setTimeout(() => {
      const begun = this.#begun.get(key)
      // Next.js may still set the entry
      if (begun?.claim === held) {
        this.#begun.set(key, { at: begun.at, since: begun.since, asked: begun.asked, sort, vain: name })
      }
      // the next caller that looks for the entry does not wait
      held.set(true, { ttl: NOT_STORED }).catch((err: unknown) => { warn(`${key}: ${messageOf(err)}`) })
    }, timeout)
    this.#note(key, madeAt, { sort, claim: held, timer })
    return undefined
  }

  /**
   * Records that this process begins an entry.
   * @param madeAt - of the entry that is replaced. Work begun before then has ended; work begun since may still be set,
   * so its start is kept
   */
  #note (key: string, madeAt: number, what: Omit<BegunEntry, 'at' | 'since' | 'asked'>): void {
    const before = this.#begun.get(key)
    const { at, since } =
      before !== undefined && before.at > madeAt ? before : { at: this.#revalidations.now(), since: performance.now() }
    this.#begun.set(key, { at, since, asked: systemClock.now(), ...what })
  }

  #take (key: string): BegunEntry | undefined {
    const begun = this.#begun.get(key)
    this.#begun.delete(key)
    systemClock.clearTimeout(begun?.timer)
    return begun
  }
}

// The state that the handlers of one process share: Next.js makes a new handler for each request.

export class Site {
  readonly entries: Entries
  readonly revalidations: Revalidations

  /** @param init - `maxBytes`: the memory limit for entries */
  constructor (cache: Groupcache, init: Pick<GroupcacheInit, 'maxBytes'> = {}) {
    this.revalidations = new Revalidations(cache)
    this.entries = new Entries(cache, this.revalidations, init)
  }
}

/** The memory limit for entries in each process of a build. */
const MAX_FETCHED_BYTES = 50 * 1024 * 1024

/**
 * The site during `next build`, which has no member. Each process of the build keeps what one page has fetched, so that
 * its other pages need not fetch it again.
 */
export class BuildSite {
  readonly #made = new LRUCache<string, Stamped>({
    maxSize: MAX_FETCHED_BYTES,
    sizeCalculation: entry => serialize(entry).byteLength
  })

  readonly revalidations = {
    isExpired: () => false,
    isStale: () => false,
    caughtUp: async () => {},
    revalidate: async () => {},
    lend () {}
  }

  readonly entries = {
    get: async <E extends Stamped>(
      key: string,
      isGood: (entry: E) => boolean,
      { otherwise }: LookupOptions<E>
    ): Promise<E | undefined> => {
      const made = this.#made.get(key) as E | undefined
      return made !== undefined && isGood(made) ? made : await otherwise?.()
    },
    set: async (key: string, entry: object): Promise<void> => {
      // pages go to files
      if (!key.startsWith('page ')) this.#made.set(key, { ...entry, madeAt: Date.now() })
    },
    fail: async () => {},
    mayRenew: async () => true
  }
}

/** Returns undefined before `startMember()`. */
export type CurrentSite = () => Site | BuildSite | undefined

// When each tag was revalidated. Next.js names some tags of an entry only when it reads it, so every process knows the
// times of all of them: they are compared in memory, and outlive a process that is killed.
//
//   revalidate() at A ──► each member notes the time, and says so ──► it resolves: no process takes what is older for
//   fresh
//   a member joins    ──► each asks each for what it has noted since it was asked last
//   B was frozen, or apart from A ──► B asks each before it answers from the cache
//   A takes B for a member again  ──► B asks A once more: until then A told it of nothing

const MAX_TAGS = 50_000
/**
 * The most tags of lent entries that this process remembers, and for how many milliseconds: no entry takes longer to
 * make.
 */
const MAX_LENT = 10_000
const LENT = 600_000
/**
 * Milliseconds: a member has ANSWER to answer. While it remains a member it is asked again after each PAUSE, for
 * PATIENCE in all.
 */
const ANSWER = 2_000
const PATIENCE = 15_000
const PAUSE = 50

/**
 * Milliseconds since 1970. Entries made up to `expired` are gone. Entries made up to `stale` are served while they are
 * renewed, and are gone from `until` on.
 */
interface TagTimes { readonly expired: number, readonly stale: number, readonly until: number }

interface Noted extends TagTimes { readonly noted: number }

/** `until` is null for Infinity, which JSON lacks. */
type TagNote = readonly [tag: string, expired: number, stale: number, until: number | null]

interface TagAnswer {
  readonly by: string
  readonly now: number
  readonly told: readonly TagNote[]
  readonly forgotten: number
}

/**
 * Tells a member of revalidations, or asks for all that it has noted `since` a time of its own clock. The member `by`
 * wants to be asked in return.
 */
type TagQuestion = { readonly tell: readonly TagNote[] } | { readonly since: number, readonly by?: string | undefined }

const NEVER: TagTimes = { expired: 0, stale: 0, until: Infinity }

export class Revalidations {
  readonly #cache: Groupcache
  readonly #group: GroupInternals<TagAnswer>
  /** The tags, in the order in which they were noted. */
  readonly #tags = new Map<string, Noted>()
  /** The latest revalidation time of any tag that was dropped. All entries made up to then count as expired. */
  #forgotten = 0
  /**
   * `since`: when this process last heard of a revalidation, by `performance.now()`. `latest`: the latest time of any
   * revalidation.
   */
  #heard = { since: 0, latest: 0 }
  /** For each tag: when an entry older than the tag's revalidation was last lent, and when that entry was made. */
  readonly #lent = new LRUCache<string, { readonly since: number; readonly madeAt: number }>({
    max: MAX_LENT,
    ttl: LENT
  })

  /** For each member, the time on its clock at its last answer. */
  readonly #asked = new Map<string, number>()
  /** The last result of `#steadyNow`. */
  #latestNow = 0
  /** Revalidations that have just begun: Next.js has each handler revalidate the same tags in the same moment. */
  readonly #begun = new Map<string, Promise<void>>()
  /**
   * The value of {@link GroupInternals.lapses} at which this process last asked the others, and the promise of that
   * catch-up.
   */
  #catchUp = { lapses: 0, done: Promise.resolve() }

  constructor (cache: Groupcache) {
    this.#cache = cache
    // a key is a question, and a member answers it by its loader
    this.#group = cache.group<TagAnswer>('next revalidations', {
      hot: false,
      loadLocallyOnLoadError: false,
      load: (key, { setTtl }) => {
        setTtl(0)
        return this.#answer(JSON.parse(key.slice(key.indexOf('{'))) as TagQuestion)
      }
    }) as unknown as GroupInternals<TagAnswer>
    cache.addEventListener('ring:change', () => {
      void this.#learnOrWarn()
    })
    cache.addEventListener('member:join', ({ detail }) => {
      if (!detail.self) void this.#learnOrWarn([detail], cache.peerId.toString())
    })
  }

  /**
   * Resolves when this process knows what was revalidated while it was out of touch, or has waited long enough for a
   * member that is silent.
   */
  caughtUp (): Promise<void> {
    const { lapses } = this.#group
    if (lapses !== this.#catchUp.lapses) {
      this.#catchUp = { lapses, done: within(systemClock, ANSWER, this.#learnOrWarn(), () => {}) }
    }
    return this.#catchUp.done
  }

  #learnOrWarn (from?: readonly Member[], by?: string): Promise<void> {
    return this.learn(from, by).catch((err: unknown) => {
      warn(`revalidations of other members could not be asked for: ${messageOf(err)}`)
    })
  }

  /**
   * Takes over the revalidations that other members know.
   * @param by - the id of this member, if they are to ask it in return
   */
  async learn (from: readonly Member[] = this.#others(), by?: string): Promise<void> {
    await Promise.all(from.map(async member => {
      const id = member.peerId.toString()
      const answer = await this.#ask(member, { since: this.#asked.get(id) ?? 0, by })
      if (answer === undefined) return
      this.#asked.set(id, answer.now)
      this.#forgotten = Math.max(this.#forgotten, answer.forgotten)
      this.#note(answer.told)
    }))
    const ids = new Set(this.#cache.members.map(member => member.peerId.toString()))
    for (const id of this.#asked.keys()) if (!ids.has(id)) this.#asked.delete(id)
  }

  /**
   * Once this resolves, no member treats earlier entries with these tags as fresh, and entries begun from then on count
   * as newer.
   *
   * @param expire - seconds for which an entry is still served while it is renewed; absent = not at all
   */
  async revalidate (tags: readonly string[], durations?: { expire?: number | undefined }): Promise<void> {
    const what = JSON.stringify([tags, durations])
    let begun = this.#begun.get(what)
    if (begun === undefined) {
      begun = this.#revalidate(tags, durations)
      this.#begun.set(what, begun)
      queueMicrotask(() => { this.#begun.delete(what) })
    }
    await begun
  }

  async #revalidate (tags: readonly string[], durations?: { expire?: number | undefined }): Promise<void> {
    const now = this.now()
    const tell = tags.map((tag): TagNote => {
      if (durations === undefined) return [tag, now, 0, null]
      return [tag, 0, now, durations.expire === undefined ? null : Date.now() + durations.expire * 1_000]
    })
    this.#note(tell)
    // one tag per question, so that each question fits into a key
    await Promise.all(this.#others().flatMap(member => tell.map(told => this.#ask(member, { tell: [told] }))))
  }

  /**
   * The time, but later than each revalidation that this process had heard of: an entry begun after one counts as
   * newer, however the system's clock was set.
   *
   * @param since - a past moment, by `performance.now()`, whose time is wanted instead of the present
   */
  now (since?: number): number {
    const time = since === undefined ? Date.now() : Math.floor(Date.now() - (performance.now() - since))
    return since !== undefined && since < this.#heard.since ? time : Math.max(time, this.#heard.latest + 1)
  }

  /**
   * Records that a revalidated entry is served ("lent") while another caller renews it. Entries made from it count as
   * equally old.
   */
  lend (tags: readonly string[], madeAt: number): void {
    for (const tag of tags) if (this.isStale([tag], madeAt)) this.#lent.set(tag, { since: performance.now(), madeAt })
  }

  /**
   * When the oldest entry was made that was lent under one of these tags since `since`, by `performance.now()`.
   * Undefined if none was.
   */
  madeAt (tags: readonly string[], since: number): number | undefined {
    const times = tags.flatMap(tag => {
      const lent = this.#lent.get(tag)
      return lent === undefined || lent.since < since ? [] : [lent.madeAt]
    })
    return times.length === 0 ? undefined : Math.min(...times)
  }

  isExpired (tags: readonly string[], madeAt: number): boolean {
    return madeAt <= this.#forgotten || tags.some(tag => this.#timesOf(tag).expired >= madeAt)
  }

  isStale (tags: readonly string[], madeAt: number): boolean {
    return tags.some(tag => this.#timesOf(tag).stale >= madeAt)
  }

  #timesOf (tag: string): TagTimes {
    const times = this.#tags.get(tag) ?? NEVER
    return times.until > Date.now()
      ? times
      : { ...NEVER, stale: times.stale, expired: Math.max(times.expired, times.stale) }
  }

  #note (told: readonly TagNote[]): void {
    const noted = this.#steadyNow()
    for (const [tag, expired, stale, until] of told) {
      this.#heard = { since: performance.now(), latest: Math.max(this.#heard.latest, expired, stale) }
      const known = this.#timesOf(tag)
      const times = {
        expired: Math.max(known.expired, expired),
        stale: Math.max(known.stale, stale),
        until: Math.min(known.until, until ?? Infinity)
      }
      // skip a note that changes nothing, or members would tell each other of it again and again
      if (times.expired === known.expired && times.stale === known.stale && times.until === known.until) continue
      this.#tags.delete(tag)
      this.#tags.set(tag, { ...times, noted })
    }
    for (const [tag, { expired, stale }] of this.#tags) {
      if (this.#tags.size <= MAX_TAGS) break
      this.#tags.delete(tag)
      this.#forgotten = Math.max(this.#forgotten, expired, stale)
    }
  }

  #answer (question: TagQuestion): TagAnswer {
    const now = this.#steadyNow()
    const told: TagNote[] = []
    if ('by' in question) {
      void this.#learnOrWarn(this.#others().filter(member => member.peerId.toString() === question.by))
    }
    if ('tell' in question) this.#note(question.tell)
    else {
      for (const [tag, { expired, stale, until, noted }] of this.#tags) {
        if (noted >= question.since) told.push([tag, expired, stale, until === Infinity ? null : until])
      }
    }
    return { by: this.#cache.peerId.toString(), now, told, forgotten: this.#forgotten }
  }

  /**
   * The time, which never goes back: a member that asks for all notes since its last question would miss those made
   * after the system's clock was set back.
   */
  #steadyNow (): number {
    this.#latestNow = Math.max(this.#latestNow, Date.now())
    return this.#latestNow
  }

  #others (): Member[] {
    return this.#cache.members.filter(member => !member.self)
  }

  /** @returns nothing when the member has gone, or runs no Next.js */
  async #ask (member: Member, question: TagQuestion): Promise<TagAnswer | undefined> {
    const deadline = performance.now() + PATIENCE
    let failure: unknown
    while (this.#cache.members.some(each => each.peerId.equals(member.peerId))) {
      try {
        const loaded = await this.#group.loadAt(member, `${randomUUID()} ${JSON.stringify(question)}`, ANSWER)
        return loaded === 'no loader' ? undefined : loaded.value
      } catch (err) {
        if ((err as Error).name === 'NotStartedError') return undefined
        failure = err
      }
      if (performance.now() > deadline) {
        warn(`member ${member.name} could not be told of a revalidation: ${messageOf(failure)}`)
        return undefined
      }
      await sleep(PAUSE)
    }
    return undefined
  }
}

export function warn (message: string): void {
  process.emitWarning(message, warningOf('GROUPCACHE_NEXT'))
}
