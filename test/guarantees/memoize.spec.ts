// A memoized function: one run for the cluster, with equal arguments, under a key that no other arguments have.

import { expect } from 'chai'
import fc from 'fast-check'
import { deepStrictEqual } from 'node:assert'
import { parse } from 'node:querystring'
import { isDeepStrictEqual } from 'node:util'
import { runInNewContext } from 'node:vm'
import { rejection } from '../support/thrown.js'
import { startCluster, useVirtualTime } from '../support/virtual-cluster.js'
import type { MemoizeOptions, Memoized } from '../../src/index.js'
import type { VirtualCluster } from '../support/virtual-cluster.js'

type AnyMemoized = Memoized<unknown[], unknown>

/** Memoizes `fn` at both members. @returns the function at each, and the arguments of every run */
function memoizeAt (
  cluster: VirtualCluster<'a' | 'b'>,
  fn: (...args: unknown[]) => unknown,
  options?: MemoizeOptions<unknown[], unknown>
): { a: AnyMemoized, b: AnyMemoized, runs: unknown[][] } {
  const runs: unknown[][] = []
  const [a, b] = (['a', 'b'] as const).map(name => cluster.member(name).memoize('fn', (...args: unknown[]) => {
    runs.push(args)
    return fn(...args)
  }, options)) as [AnyMemoized, AnyMemoized]
  return { a, b, runs }
}

/** A function that returns 1, 2, 3 and so on. */
function counter (): () => number {
  let count = 0
  return () => ++count
}

