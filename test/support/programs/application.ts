// The application that each process of a generated program runs: cached rows, and functions that are built from them.
// Its methods make a call of the public API, and record it in the history.

import { AsyncLocalStorage } from 'node:async_hooks'
import { sleep } from '../virtual-time.ts'
import type { Group, GroupOptions, StandaloneGroupcache } from '../../../src/index.ts'
import type { Call, History, Result } from './history.ts'
import type { Read, Transaction, Value, Write } from './model.ts'

/** The ways to cache a row. */
export const KINDS = ['memoize', 'load', 'loadMany', 'getOrSet', 'getOrSet, detached', 'claim', 'set'] as const

export interface Setup {
  readonly kind: typeof KINDS[number]
  readonly hasTags: boolean
  readonly copies: 1 | 2
  /** Whether processes keep local copies. */
  readonly isHot: boolean
}

/** A string is another spelling of the number. */
export type Id = number | string

export const ROW_TTL = 60_000
const PAGE_TTL = 3_600_000
/** The most milliseconds that a query takes. */
const QUERY_TIME = 12

/** Where the application's database client finds its transaction. */
export const transactions = new AsyncLocalStorage<Transaction>()

export type Page = 'page' | 'list' | 'site' | 'catalogue' | 'rate'

/** The memoized functions that are built from rows. Each reads through `read`, which records the parts of its result. */
const PAGES: Record<Page, (app: Application, read: (part: Promise<Value>) => Promise<void>) => Promise<unknown>> = {
  page: (app, read) => read(app.row(7)),
  list: (app, read) => Promise.all([read(app.row('7')), read(app.row(8))]),
  site: (app, read) => read(app.page('page')),
  catalogue: (app, read) => Promise.all(Array.from({ length: 12 }, (_, id) => read(app.row(id)))),
  // no write concerns it
  rate: async () => {}
}

export class Application {
  readonly cache: StandaloneGroupcache
  readonly history: History
  readonly setup: Setup
  readonly rows: Group<Result, undefined>
  /** Whether the process has met the cluster. Until then it may repeat the others' queries. */
  hasJoined = false
  /** The process has stopped or was killed, so what its code still does means nothing. */
  hasEnded = false
  readonly #getRow: (id: Id) => Promise<Result | undefined>
  readonly #pages = new Map<Page, () => Promise<Result>>()

  /** @param hasFunctions - false for a script, which only names the group of rows */
  constructor (cache: StandaloneGroupcache, history: History, setup: Setup, hasFunctions: boolean) {
    this.cache = cache
    this.history = history
    this.setup = setup
    ;[this.rows, this.#getRow] = hasFunctions ? this.#defineRows() : [cache.group('row'), id => this.rows.get(this.key(id))]
    if (!hasFunctions) return
    for (const name of Object.keys(PAGES) as Page[]) {
      this.#pages.set(name, cache.memoize(name, () => this.#render(name), { ttl: PAGE_TTL, context: 'none' }))
    }
  }

  key (id: Id): string {
    return this.setup.kind === 'memoize' ? JSON.stringify(id) : String(id)
  }

  tagsOf (id: Id): string[] {
    return this.setup.hasTags ? [`tag:${id}`] : []
  }

  callOf (id: Id, ttl = ROW_TTL): Call {
    const isDetached = !['memoize', 'getOrSet'].includes(this.setup.kind)
    return { call: `row(${this.key(id)})`, names: [`row:${id}`, 'rows', ...this.tagsOf(id)], ttl, isDetached }
  }

  // ---- reads ----

  /** Reads a row, by default as the setup's kind does. */
  row (id: Id, get = () => this.#getRow(id)): Promise<Value> {
    return this.#read(this.callOf(id), get)
  }

  page (name: Page): Promise<Value> {
    return this.#read(pageCall(name), this.#pages.get(name) as () => Promise<Result>)
  }

  /** Reads a row from this process's memory, where it need not be. */
  peek (id: Id): void {
    const read = this.history.beginRead(this.callOf(id).call, undefined)
    const result = this.rows.peek(this.key(id))
    if (result !== undefined) this.history.checkResult(read, result)
    this.history.endRead(read)
  }

  /** Asks whether a row is cached. */
  async ask (id: Id, isCached: (read: Read) => Promise<boolean>): Promise<void> {
    const read = this.history.beginRead(this.callOf(id).call, undefined)
    const hadJoined = this.hasJoined
    const isPresent = await isCached(read)
    if (isPresent) this.history.checkPresent(read)
    else if (hadJoined) this.history.checkAbsent(read.call, 'misses')
    this.history.endRead(read)
  }

  async #read (call: Call, get: () => Promise<Result | undefined>): Promise<Value> {
    const { history, hasJoined } = this
    const read = history.beginRead(call.call, transactions.getStore())
    try {
      const result = await get()
      if (this.hasEnded) throw new Error('the process has ended')
      if (result !== undefined) return history.checkResult(read, result)
      if (hasJoined) history.checkAbsent(call.call, 'misses')
      return history.addMiss(call, read)
    } finally {
      history.endRead(read)
    }
  }

