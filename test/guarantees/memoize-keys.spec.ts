// Calls share a result only if their arguments are equal. test/package/frameworks/orms.spec.ts adds real packages.

import { ObjectId } from 'bson'
import { expect } from 'chai'
import { Decimal } from 'decimal.js'
import { randomUUID } from 'node:crypto'
import { rejection } from '../support/thrown.ts'
import { sharedCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { warningsOf } from '../support/warnings.ts'
import type { MemoizeOptions, Memoized } from '../../src/index.ts'

type Counter = Memoized<unknown[], number>

/** A memoized function that returns the number of its run. */
async function counter (options?: MemoizeOptions<unknown[], number>): Promise<Counter> {
  let runs = 0
  return (await sharedCluster('a', 'b')).member('a').memoize(randomUUID(), (..._args: unknown[]) => ++runs, options)
}

async function runsFor (fn: Counter, values: unknown[]): Promise<number[]> {
  const runs = []
  for (const value of values) runs.push(await fn(value))
  return runs
}

class User {
  id = 1
  tenant: unknown
  constructor (tenant: unknown) { this.tenant = tenant }
  toJSON (): object { return { id: this.id } }
}

class PrivateUser {
  readonly #row: { id: number, tenant: string }
  constructor (tenant: string) { this.#row = { id: 1, tenant } }
  toJSON (): number { return this.#row.id }
}

describe('the key of a memoized call', () => {
  useVirtualTime()

  it('depends on the properties that toJSON leaves out, with a warning, but does not show them', async () => {
    const fn = await counter()
    expect(await warningsOf('GROUPCACHE_AMBIGUOUS_ARGUMENT', async () => {
      expect(await runsFor(fn, ['north', 'south', 'north'].map(tenant => new User(tenant)))).to.deep.equal([1, 2, 1])
    })).to.have.length(1)
    expect(fn.key(new User('north'))).not.to.include('north')
    await fn.group.remove(fn.key(new User('north')))
    expect(await fn(new User('north'))).to.equal(3)
  })

  it('is not used if toJSON leaves out what cannot be read: the call runs uncached, with one warning', async () => {
    const circular = new User(undefined)
    circular.tenant = { owner: circular, users: [circular] }
    for (const user of [new PrivateUser('north'), new User(() => 'north'), circular]) {
      const fn = await counter()
      const warnings = await warningsOf('GROUPCACHE_AMBIGUOUS_ARGUMENT', async () => {
        expect(await runsFor(fn, [user, user, 7, 7])).to.deep.equal([1, 2, 3, 3])
        await fn.remove(user)
      })
      expect(warnings).to.have.length(1)
    }
  })

  it('has only the JSON of an instance that hides nothing', async () => {
    class Id { readonly #text = 'x'; toJSON (): string { return this.#text } }
    class Page { _size = 5; toJSON (): object { return { size: this._size } } }
    class Path {
      parts: string[]
      constructor (text: string) { this.parts = text.split('/') }
      toJSON (): string { return this.parts.join('/') }
    }
    const fn = await counter()
    const hex = 'a'.repeat(24)
    const values = [new ObjectId(hex), new Decimal('1.5'), new Id(), new Page(), new Path('a/b')]
    expect(fn.key(...values)).to.equal(`<ObjectId>"${hex}",<Decimal>"1.5",<Id>"x",<Page>{"size":5},<Path>"a/b"`)
    expect(await runsFor(fn, [values, values])).to.deep.equal([1, 1])
  })

  it('includes registered symbols, as values and as the names of properties', async () => {
    const [like, not] = [Symbol.for('like'), Symbol.for('not')]
    const values = [like, not, 'like', { like: 'ada' }, { [like]: 'ada' }, { [like]: 'bob' }, { [not]: 'ada' }]
    const fn = await counter()
    expect(await runsFor(fn, [...values, { [like]: 'ada' }])).to.deep.equal([1, 2, 3, 4, 5, 6, 7, 5])
    await fn.group.removeMany(values.map(value => fn.key(value)))
    expect(await fn({ [like]: 'ada' })).to.equal(8)
  })

  it('depends on the order of properties if the option `key` returns an array', async () => {
    const queries = [{ a: /x/, b: 1 }, { b: 1, a: /x/ }, { a: /y/, b: 1 }, { a: /x/, b: 1 }]
    expect(await runsFor(await counter({ key: (...args) => args }), queries)).to.deep.equal([1, 2, 3, 1])
  })

  it('is removed by removeMany even if another key is misspelt', async () => {
    const fn = await counter()
    await fn('ada')
    expect((await rejection(fn.group.removeMany(['bob', '"ada"']))).name).to.equal('InvalidParametersError')
    expect(await fn('ada')).to.equal(2)
  })

  it('is not enough to run a function that needs `this`', async () => {
    const cache = (await sharedCluster('a', 'b')).member('a')
    function query (this: { table: string }, id: number): string { return this.table + id }
    const find = cache.memoize(randomUUID(), query, { context: 'none' })
    expect((await rejection(find.group.get('1'))).message).to.include('needs `this`')
    expect([await find.call({ table: 't' }, 1), await find.group.get('1')]).to.deep.equal(['t1', 't1'])
  })

  it('is enough to run a function whose text only mentions `this`', async () => {
    const cache = (await sharedCluster('a', 'b')).member('a')
    const url = cache.memoize(randomUUID(), function (id: number) { return `/${id}/this.png` })
    expect(await url.group.get('1')).to.equal('/1/this.png')
  })

  it('tells apart what isDeepStrictEqual and JSON do not', async () => {
    class Day {
      start: Temporal.ZonedDateTime
      constructor (date: string, zone = 'UTC') { this.start = Temporal.PlainDate.from(date).toZonedDateTime(zone) }
      toJSON (): string { return this.start.toPlainDate().toString() }
    }
    const values = (): unknown[] => [
      new Day('2027-01-08', 'Europe/Berlin'), new Day('2027-01-08', 'Asia/Tokyo'),
      Temporal.Duration.from({ seconds: 1 }), Temporal.Duration.from({ milliseconds: 1_000 }),
      new SuppressedError(1, 2), new SuppressedError(1, 3),
      (JSON as unknown as { rawJSON (text: string): object }).rawJSON('1'), { rawJSON: '1' }
    ]
    const fn = await counter()
    await warningsOf('GROUPCACHE_AMBIGUOUS_ARGUMENT', async () => {
      for (const round of [values(), values()]) expect(await runsFor(fn, round)).to.deep.equal([1, 2, 3, 4, 5, 6, 7, 8])
    })
    expect(fn.key(Temporal.Duration.from('PT1.5S'))).to.equal('<Duration>"PT1.5S"')
  })

  it('is not used for the second class of a name, or for an object with hidden properties', async () => {
    const queryOf = (tenant: string): object =>
      new (class Query { year = 2027; get tenant (): string { return tenant } })()
    const hidden = (tenant: string): object => Object.defineProperty({}, 'tenant', { value: tenant })
    const fn = await counter()
    await warningsOf('GROUPCACHE_AMBIGUOUS_ARGUMENT', async () => {
      expect(await runsFor(fn, [queryOf('north'), queryOf('south'), hidden('north'), hidden('south')]))
        .to.deep.equal([1, 2, 3, 4])
    })
  })

  it('is not used for a clone of Decimal, a hidden symbol, or a Date with a hidden property', async () => {
    const TENANT = Symbol('tenant')
    const cache = (await sharedCluster('a', 'b')).member('a')
    const third = cache.memoize('third', (amount: Decimal) => amount.div(3).toString())
    const read = cache.memoize('read', (object: object, name: string) => Reflect.get(object, name || TENANT) as unknown)
    await warningsOf('GROUPCACHE_AMBIGUOUS_ARGUMENT', async () => {
      expect(await third(new (Decimal.clone({ precision: 2 }))(1))).to.equal('0.33')
      expect(await third(new (Decimal.clone({ precision: 3 }))(1))).to.equal('0.333')
      for (const value of ['north', 'south']) {
        expect(await read(Object.defineProperty({}, TENANT, { value }), '')).to.equal(value)
        expect(await read(Object.defineProperty(new Date(0), 'tenant', { value }), 'tenant')).to.equal(value)
      }
    })
  })

  it('is not used for an array, a Map, bytes or an instance with data that it would leave out', async () => {
    const tenants = new WeakMap<object, string>()
    const tenantOf = (object: object): unknown => tenants.get(object)
    class Query {
      year = 2027
      constructor (tenant: string) { tenants.set(this, tenant) }
      get tenant (): unknown { return tenantOf(this) }
    }
    const cache = (await sharedCluster('a', 'b')).member('a')
    const read = cache.memoize('tenant of', (object: object) => Reflect.get(object, 'tenant') as unknown)
    await warningsOf('GROUPCACHE_AMBIGUOUS_ARGUMENT', async () => {
      for (const value of ['north', 'south']) {
        const hiding = [[1], [undefined], new Array(100).fill(1), new Map(), new Set(), /a/]
          .map(object => Object.defineProperty(object, 'tenant', { value }))
        const showing = [Buffer.alloc(1), new ArrayBuffer(1), new URLSearchParams(), new Map()]
          .map(object => Object.assign(object, { tenant: value }))
        for (const object of [...hiding, ...showing, new Query(value)]) expect(await read(object)).to.equal(value)
      }
    })
  })

  it('has the lastIndex of a RegExp, and the seconds of an offset, which a result keeps too', async () => {
    const cache = (await sharedCluster('a', 'b')).member('a')
    const index = cache.memoize('index', (pattern: RegExp) => pattern.lastIndex)
    for (const lastIndex of [0, 2]) expect(await index(Object.assign(/a/g, { lastIndex }))).to.equal(lastIndex)
    const echo = cache.memoize('echo', (time: Temporal.ZonedDateTime) => time)
    // the island's offset changed by 20 seconds, so both have one string
    for (const ms of [-543_069_621_000, -543_069_601_000]) {
      const time = Temporal.Instant.fromEpochMilliseconds(ms).toZonedDateTimeISO('Pacific/Niue')
      expect([(await echo(time)).epochMilliseconds, (await echo(time)).epochMilliseconds]).to.deep.equal([ms, ms])
    }
    expect(echo.group.stats().loads).to.equal(2)
  })

  it('identifies an instance without properties by its getters', async () => {
    let limit = 20
    class Dto { get limit (): number { return limit } }
    const fn = await counter()
    expect(await runsFor(fn, [new Dto(), new Dto()])).to.deep.equal([1, 1])
    limit++
    expect(await fn(new Dto())).to.equal(2)
    expect(() => fn.key(new (class Hidden { limit (): number { return limit } })())).to.throw('not all public')
  })
})
