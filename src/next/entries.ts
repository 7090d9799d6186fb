// What Next.js stores, in a group of the cluster. What several processes want to make at once is made by the first: the others wait for it.
//
//   get() finds nothing good ──► it claims `made …` ──► Next.js makes the entry, and set() stores it ──► the others have it
//                                                 └──► nobody stores it: they make it, too, as soon as it takes longer than its sort does as a rule

import { LRUCache } from 'lru-cache'
import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { serialize } from 'node:v8'
import { systemClock, within } from '../clock.js'
import { messageOf, warningOf } from '../errors.js'
import type { Timer } from '../clock.js'
import type { GroupHandle } from '../group/group-handle.js'
import type { Claim, Group, Member } from '../interface/group.js'
import type { Groupcache } from '../interface/groupcache.js'

/** Milliseconds for which it is known that an entry was made. */
const MADE = 60_000
/** Milliseconds for which it is known that nobody stored an entry. */
const NOT_STORED = 3_600_000
/** Milliseconds for which it is known that an entry could not be made: all who wait hear of it. */
const FAILED = 1_000
/** Milliseconds for one process to make an entry anew that is served meanwhile. Then another may: for a prefetch, Next.js makes nothing anew. */
const RENEWAL = 5_000
/** Entries that this process makes at a time, and for how long it is known when it began. */
const MAX_BEGUN = 10_000
const BEGUN = 600_000
/** Sorts of entries of which it is known how long they take. */
const MAX_SORTS = 1_000
/** Others wait for an entry for so many times as long as the last one of its sort took, and for so many milliseconds at the most. */
const LONGER = 2
const MAX_PATIENCE = 10_000
/** Milliseconds to wait while another process stores an entry under the same key. */
const STORING = 15_000

export interface Stamped {
  /** When somebody began to make it. A revalidation since then is later than what the entry was made of. */
  readonly madeAt: number
  /** Milliseconds. */
  readonly took?: number | undefined
}

export interface LookupOptions<E> {
  /** Entries of one sort take about as long. */
  readonly sort: string
  /** Milliseconds to wait for an entry that another process is making, while no other one of its sort is known. */
  readonly patience: number
  /** Next.js says when an entry could not be made. So callers of the process that makes it wait as well. */
  readonly isTold?: boolean | undefined
  /** This process is storing it. */
  readonly storing?: Promise<void> | undefined
  /** Where an entry may be that is not in the cluster. */
  readonly otherwise?: (() => Promise<E | undefined>) | undefined
}

export interface StoreOptions {
  /** Milliseconds. */
  readonly ttl?: number | undefined
  readonly tags?: readonly string[] | undefined
  /** When it was begun, of `performance.now()`, if `get` was not asked for it before. */
  readonly since?: number | undefined
  /** Of an entry that is set once more. */
  readonly madeAt?: number | undefined
}

/** `since`: of `performance.now()`. `asked`: {@link Clock.now}, when `get` was asked for it last. `vain`: the name of a claim that came to nothing. */
interface BegunEntry { readonly at: number, readonly since: number, readonly asked: number, readonly sort?: string, readonly claim?: Claim<unknown>, readonly timer?: Timer, readonly vain?: string }

export class Entries {
  readonly #group: Group<unknown>
  readonly #revalidations: Pick<Revalidations, 'now' | 'madeAt'>
  readonly #begun = new LRUCache<string, BegunEntry>({ max: MAX_BEGUN, ttl: BEGUN })
  /** Milliseconds, by sort. */
  readonly #took = new LRUCache<string, number>({ max: MAX_SORTS })

  constructor (cache: Groupcache, revalidations: Pick<Revalidations, 'now' | 'madeAt'>, { maxBytes }: { maxBytes?: number | undefined } = {}) {
    this.#group = cache.group('next entries', { maxBytes })
    this.#revalidations = revalidations
  }

