// The application that each process of a generated program runs: cached rows, and the pages of pages.ts.
// Its methods make a call of the public API, and record it in the history.

import { MIN_PACKED } from '../../../src/cache/model/packed-tags.ts'
import { Keyv } from 'keyv'
import { sleep } from '../virtual-time.ts'
import { hasStaleTime, type Read, type Transaction, type Value, type Write } from './model.ts'
import { PAGES, PAGE_TTL, tenants, transactions, type PageName } from './pages.ts'
import { hasLoader, hasNoLoader, isMemoized, type Setup } from './setup.ts'
import type {
  Group, GroupOptions, MemoizeOptions, Memoized, MemoizedMany, SetOptions, StandaloneGroupcache
} from '../../../src/index.ts'
import type { Build } from './build.ts'
import type { Classes } from './classes.ts'
import type { Call, History, Result } from './history.ts'

/** A string is another spelling of the number. */
export type Id = number | string

/** What all processes share. */
export interface Database {
  /** The rows that it lacks. */
  readonly deleted: Set<string>
  /** While this is above 0, each query fails. */
  outages: number
}

/**
 * What a read does with a stale value. It returns the value and starts a reload, or returns it and has no function to
 * reload it. Or it waits for the reload, because its function may use its request. A claim takes it for missing.
 */
type StaleUse = 'reloads' | 'only reads' | 'waits' | 'claims'

export interface ApplicationInit {
  readonly cache: StandaloneGroupcache
  readonly keyvAdapter: Build['keyvAdapter']
  readonly history: History
  readonly setup: Setup
  readonly release: string
  /** A script defines no functions or loaders, and only names the group of rows. */
  readonly isScript: boolean
  readonly database: Database
  readonly classes: Classes
}

/** The name of a value with so many tags that the removal of any tag may drop it. */
export const ANY_TAG = 'any tag'

/** With these, the tags of a row are stored and sent packed. */
const UNUSED_TAGS = Array.from({ length: MIN_PACKED }, (_, i) => `unused:${i}`)

/** Milliseconds after its start within which a process has met the others. */
export const JOIN_TIME = 1_500

/** The id of a page that `memoizeMany` caches. */
const ONLY_ID = 1

const ROW_TTL = 60_000
/** The most milliseconds that a query takes. */
const QUERY_TIME = 12

export class Application {
  readonly cache: StandaloneGroupcache
  readonly history: History
  readonly setup: Setup
  readonly isScript: boolean
  readonly database: Database
  readonly classes: Classes
  readonly rows: Group<Result, undefined>
  /** What a set has to pass, to get the ttl of the rows. */
  readonly setOptions: { ttl?: number }
  /** Whether the process has met the cluster. Until then it may repeat the others' queries. */
  hasJoined = false
  /** The process has stopped or was killed, so what its code still does means nothing. */
  hasEnded = false
  #hasClosure = false
  readonly #release: string
  readonly #rowTtl: number
  readonly #memoizedRow: Memoized<[Id], Result> | MemoizedMany<Id, Result> | undefined
  /** A build that refuses an option fails only the programs that use the function. */
  readonly #pages = new Map<PageName, () => Memoized<[], Result>>()

