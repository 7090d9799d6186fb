// Thousands of calls at once are paced, keep their order, and are refused only when the heap has no room for them.

import { expect } from 'chai'
import { CallBudget } from '../../../src/base/call-budget.js'
import { OverloadedError } from '../../../src/index.js'
import { systemClock } from '../../../src/util/clock.js'
import { rejection } from '../../support/thrown.js'
import { sharedCluster, useVirtualTime } from '../../support/virtual-cluster.js'
import { sleep } from '../../support/virtual-time.js'

const numbers = (count: number): string[] => Array.from({ length: count }, (_, i) => `${i}`)

describe('a burst of calls', () => {
  useVirtualTime()

  const budget = CallBudget.of(systemClock)
  const { limit } = budget
  let before: number
  beforeEach(() => { before = budget.bytes })
  afterEach(async () => {
    budget.limit = limit
    await sleep()
    expect([budget.bytes, budget.released]).to.deep.equal([before, 0])
  })

  it('succeeds although it has more gets than may wait for a load, and takes longer', async () => {
    const { a } = await (await sharedCluster('a')).group({ load: key => sleep(3_000).then(() => key) })
    const keys = numbers(18_000)
    expect((await Promise.all(keys.map(key => a.get(key)))).join()).to.equal(keys.join())
  })

  it('leaves no call waiting after its timeout, or after its group was closed', async () => {
    const { a } = await (await sharedCluster('a')).group({ load: () => new Promise<string>(() => {}) })
    const gets = numbers(8_000).map(key => a.get(key, { timeout: Number(key) % 2 === 0 ? 10 : 1e6 }))
    const names = Promise.all(gets.map(get => get.catch((err: Error) => err.name)))
    await sleep(20)
    await a.close()
    expect([...new Set(await names)]).to.deep.equal(['TimeoutError', 'NotStartedError'])
  })

  it('of sets takes effect before the calls that follow it', async () => {
    const { a, b } = await (await sharedCluster('a', 'b')).group({ load: undefined })
    const caller = new AbortController()
    const writes = numbers(2_500).map(key => a.set(key, 'old'))
    writes.push(...['read', 'set', 'removed', 'tagged', 'kept'].map(key => a.set(key, 'old', { tags: [key] })))
    const aborted = rejection(a.set('aborted', 'old', caller))
    const read = a.get('read')
    writes.push(a.set('set', 'new'), a.remove('removed'), a.removeByTag('tagged'), a.set('again', 'old'))
    writes.push(a.remove('again'), a.set('again', 'new'))
    caller.abort()
    await Promise.all(writes)
    expect([await read, (await aborted).name]).to.deep.equal(['old', 'AbortError'])
    expect(await b.getMany(['set', 'removed', 'tagged', 'kept', 'again', '2499']))
      .to.deep.equal(['new', undefined, undefined, 'old', 'new', 'old'])
  })

  it('is refused beyond the memory for calls, but no removal is, and a refused set leaves no old value', async () => {
    const cluster = await sharedCluster('a', 'b')
    const { a, b } = await cluster.group({ load: undefined })
    const cache = cluster.member('a')
    await a.setMany([['set', 'old'], ['removed', 'old']])
    const transaction = Promise.withResolvers<void>()
    let runs = 0
    const write = (): Promise<void> => cache.write(() => {
      runs++
      return transaction.promise
    })
    budget.limit = before + 100_000
    const writes = Promise.allSettled(numbers(100).map(write))
    budget.limit = before + 50_000
    for (const call of [write(), a.get('new'), a.getOrSet('new', () => 'new'), a.has('new'), a.set('set', 'new')]) {
      expect(await rejection(call)).to.be.instanceOf(OverloadedError)
    }
    await a.remove('removed')
    transaction.resolve()
    expect((await writes).filter(({ status }) => status === 'fulfilled')).to.have.length(runs)
    expect(runs).to.be.within(10, 90)
    expect(await b.getMany(['set', 'removed'])).to.deep.equal([undefined, undefined])
  })

  it('in one setMany encodes only as many large values as it has room for', async () => {
    let encoded = 0
    const encode = (): Uint8Array => {
      encoded++
      return new Uint8Array(4_000_000)
    }
    const { a } = await (await sharedCluster('a')).group({ load: undefined, codec: { encode, decode: () => 'large' } })
    const setting = a.setMany(numbers(12).map(key => [key, key]))
    expect(encoded).to.equal(5)
    await a.remove('11')
    await setting
    expect([encoded, await a.has('10'), await a.has('11')]).to.deep.equal([11, true, false])
  })
})