  // ---- writes ----

  /** Records a write of these names, which `work` makes. */
  async write (names: string[], work: () => Promise<unknown>, fields: Partial<Write> = {}): Promise<void> {
    const writes = names.map(name => this.history.beginWrite({ name, process: this, ...fields }))
    if (fields.isOptional !== true) transactions.getStore()?.writes.push(...writes)
    await work()
    if (!this.hasEnded) for (const write of writes) this.history.endWrite(write)
  }

  /** Records the set of a row, which `work` makes. */
  async set (id: Id, work: (result: Result) => Promise<unknown>, ttl = ROW_TTL): Promise<void> {
    const value = this.history.beginSet(this.callOf(id, ttl), this)
    const fields = { sets: value.call, spares: (other: Value) => other === value }
    await this.write([`row:${id}`], () => work(this.history.resultOf(value)), fields)
    if (!this.hasEnded) this.history.endValue(value, ttl)
  }

  // ---- functions ----

  #defineRows (): [Group<Result, undefined>, (id: Id) => Promise<Result | undefined>] {
    const { cache, setup: { kind, copies, isHot } } = this
    const options = { ttl: ROW_TTL, copies, ...!isHot && { hot: false as const } }
    const query = (id: Id): Promise<Result> => this.#run(this.callOf(id), async () => {})
    if (kind === 'memoize') {
      const tags = this.setup.hasTags ? { tags: (_: Result, id: Id) => this.tagsOf(id) } : {}
      const row = cache.memoize('row', query, { ...options, ...tags, context: 'none' })
      return [row.group, row]
    }
    const loaders: Partial<Record<Setup['kind'], GroupOptions<Result>>> = {
      load: { load: (id, { setTags }) => { setTags(this.tagsOf(id)); return query(id) } },
      loadMany: { loadMany: (ids, { setTags }) => Promise.all(ids.map(id => { setTags(id, this.tagsOf(id)); return query(id) })) }
    }
    const rows = cache.group<Result>('row', { ...options, ...loaders[kind] })
    return [rows, async id => {
      const [key, tags] = [this.key(id), this.tagsOf(id)]
      if (kind === 'getOrSet') return rows.getOrSet(key, () => query(id), { tags })
      if (kind === 'getOrSet, detached') return rows.getOrSet(key, () => query(id), { tags, context: 'none' })
      if (kind !== 'claim') return rows.get(key)
      const claim = await rows.claim(key)
      if ('value' in claim) return claim.value
      const result = await query(id)
      await claim.set(result, { tags })
      return result
    }]
  }

  #render (name: Page): Promise<Result> {
    return this.#run(pageCall(name), value => PAGES[name](this, async part => { value.parts.push(await part) }))
  }

  /** The body of every function: it makes a new value, and takes some time. */
  async #run (call: Call, body: (value: Value) => Promise<unknown>): Promise<Result> {
    const { history } = this
    const transaction = transactions.getStore()
    // a function that could see the transaction's changes runs for the writer alone
    const mayRunAgain = !this.hasJoined || (transaction !== undefined && call.call !== 'rate()')
    if (!mayRunAgain) history.checkAbsent(call.call, 'runs')
    const value = history.beginRun(call, transaction)
    const result = history.resultOf(value)
    history.note(`${call.call} runs${transaction === undefined ? '' : ' in the transaction'}, and makes #${result.serial}`)
    try {
      await body(value)
      await sleep(Math.floor(Math.random() * QUERY_TIME))
    } finally {
      value.isKept &&= !this.hasEnded
      history.endValue(value, call.ttl)
    }
    return result
  }
}

function pageCall (name: Page): Call {
  return { call: `${name}()`, names: [name], ttl: PAGE_TTL }
}
