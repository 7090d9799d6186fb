// Compiled by types.spec.ts, and never run.

import type { Groupcache, Group, GroupOptions } from '../../src/index.ts'
declare const cache: Groupcache
interface User { id: string, role: 'a' | 'b' }
const bank = { rate: async (c: string): Promise<number> => c.length }
const rates = cache.group('rates', { ttl: 60_000 })
const rate = await rates.getOrSet('EUR', () => bank.rate('EUR'))
export const price = 100 * rate
const typed = cache.group<User>('users')
export const u: User = await typed.getOrSet('1', () => ({ id: '1', role: 'a' }))
// @ts-expect-error -- a number is no user
await typed.getOrSet('1', () => 5)
// @ts-expect-error -- it may be absent
export const id: string = (await typed.get('1')).id
export const loaded = cache.group('l', { load: async id => ({ id }) })
export const lid: string = (await loaded.get('1')).id
const mapped = cache.group('m', { loadMany: async ids => new Map(ids.map(id => [id, { id }])) })
// @ts-expect-error -- it may be absent
export const mid: string = (await mapped.get('1')).id
const numbered = cache.group('m', {
  loadMany: async (ids, { setTags }) => new Map(ids.map(Number).map(id => {
    setTags(id, ['row'])
    return [id, { id }]
  }))
})
export const numberedId: number | undefined = (await numbered.get('1'))?.id
// @ts-expect-error -- it may be absent
export const absentId: number = (await numbered.get('1')).id
const listed = cache.group('m', { loadMany: async ids => ids.map(id => ({ id })) })
export const nid: string = (await listed.get('1')).id
const sync = cache.group('m', { loadMany: (ids, { signal }) => new Map(ids.map(id => [id, { id, signal }])) })
// @ts-expect-error -- it may be absent
export const sid: string = (await sync.get('1')).id
declare const options: GroupOptions<User>
export const byOptions: Group<User> = cache.group('o', options)
export const inferred: Group<User> = cache.group('x')
export const inferred2: Group<User> = cache.group('x', { ttl: 5 })
export const wide: Group<unknown> = cache.group('x', { load: async (): Promise<User> => ({ id: '', role: 'a' }) })
export const any: Array<Group<unknown>> = [byOptions, rates as never]
export const nulls = cache.group<User | null>('n', { load: async id => id === '' ? null : { id, role: 'b' } })
export const noTypes: unknown = await rates.get('1')

export const withUnits: GroupOptions<User> = { ttl: '5m', maxBytes: '200MB', hot: { ttl: '30s' } }
export const ttlLeft: number | undefined = (await loaded.getEntry('1', { timeout: '1s' })).ttl

const quote = cache.memoize(
  'quote',
  async (id: number, count: number, currency?: string) => ({ id, count, currency }),
  {
    tags: (value, id) => [`product:${id.toFixed()}`, `count:${value.count.toFixed()}`],
    staleIfError: value => value.count
  }
)
export const count: number = (await quote(7, 3, 'USD')).count
export const peeked: number | undefined = quote.group.peek(quote.key(7, 3))?.count
// @ts-expect-error -- the id is a number
await quote('7', 3, 'USD')
// @ts-expect-error -- the count is missing
await quote(7)
// @ts-expect-error -- the currency is a string
await quote.remove(7, 3, 840)
// @ts-expect-error -- the count is missing
await quote.remove(7)
// @ts-expect-error -- the id is a number
cache.memoize('tagged', (id: number) => id, { tags: (_value, id: string) => [id] })
cache.memoize('timed', (id: number) => ({ id }), { key: id => id.toFixed(), ttl: row => row.id, errors: 'original' })
// @ts-expect-error -- a key is a string
cache.memoize('keyed', (id: number) => id, { key: id => id })
// @ts-expect-error -- a ttl is a duration
cache.memoize('timed', (id: number) => id, { ttl: value => value > 0 })
// @ts-expect-error -- there is no such choice
cache.memoize('raw', (id: number) => id, { errors: 'raw' })
const paged = cache.memoize('paged', (category: string, page = 1) => [category, page.toFixed()], { tags: () => [] })
export const rows: string[] = await paged('books', 2)
declare const query: (id: number) => PromiseLike<User[]>
export const queried: User[] = await cache.memoize('thenable', query)(1)
const either = cache.memoize('either', (id: number) => id === 0 ? null : bank.rate('EUR'))
export const maybe: number | null = await either(1)