describe('a memoized function', () => {
  useVirtualTime()

  async function memoized (
    fn: (...args: unknown[]) => unknown = counter(),
    options?: MemoizeOptions<unknown[], unknown>
  ): Promise<ReturnType<typeof memoizeAt> & { cluster: VirtualCluster<'a' | 'b'> }> {
    const cluster = await startCluster(['a', 'b'])
    return { ...memoizeAt(cluster, fn, options), cluster }
  }

  it('runs once for the cluster, until its result is removed, cleared or expired', async () => {
    const { a, b, cluster } = await memoized(counter(), { ttl: '5m' })
    const both = (...args: unknown[]): Promise<unknown[]> => Promise.all([a(...args), b(...args)])
    expect([await both(7, 'USD'), await both(8, 'USD')]).to.deep.equal([[1, 1], [2, 2]])
    await a.remove(7, 'USD')
    expect([await both(7, 'USD'), await both(8, 'USD')]).to.deep.equal([[3, 3], [2, 2]])
    await b.clear()
    expect(await both(8, 'USD')).to.deep.equal([4, 4])
    cluster.age(300_000)
    expect(await both(8, 'USD')).to.deep.equal([5, 5])
  })

  it('receives equal arguments, and has a result of its own for each of them', async () => {
    const { a, b, runs } = await memoized()
    const values: unknown[] = [
      1, '1', 1n, '1n', -1n, 0, -0, 1e21, 0.1, NaN, 'NaN', Infinity, -Infinity, true, 'true', null, 'null', undefined,
      'undefined', '', ':', '":', '1,2', '"1","2"', '\\', '\ud800', '\udc00', '\ufffd', '\ufeff', '\n', 'ü🙂',
      new Date(0), new Date(-8.64e15), '1970-01-01T00:00:00.000Z', 'Date(1970-01-01T00:00:00.000Z)',
      [], [[]], [undefined], [null], [1, 2], {}, { 0: 1, 1: 2 }, { a: undefined }, { a: null }, { '': '' },
      { 'a":1,"b': 2 }, { a: 1, b: 2 }, { constructor: 1, toJSON: 2 }, JSON.parse('{"__proto__":{"admin":true}}')
    ]
    const calls = [[], [1, 2], [1, undefined], [undefined, undefined], ...values.map(value => [value])]
    for (const [i, args] of calls.entries()) expect([await a(...args), await b(...args)]).to.deep.equal([i + 1, i + 1])
    deepStrictEqual(runs, calls)
    await a(new Date(NaN))
    expect((runs.at(-1)?.[0] as Date).getTime()).to.be.a('number').and.satisfy(Number.isNaN)
  })

  it('receives equal arguments, whatever they are', async () => {
    const { a, runs } = await memoized()
    const anything = fc.anything({ withBigInt: true, stringUnit: 'binary', maxDepth: 3 })
    // fast-check prints the seed of a failure
    await fc.assert(fc.asyncProperty(fc.array(anything, { maxLength: 3 }), async args => {
      const run = await a(...args) as number
      return isDeepStrictEqual(runs[run - 1], structuredClone(args))
    }))
  })

  it('has readable keys that depend neither on the order of properties nor on the realm', async () => {
    const { a } = await memoized()
    expect(a.key(7, 3n, 'USD', undefined)).to.equal('7,3n,"USD",undefined')
    const key = '{"from":Date(1970-01-01T00:00:00.000Z),"ids":[1,{"x":null,"y":-0}]}'
    expect(a.key({ ids: [1, { y: -0, x: null }], from: new Date(0) })).to.equal(key)
    expect(a.key(runInNewContext('({ from: new Date(0), ids: [1, { x: null, y: -0 }] })'))).to.equal(key)
    expect(a.key(parse('b=2&a=1'))).to.equal('{"a":"1","b":"2"}')
    await a.group.set(a.key(7), 'set')
    expect(await a(7)).to.equal('set')
  })

  it('refuses any other argument by its position, and does not run', async () => {
    const { a, runs } = await memoized()
    const circular: Record<string, unknown> = {}
    circular.self = circular
    let doubling: unknown[] = []
    for (let i = 0; i < 60; i++) doubling = [doubling, doubling]
    const cases: Array<[unknown, RegExp]> = [
      [Symbol('s'), /got a symbol$/],
      [() => {}, /got a function$/],
      [new Map(), /got an instance of Map$/],
      [Buffer.alloc(1), /got an instance of Buffer$/],
      [Object(1), /got an instance of Number$/],
      [new (class Money { cents = 1 })(), /got an instance of Money$/],
      [new (class Rows extends Array {})(), /got an instance of Rows$/],
      [new (class Day extends Date {})(), /got an instance of Day$/],
      [Object.create({ inherited: 1 }), /got an instance of Object$/],
      [{ where: [{ name: /a/ }] }, / at where\.0\.name: .*got an instance of RegExp$/],
      [{ price: { [Symbol('gt')]: 5 } }, / at price: .*got a symbol$/],
      [new Array(2 ** 31), /holes or named properties$/],
      [Object.assign(new Array(1), { total: 1 }), /holes or named properties$/],
      [Object.assign(new Date(0), { zone: 'UTC' }), /expected a plain Date/],
      [circular, / at self\.self.*circular structure$/],
      ['é'.repeat(40_000), /at most 65535 bytes/],
      [doubling, /at most 65535 bytes/]
    ]
    for (const [value, message] of cases) {
      for (const err of [await rejection(a(1, value)), await rejection(a.remove(1, value))]) {
        expect(err.name).to.equal('InvalidParametersError')
        expect(err.message).to.match(/^argument 2 of "fn"/).and.match(message)
      }
    }
    expect(runs).to.deep.equal([])
  })

  it('does not run for a key that no arguments have', async () => {
    const { a, runs } = await memoized()
    for (const key of ['USD', ' 7', '07', '{"b":1,"a":2}', '[1', '1],[2', '"', 'n', 'toString']) {
      expect((await rejection(a.group.get(key))).message, key).to.include('expected the encoded arguments')
    }
    expect(runs).to.deep.equal([])
  })

  it('caches undefined, but no failure', async () => {
    const failure = new Error('the database is down')
    const { a, b, runs } = await memoized(kind => kind === 'fails' ? Promise.reject(failure) : undefined)
    expect([await a('none'), await b('none'), runs.length]).to.deep.equal([undefined, undefined, 1])
    const owner = a.group.owner(a.key('fails')).self ? a : b
    for (const count of [2, 3]) {
      expect(await rejection(owner('fails'))).to.include({ name: 'LoadError', cause: failure })
      expect(runs).to.have.length(count)
    }
  })

  it('tags each result by its value and its original arguments', async () => {
    const next = counter()
    const { a, b } = await memoized(ids => {
      (ids as number[]).pop()
      return next()
    }, { tags: (value, ids) => [`run:${String(value)}`, `product:${String(ids)}`] })
    expect([await a([7]), await a([8]), await a([9])]).to.deep.equal([1, 2, 3])
    await b.group.removeByTag('product:7')
    await b.group.removeByTag('run:2')
    expect([await a([7]), await a([8]), await a([9])]).to.deep.equal([4, 5, 3])
  })

  it('gives a list of tags to all results', async () => {
    const { a, b } = await memoized(counter(), { tags: ['products'] })
    await a(1)
    await b.group.removeByTag('products')
    expect(await a(1)).to.equal(2)
  })

  it('is checked like a group, and can be replaced', async () => {
    const cache = (await startCluster(['a'])).member('a')
    const fn = (): string => 'old'
    expect(() => cache.memoize('fn', 'text' as never)).to.throw(/^fn: expected a function/)
    expect(() => cache.memoize(fn as never, fn)).to.throw(/^group name: expected/)
    expect(() => cache.memoize('fn', fn, { load: fn } as never)).to.throw(/expected no loader.*got "load"/)
    expect(() => cache.memoize('fn', fn, { tags: 'tag' as never })).to.throw(/^tags: expected an array/)
    expect(() => cache.memoize('fn', fn, { tll: 1 } as never)).to.throw(/got "tll"/)
    const first = cache.memoize('fn', fn)
    expect(() => cache.memoize('fn', fn)).to.throw().with.property('name', 'DuplicateGroupError')
    cache.memoize('fn', () => 'new', { replace: true })
    expect(await first()).to.equal('new')
  })
})