  /** Whoever gets nothing is expected to make the entry and `set` it. */
  async get<E extends Stamped> (key: string, isGood: (entry: E) => boolean, search: LookupOptions<E>): Promise<E | undefined> {
    const { sort, otherwise } = search
    try {
      let known = await this.#read<E>(key)
      if (known?.took !== undefined) this.#took.set(sort, known.took)
      if (known === undefined && otherwise !== undefined) {
        const found = await otherwise()
        // unless somebody has set a newer one meanwhile
        known = found !== undefined && isGood(found) ? await this.#group.getOrSet<E>(`entry ${key}`, () => found) : found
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
    const at = madeAt ?? this.#revalidations.madeAt(tags, begun?.since ?? since ?? Infinity) ?? begun?.at ?? this.#revalidations.now(since)
    try {
      await this.#store(key, { ...entry, madeAt: at, took }, ttl === undefined ? {} : { ttl })
      // others wait for it again before long
      if (begun?.vain !== undefined) await this.#group.set(begun.vain, true, { ttl: MADE, wait: 'owner' })
    } catch (err) {
      if ((err as Error).name !== 'NotStartedError') throw err
    } finally {
      await begun?.claim?.set(true, { ttl: MADE })
    }
  }

  /** An entry could not be made: whoever waits for it tries at once. */
  async fail (key: string): Promise<void> {
    await this.#take(key)?.claim?.set(true, { ttl: FAILED })
  }

  /** Whether this caller is the one in the cluster to make an entry anew that is old and still served. */
  async mayRenew (key: string, { madeAt }: Stamped): Promise<boolean> {
    let isFirst = false
    try {
      await this.#group.getOrSet(`renewal ${madeAt} ${key}`, () => {
        isFirst = true
        return true
      }, { ttl: RENEWAL })
    } catch (err) {
      if ((err as Error).name !== 'NotStartedError') warn(`${key} is made anew without asking others: ${messageOf(err)}`)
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

  /** What was begun earlier never replaces what was begun later: one process at a time looks at what is there, and replaces it. */
  async #store (key: string, entry: Stamped, options: { ttl?: number }): Promise<void> {
    const turn = await this.#group.claim(`turn ${key}`, { timeout: STORING })
    try {
      const there = await this.#read<Stamped>(key)
      if (there === undefined || there.madeAt <= entry.madeAt) await this.#group.set(`entry ${key}`, entry, options)
    } finally {
      if ('release' in turn) turn.release()
    }
  }

  /** @param madeAt - of the entry that is no good any more: each has its own claim, so that nobody waits for what was made before */
  async #begin<E> (key: string, madeAt: number, isGood: (entry: E) => boolean, search: LookupOptions<E>): Promise<E | undefined> {
    // this process makes it, maybe for this very caller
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
      // it may still be set
      if (begun?.claim === held) this.#begun.set(key, { at: begun.at, since: begun.since, asked: begun.asked, sort, vain: name })
      // whoever looks for it next does not wait
      held.set(true, { ttl: NOT_STORED }).catch((err: unknown) => { warn(`${key}: ${messageOf(err)}`) })
    }, timeout)
    this.#note(key, madeAt, { sort, claim: held, timer })
    return undefined
  }

  /** @param madeAt - of the entry that is replaced. Whatever was begun before that has ended; what was begun since then may still be set */
  #note (key: string, madeAt: number, what: Omit<BegunEntry, 'at' | 'since' | 'asked'>): void {
    const before = this.#begun.get(key)
    const { at, since } = before !== undefined && before.at > madeAt ? before : { at: this.#revalidations.now(), since: performance.now() }
    this.#begun.set(key, { at, since, asked: systemClock.now(), ...what })
  }

  #take (key: string): BegunEntry | undefined {
    const begun = this.#begun.get(key)
    this.#begun.delete(key)
    if (begun?.timer !== undefined) systemClock.clearTimeout(begun.timer)
    return begun
  }
}

// What the handlers of one process share: Next.js makes a new handler for each request.

export class Site {
  readonly entries: Entries
  readonly revalidations: Revalidations

  /** @param init - `maxBytes`: of memory for entries */
  constructor (cache: Groupcache, init: { maxBytes?: number | undefined } = {}) {
    this.revalidations = new Revalidations(cache)
    this.entries = new Entries(cache, this.revalidations, init)
  }
}

/** In each process of a build. */
const MAX_FETCHED_BYTES = 50 * 1024 * 1024