  constructor ({ cache, keyvAdapter, history, setup, release, isScript, database, classes }: ApplicationInit) {
    this.cache = cache
    this.history = history
    this.setup = setup
    this.database = database
    this.classes = classes
    this.isScript = isScript
    this.#release = release
    this.#rowTtl = setup.isEndless ? Infinity : ROW_TTL
    this.setOptions = setup.kind === 'memoizeMany' ? { ttl: this.#rowTtl } : {}
    const { classes: _ofCache, maxWriteWait: _ofWrites, ...ofRows } = setup.options ?? {}
    const options = { ttl: this.#rowTtl, copies: setup.copies, ...!setup.isHot && { hot: false as const }, ...ofRows }
    if (isScript) {
      // it owns keys of a group without a loader, and an owner's options decide how long a stale value stays
      this.rows = hasNoLoader(setup) && hasStaleTime(ofRows) ? cache.group('row', ofRows) : cache.group('row')
      return
    }
    const tags = setup.hasTags ? { tags: (_: unknown, id: Id) => this.tagsOf(id) } : {}
    const ofFunction = { ...options, ...tags, context: 'none' } as const
    if (setup.kind === 'memoize') this.#memoizedRow = cache.memoize('row', (id: Id) => this.#query(id), ofFunction)
    if (setup.kind === 'memoizeMany') this.#memoizedRow = this.#memoizeMany(ofFunction)
    this.rows = this.#memoizedRow?.group as Group<Result, undefined> | undefined ??
      cache.group<Result>('row', { ...options, ...this.#loader() })
    for (const name of Object.keys(PAGES) as PageName[]) this.#definePage(name, keyvAdapter)
  }

  key (id: Id): string {
    return isMemoized(this.setup) ? JSON.stringify(id) : String(id)
  }

  tagsOf (id: Id): string[] {
    return this.setup.hasTags ? [`tag:${id}`, ...Number(id) % 2 === 1 ? UNUSED_TAGS : []] : []
  }

  memoized (name: PageName): Memoized<[], Result> {
    return (this.#pages.get(name) as () => Memoized<[], Result>)()
  }

  // ---- reads ----

  /** Reads a row as the setup's kind does. */
  row (id: Id): Promise<Value> {
    const { kind } = this.setup
    const use = kind === 'getOrSet' ? 'waits' : kind === 'claim' ? 'claims' : kind === 'set' ? 'only reads' : 'reloads'
    return this.#read(this.#rowCall(id), use, () => this.#checked(this.#getRow(id)))
  }

  /** Reads the rows of `memoizeMany` as a list. If that fails, each is read alone, to get its own outcome. */
  many (ids: Id[]): Promise<Value[]> {
    const row = this.#memoizedRow as MemoizedMany<Id, Result>
    let list: Promise<Array<Result | undefined>> | undefined
    return Promise.all(ids.map((id, i) => this.#read(this.#rowCall(id), 'reloads', () =>
      this.#checked((list ??= row.many(ids)).then(rows => rows[i], () => row(id))))))
  }

  /** Reads a row by its key, which misses if the group has no loader. Such a get never sees a transaction. */
  get (id: Id, get = () => this.rows.get(this.key(id))): Promise<Value> {
    const use = hasLoader(this.setup) ? 'reloads' : 'only reads'
    return this.#read({ ...this.#rowCall(id), isDetached: true }, use, () => this.#checked(get()))
  }

  /** Reads a row by a claim, although the group has a loader. */
  claim (id: Id): Promise<Value> {
    return this.#read(this.#rowCall(id), 'claims', () => this.#checked(this.#claimRow(id)))
  }

  page (name: PageName): Promise<Value> {
    return this.#read(this.#pageCall(name), 'reloads', async () => {
      const memoized = this.memoized(name)
      const result = await (PAGES[name].via?.call(memoized, tenants.getStore() as string) ?? memoized())
      const isIntact = PAGES[name].shape?.isIntact(result, this.classes) ?? true
      if (!isIntact) this.history.fail(`${name}() returns a value of another type`)
      return result
    })
  }

  /** Reads a row from this process's memory, where it need not be. */
  peek (id: Id): void {
    const read = this.#beginRead(this.#rowCall(id))
    const result = this.rows.peek(this.key(id))
    if (result !== undefined) this.history.checkResult(read, this.#checkClass(result))
    this.history.endRead(read)
  }

  /** Asks whether a row is cached. @param isCached - returns undefined if the answer says nothing */
  ask (id: Id, isCached: (read: Read) => Promise<boolean | undefined>): Promise<void> {
    return this.#ask(this.#rowCall(id), isCached)
  }

  /** Asks whether a row is among the keys of the cluster, which are those of all releases. */
  list (id: Id): Promise<void> {
    return this.#ask({ ...this.#rowCall(id), release: undefined }, async () =>
      (await Array.fromAsync(this.rows.keys())).includes(this.key(id)))
  }

  async #ask (call: Call, isCached: (read: Read) => Promise<boolean | undefined>): Promise<void> {
    const { history, hasJoined } = this
    const read = this.#beginRead(call)
    const isPresent = await isCached(read).finally(() => { history.endRead(read) })
    if (this.hasEnded || isPresent === undefined) return
    if (isPresent) history.checkPresent(read)
    else if (hasJoined) history.expectMiss(read)
  }

  /** A function's failure is a value too, and has to be as current as any other. */
  async #read (call: Call, use: StaleUse, get: () => Promise<Result | undefined>): Promise<Value> {
    const { history, hasJoined } = this
    const read = this.#beginRead(call, transactions.getStore())
    const result = await get().catch(resultOfError).finally(() => { history.endRead(read) })
    if (this.hasEnded) throw new Error('the process has ended')
    const value = result && history.checkResult(read, result, call.isDetached)
    if (hasJoined && use !== 'claims' && read.transaction === undefined) {
      history.expectStale(read, call, value, use === 'waits')
    }
    if (value !== undefined && use !== 'only reads') {
      history.expectReload(read, value, this.setup.kind === 'memoizeMany')
    }
    if (value !== undefined) return value
    if (hasJoined) history.expectMiss(read)
    // a missing value has no tags
    return history.valueOfMiss({ ...call, names: call.names.filter(name => !name.startsWith('tag:')) }, read)
  }

  #beginRead (call: Call, transaction?: Transaction): Read {
    const lacksCode = this.setup.kind.startsWith('getOrSet') ? !this.#hasClosure : this.isScript
    const { search } = (this.cache as unknown as { parts: { search: { isOver: boolean } } }).parts
    const searcher = search.isOver ? undefined : this
    return this.history.beginRead(call, { transaction, lacksCode, process: this, searcher })
  }

  async #checked (getting: Promise<Result | undefined>): Promise<Result | undefined> {
    const row = await getting
    return row && this.#checkClass(row)
  }

  #checkClass (row: Result): Result {
    const { isIntact, Row } = this.classes
    if (this.setup.options?.classes === true && !isIntact(row, Row)) this.history.fail('a row has lost its class')
    return row
  }

