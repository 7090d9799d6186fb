// A result that was made from `this` is not shared, unless `key` or `context` says that it may be.

import { expect } from 'chai'
import { promisify } from 'node:util'
import { rejection } from '../support/thrown.ts'
import { sharedCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { sleep } from '../support/virtual-time.ts'
import { warningsOf } from '../support/warnings.ts'

type Method = (this: Invoices, year: number) => Promise<unknown>

const tenants = new WeakMap<object, string>()
const tenantOf = (invoices: object, _year?: number): string => tenants.get(invoices) ?? 'nobody'
const tenantIn = (_year: number, invoices: object): string => tenantOf(invoices)
const invoke = <T>(self: unknown, args: unknown[] | undefined, fn: (...args: never[]) => T): T =>
  Reflect.apply(fn, self, args ?? []) as T

class Invoices {
  readonly tenant: string
  readonly #tenant: string

  constructor (tenant: string) {
    this.tenant = this.#tenant = tenant
    tenants.set(this, tenant)
  }

  get name (): string { return this.#tenant }
  nameOrDefault (): string { try { return this.#tenant } catch { return 'nobody' } }

  async property (): Promise<string> { await sleep(10); return this.tenant }
  async getter (): Promise<string> { await sleep(10); return this.name }
  async method (): Promise<string> { await sleep(10); return this.nameOrDefault() }
  async spread (): Promise<unknown> { await sleep(10); return Object.values(this)[0] }
  async hidden (): Promise<string> { await sleep(10); return this.#tenant }
  async caught (): Promise<string> { await sleep(10); try { return this.#tenant } catch { return 'nobody' } }
  async weakMap (): Promise<unknown> { await sleep(10); return tenants.get(this) }
  async helper (): Promise<string> { await sleep(10); return tenantOf(this) }
  async helperWithYear (year: number): Promise<string> { await sleep(10); return tenantOf(this, year) }
  async helperAfterYear (year: number): Promise<string> { await sleep(10); return tenantIn(year, this) }
  async checked (): Promise<string> {
    const { tenant } = this
    await sleep(10)
    if (!tenants.has(this)) throw new TypeError('expected invoices')
    return tenant
  }

  inTimer (): Promise<string> { return new Promise(resolve => { setTimeout(() => { resolve(this.tenant) }, 10) }) }
}

function methodOf (name: string): Method {
  return Reflect.get(Invoices.prototype, name) as Method
}

function passingThisTo (method: Method): Method {
  return function (year) { return method.call(this, year) }
}

describe('a memoized method', () => {
  useVirtualTime()
  const methods = {
    ...Object.fromEntries(['property', 'getter', 'method', 'spread', 'hidden', 'caught', 'weakMap', 'helper', 'inTimer']
      .map(name => [name, methodOf(name)])),
    'helper with more arguments': methodOf('helperWithYear'),
    'helper with other arguments first': methodOf('helperAfterYear'),
    'wrapped and hidden': passingThisTo(methodOf('hidden')),
    'wrapped, with a check of its class': passingThisTo(methodOf('checked'))
  }

  for (const [name, method] of Object.entries(methods)) {
    it(`gives each object its own result, also the first ones of two processes (${name})`, async () => {
      const cluster = await sharedCluster('a', 'b')
      const lists = (['a', 'b'] as const).map(member => cluster.member(member).memoize(`invoices ${name}`, method))
      await sleep()
      const warnings = await warningsOf('GROUPCACHE_UNCACHED_METHOD', async () => {
        for (const names of [['acme', 'bolt', 'cora', 'dune'], ['dune', 'cora', 'bolt', 'acme']]) {
          const results = names.map(async (tenant, i) => lists[i % 2]?.call(new Invoices(tenant), 2026))
          expect(await Promise.all(results)).to.deep.equal(names)
        }
      })
      expect(warnings).to.have.length(1)
    })
  }

  it('shares no result that contains its `this`', async () => {
    const cache = (await sharedCluster('a', 'b')).member('a')
    const wrap = cache.memoize('wrap', function (this: { id: number }) { return { owner: this } })
    for (const id of [1, 2]) expect(await wrap.call({ id })).to.deep.equal({ owner: { id } })
  })

  it('gives no object the result of a call without one', async () => {
    const cache = (await sharedCluster('a', 'b')).member('a')
    const role = cache.memoize('role', function (this: { role: string } | void) { return this?.role ?? 'guest' })
    expect([await role(), await role.call({ role: 'admin' }), await role()]).to.eql(['guest', 'admin', 'guest'])
    expect(role.group.stats().loads).to.equal(1)
  })

  it('is cached if it only passes `this` on, is bound, or has `key` or `context`', async () => {
    const cache = (await sharedCluster('a', 'b')).member('a')
    const acme = (): Promise<string> => Promise.resolve('acme')
    const functions: Method[] = [
      cache.memoize('forwarded', function (this: unknown, ...all: unknown[]) { return invoke(this, all, acme) }),
      cache.memoize('compiled', function (this: unknown) { return invoke(this, undefined, acme) }),
      cache.memoize('applied', function (this: unknown) { return Reflect.apply(acme, this, []) }),
      cache.memoize('wrapped', passingThisTo(() => Promise.resolve('acme'))),
      cache.memoize('called', function (this: unknown) { return (() => Promise.resolve('acme')).call(this) }),
      cache.memoize('promisified', promisify((_: number, done: (err: null, tenant: string) => void) => {
        done(null, 'acme')
      })),
      cache.memoize('bound', methodOf('hidden').bind(new Invoices('acme'))),
      cache.memoize('key', methodOf('hidden'), { key: year => [year] }),
      cache.memoize('context', methodOf('hidden'), { context: 'none' })
    ]
    for (const fn of functions) {
      for (const tenant of ['acme', 'bolt']) expect(await fn.call(new Invoices(tenant), 2026)).to.equal('acme')
    }
    expect(Object.values(cache.stats().groups).map(({ mainHits, hotHits }) => mainHits + hotHits))
      .to.deep.equal(functions.map(() => 1))
  })

  it('does not run again for a TypeError of its own', async () => {
    const cache = (await sharedCluster('a', 'b')).member('a')
    let runs = 0
    const rate = cache.memoize('rate', function () { if (++runs === 1) throw new TypeError('fetch failed'); return 7 })
    expect(await rejection(rate.call({}))).to.include({ message: 'fetch failed' })
    expect([await rate.call({}), await rate.call({}), runs]).to.deep.equal([7, 7, 2])
  })

  it('does not run again for a failed fetch after it has used its `this`', async () => {
    const cache = (await sharedCluster('a', 'b')).member('a')
    let runs = 0
    const rate = cache.memoize('rate', function (this: { url: string }) {
      runs++
      throw new TypeError(`fetch failed: ${this.url}`, { cause: new Error('connection refused') })
    })
    await warningsOf('GROUPCACHE_UNCACHED_METHOD', async () => {
      expect(await rejection(rate.call({ url: '/rates' }))).to.include({ message: 'fetch failed: /rates' })
    })
    expect(runs).to.equal(1)
  })
})
