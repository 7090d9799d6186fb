// An instance without toJSON keeps its class, which a process learns from a result that it has made itself.

import { expect } from 'chai'
import assert from 'node:assert/strict'
import { runInThisContext } from 'node:vm'
import { json, messagePack, type Memoized } from '../../src/index.ts'
import { sharedCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { sleep } from '../support/virtual-time.ts'
import { warningsOf } from '../support/warnings.ts'

interface Account { failures: number, joined: Date, readonly isLocked: boolean }
type AccountClass = new () => Account

/** Each call evaluates the class again, as another process or a hot reload does. */
const accountClass = (name = 'Account', limit = 5): AccountClass => runInThisContext(
  `(class ${name} { failures = 9; joined = new Date(5); get isLocked () { return this.failures > ${limit} } })`
) as AccountClass
const DATA = { failures: 9, joined: new Date(5) }

describe('an instance of an unlisted class', () => {
  useVirtualTime()

  it('comes back as an instance of its own, nested or circular, however often it is read', async () => {
    class Line { order?: Order }
    class Order { lines = [new Line()] }
    const circular = (): Order => {
      const order = new Order()
      Object.assign(order.lines[0] as Line, { order })
      return order
    }
    for (const load of [() => [new Order()], () => new Map([[1, new Order()]]), circular]) {
      const { a } = await (await sharedCluster('a')).group<object>({ load, codec: messagePack() })
      for (let i = 0; i < 6; i++) {
        const value = await a.get('k')
        assert.deepEqual(value, load())
        Object.assign(value, { changed: true })
      }
    }
  })

  for (const clone of [false, 'top'] as const) {
    it(`is shared and frozen with clone: ${clone}, also with Dates`, async () => {
      const Account = accountClass()
      const { a } = await (await sharedCluster('a')).group({ load: () => [new Account()], clone })
      const [[one], [other]] = [await a.get('k'), await a.get('k')]
      expect(one).to.equal(other).and.be.instanceOf(Account).and.be.frozen
      expect(one?.joined).to.deep.equal(DATA.joined)
    })
  }

  for (const way of ['memoize', 'getOrSet', 'load'] as const) {
    it(`costs a process one run of ${way}, also for concurrent calls, and then comes from the others`, async () => {
      const cluster = await sharedCluster('a', 'b')
      const runs = { a: 0, b: 0 }
      const [a, b] = cluster.names.map(name => {
        const [cache, Account] = [cluster.member(name), accountClass()]
        const make = async (): Promise<Account> => {
          runs[name]++
          await sleep(10)
          return new Account()
        }
        if (way === 'memoize') return { Account, get: cache.memoize('accounts', (_key: string) => make()) }
        const group = cache.group<Account>(way, way === 'load' ? { load: make, loadAt: 'caller' } : {})
        return { Account, get: (key: string) => way === 'load' ? group.get(key) : group.getOrSet(key, make) }
      })
      assert(a !== undefined && b !== undefined)
      await sleep(2_000)
      const keys = Array.from({ length: 20 }, (_, i) => `key ${i % 10}`)
      for (const { Account, get } of [a, b, b, a]) {
        for (const account of await Promise.all(keys.map(key => get(key)))) assert.deepEqual(account, new Account())
      }
      expect(runs).to.deep.equal({ a: 10, b: 1 })
    })
  }

  it('costs a process at most one run for each key of a recursive function', async () => {
    const cluster = await sharedCluster('a', 'b')
    const trees = cluster.names.map(name => {
      const Account = accountClass()
      const tree: Memoized<[number], Account> = cluster.member(name).memoize('tree', async (depth: number) => {
        await sleep(1)
        if (depth > 1) await Promise.all([tree(depth - 1), tree(depth - 1), tree(depth - 2)])
        return new Account()
      })
      return tree
    })
    await sleep(2_000)
    for (const tree of trees) {
      expect((await tree(9)).isLocked).to.equal(true)
      expect(tree.group.stats().loads).to.be.within(1, 10)
    }
  })

  it('is made once by each build if a class of its name has other code, until it is removed', async () => {
    const cluster = await sharedCluster('a', 'b')
    const classes = { a: accountClass('e', 5), b: accountClass('e', 50) }
    let loads = 0
    const groups = await cluster.group(name => ({
      loadAt: 'caller',
      load: () => {
        loads++
        return new classes[name]()
      }
    }))
    const key = cluster.key('a')
    for (const expected of [2, 4]) {
      for (const name of ['a', 'b', 'b', 'a', 'b'] as const) {
        assert.deepEqual(await groups[name].get(key), new classes[name]())
      }
      expect(groups.b.peek(key)).to.be.instanceOf(classes.b)
      expect(loads).to.equal(expected)
      await groups.a.remove(key)
    }
  })

  for (const way of ['memoize', 'getOrSet', 'load'] as const) {
    it(`costs no more runs of ${way} once each build has its values, also without local copies`, async () => {
      const cluster = await sharedCluster('a', 'b', 'c')
      const database = { failures: 9, isDown: false, queries: 0 }
      const members = cluster.names.map(name => {
        const [cache, Account] = [cluster.member(name), accountClass('Account', name === 'a' ? 5 : 50)]
        const make = (): Account => {
          if (database.isDown) throw new Error('the database is down')
          database.queries++
          return Object.assign(new Account(), { failures: database.failures })
        }
        if (way === 'memoize') {
          const get = cache.memoize('builds', (_key: string) => make(), { hot: false })
          return { Account, get, remove: get.remove }
        }
        const options = way === 'load' ? { load: make, loadAt: 'caller' as const } : {}
        const group = cache.group<Account>(`builds ${way}`, { ...options, hot: false })
        const get = (key: string): Promise<Account> => way === 'load' ? group.get(key) : group.getOrSet(key, make)
        return { Account, get, remove: (key: string) => group.remove(key) }
      })
      const [old, next] = members
      assert(old !== undefined && next !== undefined)
      await sleep(2_000)
      const keys = Array.from({ length: 10 }, (_, i) => `key ${i}`)
      const queriesOfRound = async (): Promise<number> => {
        database.queries = 0
        for (const { Account, get } of members) {
          const expected = Object.assign(new Account(), { failures: database.failures })
          for (const account of await Promise.all(keys.map(key => get(key)))) assert.deepEqual(account, expected)
        }
        return database.queries
      }
      // one for each key and build, and one for each unknown class that a process meets: c may meet both
      expect(await queriesOfRound() + await queriesOfRound() + await queriesOfRound()).to.be.within(20, 24)
      expect(await queriesOfRound()).to.equal(0)
      database.failures++
      for (const key of keys) await old.remove(key)
      expect([await queriesOfRound(), await queriesOfRound()]).to.deep.equal([20, 0])
      await old.get('only old')
      database.isDown = true
      assert.deepEqual(await next.get('only old'), { ...DATA, failures: 10 })
    })
  }

  it('never gets the methods of another class from the same factory', async () => {
    const moneyIn = (unit: string): new () => object => class Money { cents = 1; get unit (): string { return unit } }
    const classes = new Map(['EUR', 'USD', 'GBP'].map(unit => [unit, moneyIn(unit)]))
    const a = (await sharedCluster('a')).member('a').group<{ unit?: string }>('twins', {
      load: unit => new (classes.get(unit) as new () => object)()
    })
    for (const unit of classes.keys()) expect((await a.get(unit)).unit).to.equal(unit)
    const warnings = await warningsOf('GROUPCACHE_CLASS_INSTANCE', async () => {
      for (const unit of ['USD', 'EUR', 'GBP', 'USD', 'EUR']) assert.deepEqual(await a.get(unit), { cents: 1 })
    })
    expect([a.stats().loads, warnings.length]).to.deep.equal([4, 1])
  })

  it('costs one run if its class is evaluated again, be it once or in each run', async () => {
    for (const isPerRun of [false, true]) {
      let Account = accountClass()
      const { a } = await (await sharedCluster('a')).group({ load: () => new (isPerRun ? accountClass() : Account)() })
      for (const key of ['1', '2']) await a.get(key)
      Account = accountClass()
      for (const key of ['3', '1', '2', '4', '3', '2', '1']) {
        const account = await a.get(key)
        expect([account.isLocked, account instanceof Account]).to.deep.equal([true, !isPerRun])
      }
      expect(a.stats().loads).to.equal(5)
    }
  })

  it('is plain data in a process without the function, until that has made one', async () => {
    const cluster = await sharedCluster('a', 'b')
    const Account = accountClass()
    const { a, b } = await cluster.group<Account>({ load: undefined })
    const key = cluster.key('b')
    await a.getOrSet(key, () => new Account())
    for (let i = 0; i < 6; i++) assert.deepEqual(await b.get(key), DATA)
    assert.deepEqual([await b.getOrSet(key, () => new Account()), await b.get(key)], [new Account(), new Account()])
  })

  it('is plain data, with a warning, while the run that would bring its class fails', async () => {
    const cluster = await sharedCluster('a', 'b')
    const Account = accountClass()
    const { a, b } = await cluster.group<Account>({ load: undefined })
    await a.getOrSet('k', () => new Account())
    const warnings = await warningsOf('GROUPCACHE_CLASS_INSTANCE', async () => {
      assert.deepEqual(await b.getOrSet('k', () => Promise.reject(new Error('the database is down'))), DATA)
    })
    expect(warnings.join()).to.include('has not seen')
  })

  it('is plain data if it was set, or with another codec', async () => {
    const cluster = await sharedCluster('a')
    const Account = accountClass()
    const { a } = await cluster.group({ load: () => new Account() })
    await a.get('loaded')
    await a.set('set', new Account())
    assert.deepEqual(await a.get('set'), DATA)
    const other = await cluster.group({ load: () => new Account(), codec: json<Account>() })
    expect(await other.a.get('k')).to.not.be.instanceOf(Account)
  })

  it('has the newest class after a hot reload, and none while two classes of one source are in use', async () => {
    const [Old, New] = [accountClass(), accountClass()]
    const { a } = await (await sharedCluster('a')).group<object>({ load: undefined })
    for (let i = 0; i < 6; i++) await a.getOrSet('old', () => new Old())
    await a.getOrSet('new', () => new New())
    assert.deepEqual(await a.get('old'), new New())
    const [One, Other] = [accountClass('Twin'), accountClass('Twin')]
    assert.deepEqual(await a.getOrSet('both', () => [new One(), new Other()]), [DATA, DATA])
  })

  it('throws only where a private field is used, and stays plain where a method could answer wrongly', async () => {
    class Page {
      readonly #client = {}
      rows = [1]
      get count (): number { return this.rows.length }
      next (): object { return this.#client }
    }
    const roles = new WeakMap<object, string>()
    class InWeakMap { id = 1; get role (): unknown { return roles.get(this) } }
    class Rule { id = 1; allows (): boolean { return true } }
    const plain = [
      new InWeakMap(),
      Object.assign(new Rule(), { allows: () => false }),
      Object.assign(new Rule(), { [Symbol('state')]: 1 }),
      Object.defineProperty(new Rule(), 'state', { value: 1 })
    ]
    const { a } = await (await sharedCluster('a')).group<[Page, ...object[]]>({ load: () => [new Page(), ...plain] })
    const [page, ...others] = await a.get('k')
    expect(page.count).to.equal(1)
    expect(() => page.next()).to.throw(TypeError)
    assert.deepEqual(others, plain.map(() => ({ id: 1 })))
  })
})