  #rowOf (result: Result): Result {
    return this.setup.options?.classes === true ? new this.classes.Row(result) : result
  }

  async #getRow (id: Id): Promise<Result | undefined> {
    const { rows, setup: { kind } } = this
    const [key, tags] = [this.key(id), this.tagsOf(id)]
    this.#hasClosure = kind.startsWith('getOrSet')
    if (kind === 'getOrSet') return rows.getOrSet(key, () => this.#query(id), { tags })
    if (kind === 'getOrSet, detached') return rows.getOrSet(key, () => this.#query(id), { tags, context: 'none' })
    return kind === 'claim' ? this.#claimRow(id) : this.#memoizedRow?.(id) ?? rows.get(key)
  }

  async #claimRow (id: Id): Promise<Result> {
    const claim = await this.rows.claim(this.key(id))
    if ('value' in claim) return claim.value
    try {
      // the value of a claim belongs to no release
      const result = await this.#query(id, { ...this.#rowCall(id), release: undefined })
      await claim.set(result, { tags: this.tagsOf(id) })
      return result
    } finally {
      claim.release()
    }
  }

  // ---- writes ----

  /** Records a write of these names, which `work` makes. */
  async write (
    names: string[], work: (writes: Write[]) => Promise<unknown>, fields: Partial<Write> = {}
  ): Promise<void> {
    // a script learns only from the others that the keys have several spellings
    const hasTwoSteps = this.isScript && !this.hasJoined && isMemoized(this.setup)
    const writes = names.map(name => this.history.writes.begin({ name, process: this, hasTwoSteps, ...fields }))
    const isRepeated = fields.isOptional !== true || names.includes(ANY_TAG)
    if (isRepeated) transactions.getStore()?.writes.push(...writes)
    await work(writes)
    if (!this.hasEnded) for (const write of writes) this.history.writes.endCall(write)
  }

  /** Records the set of a row, which `work` makes. A set that rejects is a removal, and an overdue one may be. */
  async set (
    id: Id,
    options: SetOptions & { ttl?: number } = {},
    work = (row: Result) => this.rows.set(this.key(id), row, { tags: this.tagsOf(id), ...this.setOptions, ...options })
  ): Promise<void> {
    const { names, ttl, ...call } = this.#rowCall(id)
    const more = options.tags === undefined ? [] : [...options.tags, ANY_TAG]
    const value = this.history.beginSet({ ...call, names: [...names, ...more], ttl: options.ttl ?? ttl }, this)
    const row = this.#rowOf(this.history.resultOf(value))
    const calledTime = this.history.time
    await this.write([`row:${id}`], writes => work(row).catch((err: unknown) => {
      for (const write of writes) write.sets = undefined
      throw err
    }), { sets: value.call, spares: other => other === value })
    if (this.history.writes.isOverdue(calledTime)) value.isKept = false
    if (!this.hasEnded) this.history.endValue(value)
  }

  // ---- functions ----

  #rowCall (id: Id): Call {
    const { kind, options } = this.setup
    return {
      ...staleAndPassOn(options),
      call: `row(${this.key(id)})`,
      names: [`row:${id}`, 'rows', ...this.tagsOf(id)],
      ttl: this.#rowTtl,
      release: kind === 'claim' ? undefined : this.#release,
      isDetached: !isMemoized(this.setup) && kind !== 'getOrSet'
    }
  }

  #pageCall (name: PageName): Call {
    const call = PAGES[name].isPerTenant === true ? `${name}() of ${tenants.getStore()}` : `${name}()`
    const { options } = PAGES[name]
    const scope = `scope ${tenants.getStore()}`
    const names = options !== undefined && 'scope' in options ? [name, scope, `${name} in ${scope}`] : [name]
    return { ...staleAndPassOn(options), call, names, ttl: PAGE_TTL, release: this.#release }
  }

  /**
   * The model knows of one run for each row, so it would take the retries of a failed batch for needless queries. The
   * error of a row is therefore returned in its place, and `ttl` throws it.
   */
  #memoizeMany (options: MemoizeOptions<[Id], Result | undefined>): MemoizedMany<Id, Result> {
    const ids = new WeakMap<object, Id>()
    const query = async (id: Id, time: number): Promise<Result> => {
      const row = await this.#query(id, undefined, time).catch((err: unknown) => err as Result)
      ids.set(row, id)
      return row
    }
    // each spelling has a value of its own, so a batch with both is answered with a stray row, and gets split
    const queryAll = (wanted: Id[]): Result[] | Promise<Result[]> =>
      new Set(wanted.map(String)).size < wanted.length ? [{ serial: -1 }] : inOneQuery(wanted, query)
    return this.cache.memoizeMany('row', queryAll, {
      ...options,
      id: row => ids.get(row) ?? 'stray',
      ttl: row => {
        if (row instanceof Error) throw row
        return this.#rowTtl
      }
    })
  }

  #loader (): GroupOptions<Result> {
    const load = (id: string, setTags: (tags: string[]) => void, time?: number): Promise<Result> => {
      setTags(this.tagsOf(id))
      return this.#query(id, undefined, time)
    }
    if (this.setup.kind === 'load') return { load: (id, { setTags }) => load(id, setTags) }
    if (this.setup.kind !== 'loadMany') return {}
    return {
      loadMany: (ids, { setTags }) =>
        inOneQuery(ids, (id, time) => load(id, tags => { setTags(id, tags) }, time).catch((err: Error) => err))
    }
  }

  async #query (id: Id, call = this.#rowCall(id), time?: number): Promise<Result> {
    const { outages, deleted } = this.database
    return this.#rowOf(await this.#run(call, value => {
      if (outages > 0) this.history.failRun(value)
      else value.hasFailed = deleted.has(String(id))
    }, outages > 0 ? 503 : 404, time))
  }

  #definePage (name: PageName, { KeyvGroupcache, wrap }: Build['keyvAdapter']): void {
    const { before, read, fails, shape, via, backsOff, isUncached, isWrapped, isMany } = PAGES[name]
    const { options = { context: 'none' } } = PAGES[name]
    const render = async (): Promise<Result> => {
      const result = await this.#run(this.#pageCall(name), async value => {
        if (isUncached === true) value.isKept = false
        // only its parts tie it to a release
        if ('version' in options) Object.assign(value, { release: undefined })
        await before?.(this)
        const parts = await Promise.all(read(this))
        value.parts.push(...parts.filter(part => part.passOn !== false))
        value.hasFailed = fails?.(parts, this) ?? parts.some(part => part.hasFailed)
      }, backsOff === true ? 500 : 404)
      return shape?.make(result, this.classes) ?? result
    }
    const classes = shape?.listed && { classes: shape.listed(this.classes) }
    try {
      const keyv = isWrapped === true ? new Keyv({ store: new KeyvGroupcache(this.cache, { group: name }) }) : undefined
      const ofFunction = { ttl: PAGE_TTL, ...options, ...classes }
      const memoize = (): unknown => isMany === true
        ? this.cache.memoizeMany(name, async () => [await render()], { ...ofFunction, id: () => ONLY_ID })
          .bind(undefined, ONLY_ID)
        : this.cache.memoize(name, via?.wrap(render) ?? render, ofFunction)
      const page = keyv === undefined
        ? memoize()
        : () => wrap(keyv, name, render, { ttl: PAGE_TTL, ...options })
      this.#pages.set(name, () => page as Memoized<[], Result>)
    } catch (err) {
      this.#pages.set(name, () => { throw err })
    }
  }

  /** The body of every function: it makes a new value, and takes some time. */
  async #run (call: Call, body: (value: Value) => unknown, status = 404, time?: number): Promise<Result> {
    const { history, hasJoined } = this
    const transaction = transactions.getStore()
    // a write uses no cached value that has tags, because it may be about to remove them
    if (hasJoined && !this.hasEnded && !(transaction !== undefined && this.setup.hasTags)) {
      history.expectRun(call, transaction)
    }
    if (!hasJoined) history.expectCollision(call, JOIN_TIME)
    const value = history.beginRun(call, transaction)
    const result = history.resultOf(value)
    const where = transaction === undefined ? '' : ' in the transaction'
    history.note(`  ${call.call} runs${where}, and makes #${result.serial}`)
    try {
      await body(value)
      await sleep(time ?? queryTime())
    } finally {
      value.isKept &&= !this.hasEnded
      history.endValue(value)
    }
    if (value.hasFailed && status >= 500 && !hasJoined) history.backOffAlone(value)
    if (value.hasFailed) throw Object.assign(new Error(`not found, says #${result.serial}`), { status })
    return result
  }
}

function queryTime (): number {
  return Math.floor(Math.random() * QUERY_TIME)
}

/** The rows of a batch take the same time, because the cache gets none of them before the last. */
function inOneQuery<Key, T> (keys: readonly Key[], query: (key: Key, time: number) => Promise<T>): Promise<T[]> {
  const time = queryTime()
  return Promise.all(keys.map(key => query(key, time)))
}

/** The options that the model knows of. */
function staleAndPassOn (options: Pick<Call, 'staleWhileRevalidate' | 'staleIfError' | 'passOn'> = {}): Partial<Call> {
  const { staleWhileRevalidate, staleIfError, passOn } = options
  return { staleWhileRevalidate, staleIfError, passOn }
}

/** @throws an error that no function has thrown */
function resultOfError (err: unknown): Result {
  for (let cause = err; cause instanceof Error; cause = cause.cause) {
    const serial = /^not found, says #(\d+)/.exec(cause.message)?.[1]
    if (serial !== undefined) return { serial: Number(serial) }
  }
  throw err
}