/** For `next build`, which has no member. What one page has fetched, the others need not: each process of the build keeps it for itself. */
export class BuildSite {
  readonly #made = new LRUCache<string, Stamped>({ maxSize: MAX_FETCHED_BYTES, sizeCalculation: entry => serialize(entry).byteLength })
  readonly revalidations = { isExpired: () => false, isStale: () => false, caughtUp: async () => {}, revalidate: async () => {}, lend () {} }
  readonly entries = {
    get: async <E extends Stamped> (key: string, isGood: (entry: E) => boolean, { otherwise }: LookupOptions<E>): Promise<E | undefined> => {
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

/** Nothing before `startMember()`. */
export type CurrentSite = () => Site | BuildSite | undefined

// When each tag was revalidated. Next.js names some tags of an entry only when it reads it, so every process knows the times of all of them: they are
// compared in memory, and outlive a process that is killed.
//
//   revalidate() at A ──► each member notes the time, and says so ──► it resolves: no process takes what is older for fresh
//   a member joins    ──► each asks each for what it has noted since it was asked last
//   B was frozen, or apart from A ──► B asks each before it answers from the cache
//   A takes B for a member again  ──► B asks A once more: until then A told it of nothing

const MAX_TAGS = 50_000
/** Tags of what was lent, and for how many milliseconds it is known: nothing takes longer to make. */
const MAX_LENT = 10_000
const LENT = 600_000
/** Milliseconds for a member to answer; it is asked again for as long as it is a member, and for so long altogether. */
const ANSWER = 2_000
const PATIENCE = 15_000
const PAUSE = 50
/** Keys that are tried for each member, until there is one that it owns. */
const TRIES = 200

/** In milliseconds since 1970. What was made up to `expired` is gone. What was made up to `stale` is served while it is made anew, and gone from `until` on. */
interface TagTimes { readonly expired: number, readonly stale: number, readonly until: number }

interface Noted extends TagTimes { readonly noted: number }

/** JSON has no Infinity. */
type TagNote = readonly [tag: string, expired: number, stale: number, until: number | null]

interface TagAnswer { readonly by: string, readonly now: number, readonly told: readonly TagNote[], readonly forgotten: number }

/** What a member is told, or asked for: all that it has noted since a time of its own clock. `by` wants to be asked in return. */
type TagQuestion = { readonly tell: readonly TagNote[] } | { readonly since: number, readonly by?: string | undefined }

const NEVER: TagTimes = { expired: 0, stale: 0, until: Infinity }

export class Revalidations {
  readonly #cache: Groupcache
  readonly #group: GroupHandle<TagAnswer>
  /** In the order in which they were noted. */
  readonly #tags = new Map<string, Noted>()
  /** Tags that were revalidated before are known no more, so that all that is older counts as expired. */
  #forgotten = 0
  /** When this process heard of the last revalidation, of `performance.now()`, and the latest time of any. */
  #heard = { since: 0, latest: 0 }
  /** By tag, when an entry was lent that is older than the tag, and when that was made. */
  readonly #lent = new LRUCache<string, { readonly since: number, readonly madeAt: number }>({ max: MAX_LENT, ttl: LENT })
  /** By member, its clock when it was asked last. */
  readonly #asked = new Map<string, number>()
  /** Next.js has each handler revalidate the same tags in the same moment. */
  readonly #begun = new Map<string, Promise<void>>()
  /** Up to which of {@link GroupHandle.lapses} the others were asked. */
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
    }) as GroupHandle<TagAnswer>
    cache.addEventListener('ring:change', () => { void this.#learnOrWarn() })
    cache.addEventListener('member:join', ({ detail }) => { if (!detail.self) void this.#learnOrWarn([detail], cache.peerId.toString()) })
  }

  /** Resolves when this process knows what was revalidated while it was out of touch, or has waited long enough for a member that is silent. */
  caughtUp (): Promise<void> {
    const { lapses } = this.#group
    if (lapses !== this.#catchUp.lapses) this.#catchUp = { lapses, done: within(systemClock, ANSWER, this.#learnOrWarn(), () => {}) }
    return this.#catchUp.done
  }

  #learnOrWarn (from?: readonly Member[], by?: string): Promise<void> {
    return this.learn(from, by).catch((err: unknown) => { warn(`revalidations of other members could not be asked for: ${messageOf(err)}`) })
  }

  /** Takes over what the others know. @param by - the id of this member, if they are to ask it in return */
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
   * When it resolves, no member takes for fresh what was made before, and what is made from then on is newer.
   *
   * @param expire - seconds for which it is served while it is made anew; absent = not at all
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
    // one at a time fits into a key, however long the tags are
    await Promise.all(this.#others().flatMap(member => tell.map(told => this.#ask(member, { tell: [told] }))))
  }

  /**
   * The time, and later than each revalidation that this process had heard of: what is begun after one counts as newer, however the system's clock was set.
   *
   * @param since - a moment that has passed, of `performance.now()`
   */
  now (since?: number): number {
    const time = since === undefined ? Date.now() : Math.floor(Date.now() - (performance.now() - since))
    return since !== undefined && since < this.#heard.since ? time : Math.max(time, this.#heard.latest + 1)
  }

  /** An entry that is older than one of its tags is handed out while another process makes it anew. What is made of it is as old. */
  lend (tags: readonly string[], madeAt: number): void {
    for (const tag of tags) if (this.isStale([tag], madeAt)) this.#lent.set(tag, { since: performance.now(), madeAt })
  }

  /** When the oldest was made of what was lent since `since`, of `performance.now()`. Undefined where nothing of these tags was. */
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
    return times.until > Date.now() ? times : { ...NEVER, stale: times.stale, expired: Math.max(times.expired, times.stale) }
  }

  #note (told: readonly TagNote[]): void {
    const noted = Date.now()
    for (const [tag, expired, stale, until] of told) {
      this.#heard = { since: performance.now(), latest: Math.max(this.#heard.latest, expired, stale) }
      const known = this.#timesOf(tag)
      const times = { expired: Math.max(known.expired, expired), stale: Math.max(known.stale, stale), until: Math.min(known.until, until ?? Infinity) }
      // otherwise members would tell each other of it again and again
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
    const now = Date.now()
    const told: TagNote[] = []
    if ('by' in question) void this.#learnOrWarn(this.#others().filter(member => member.peerId.toString() === question.by))
    if ('tell' in question) this.#note(question.tell)
    else for (const [tag, { expired, stale, until, noted }] of this.#tags) if (noted >= question.since) told.push([tag, expired, stale, until === Infinity ? null : until])
    return { by: this.#cache.peerId.toString(), now, told, forgotten: this.#forgotten }
  }

  #others (): Member[] {
    return this.#cache.members.filter(member => !member.self)
  }

  /** @returns nothing when the member has gone, or runs no Next.js */
  async #ask (member: Member, question: TagQuestion): Promise<TagAnswer | undefined> {
    const id = member.peerId.toString()
    const deadline = performance.now() + PATIENCE
    let failure: unknown
    while (this.#cache.members.some(each => each.peerId.equals(member.peerId))) {
      try {
        const answer = await this.#askOnce(member, question)
        // while the ring changes, another member may answer in place of one of an earlier release
        if (answer === undefined || answer.by === id) return answer
      } catch (err) {
        if ((err as Error).name === 'NotStartedError') return undefined
        failure = err
      }
      if (performance.now() > deadline) {
        warn(`member ${member.name} could not be told of a revalidation: ${failure === undefined ? 'others answer for it' : messageOf(failure)}`)
        return undefined
      }
      await sleep(PAUSE)
    }
    return undefined
  }

  async #askOnce (member: Member, question: TagQuestion): Promise<TagAnswer | undefined> {
    const text = JSON.stringify(question)
    const nonce = randomUUID()
    const loaded = await this.#group.loadAt(member, `${nonce} ${text}`, ANSWER)
    if (loaded !== 'too old') return loaded === 'no loader' ? undefined : loaded.value
    // a member of an earlier release runs its loader only for a key that it owns
    for (let i = 0; i < TRIES * this.#cache.members.length; i++) {
      const key = `${nonce} ${i} ${text}`
      if (this.#group.owner(key).peerId.equals(member.peerId)) return await this.#group.get(key, { timeout: ANSWER })
    }
    return undefined
  }
}

export function warn (message: string): void {
  process.emitWarning(message, warningOf('GROUPCACHE_NEXT'))
}
