// A memoized function sees its arguments as they were at the call.

import { expect } from 'chai'
import { rejection } from '../support/thrown.ts'
import { sharedCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { sleep } from '../support/virtual-time.ts'

class Filter { page = 0 }

class Cursor {
  #page = 0
  toJSON (): number { return this.#page }
  moveTo (page: number): void { this.#page = page }
}

interface Kind<T> { make (): T, set (value: T, page: number): unknown, pageOf (value: T): number }
const kind = <T>(make: () => T, set: Kind<T>['set'], pageOf: Kind<T>['pageOf']): Kind<unknown> =>
  ({ make, set, pageOf })

const KINDS = {
  URL: kind(
    () => new URL('https://shop.invalid'), (url, page) => { url.search = `${page}` }, url => +url.search.slice(1)
  ),
  Map: kind(() => new Map<0, number>(), (map, page) => map.set(0, page), map => map.get(0) ?? 0),
  Buffer: kind(() => Buffer.alloc(1), (bytes, page) => bytes.fill(page), bytes => bytes.readUint8()),
  instance: kind(() => new Filter(), (filter, page) => { filter.page = page }, filter => filter.page),
  'nested instance': kind(() => ({ by: new Filter() }), ({ by }, page) => { by.page = page }, ({ by }) => by.page)
}

describe('the arguments of a memoized call', () => {
  useVirtualTime()

  for (const [name, each] of Object.entries(KINDS)) {
    for (const key of [undefined, (argument: unknown) => [argument]]) {
      it(`stay as they were while a loop changes one ${name}${key ? ', with a key' : ''}`, async () => {
        const cache = (await sharedCluster('a', 'b')).member('a')
        const list = cache.memoize('list', (argument: unknown) => sleep(10).then(() => each.pageOf(argument)), { key })
        const shared = each.make()
        const pages = [1, 2, 3].map(page => {
          each.set(shared, page)
          return list(shared)
        })
        expect(await Promise.all(pages)).to.deep.equal([1, 2, 3])
        each.set(shared, 1)
        expect([await list(shared), list.group.stats().loads]).to.deep.equal([1, 3])
      })
    }
  }

  it('keep the identity of a connection, and of a frozen constant', async () => {
    const cache = (await sharedCluster('a', 'b')).member('a')
    const given = [Object.freeze(new Filter()), new Filter(), { query () {} }]
    const areSame = cache.memoize('same', (...args: object[]) => args.map((arg, i) => arg === given[i]), {
      key: constant => [constant]
    })
    expect(await areSame(...given)).to.deep.equal([true, true, true])
  })

  for (const key of [undefined, (cursor: Cursor) => [cursor.toJSON()]]) {
    it(`fail the call if one that cannot be copied changes the key first${key ? ', with a key' : ''}`, async () => {
      const cache = (await sharedCluster('a', 'b')).member('a')
      const list = cache.memoize('list', (cursor: Cursor) => sleep(10).then(() => cursor.toJSON()), { key })
      const cursor = new Cursor()
      const early = rejection(list(cursor))
      cursor.moveTo(1)
      expect((await early).message).to.include('has changed since the call')
      const late = list(cursor)
      await sleep(5)
      cursor.moveTo(2)
      expect(await late).to.equal(2)
      expect(await Array.fromAsync(list.group.keys())).to.deep.equal([])
    })
  }

  it('fail the call if an object with a function, which may be a connection, changes the key first', async () => {
    const cache = (await sharedCluster('a', 'b')).member('a')
    const list = cache.memoize('list', ({ page }: { page: number }) => page, { key: ({ page }) => [page] })
    const options = { page: 1, log () {} }
    const early = rejection(list(options))
    options.page = 2
    expect((await early).message).to.include('a new object to each call')
    expect(await Promise.all([3, 4].map(page => list({ ...options, page })))).to.deep.equal([3, 4])
  })

  it('fail no call whose key changes with the time, although it has a connection', async () => {
    const cache = (await sharedCluster('a', 'b')).member('a')
    for (const readsBeforeTick of [1, 3]) {
      let reads = 0
      const news = cache.memoize(`news ${readsBeforeTick}`, (topic: string, _connection: Cursor) => topic, {
        key: topic => [topic, ++reads > readsBeforeTick]
      })
      expect([await news('tea', new Cursor()), news.group.stats().items]).to.deep.equal(['tea', 0])
    }
  })
})
