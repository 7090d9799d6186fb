// No two callers get the same thrown value if it can be read only once.

import { expect } from 'chai'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { sharedCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { duration, sleep } from '../support/virtual-time.ts'
import type { MemoizeOptions } from '../../src/index.ts'

const QUERY_TIME = 100

interface Kind { make: () => unknown, read: (thrown: never) => Promise<string> }

const KINDS: Record<string, Kind> = {
  'a Response': { make: () => new Response('gone', { status: 410 }), read: (thrown: Response) => thrown.text() },
  'an error with a Response': {
    make: () => Object.assign(new Error('failed'), { response: new Response('gone', { status: 503 }) }),
    read: ({ response }: { response: Response }) => response.text()
  },
  'an error whose cause has a stream': {
    make: () => new Error('failed', { cause: { data: Readable.from(['gone']) } }),
    read: ({ cause }: { cause: { data: Readable } }) => text(cause.data)
  }
}

const OPTIONS: Array<MemoizeOptions<[], never>> = [{}, { errorTtl: '1m' }, { loadLocallyOnLoadError: false }]

describe('a thrown value that can be read only once', () => {
  useVirtualTime()

  for (const [name, { make, read }] of Object.entries(KINDS)) {
    for (const options of OPTIONS) {
      it(`reaches one caller, also through another function (${name}, ${JSON.stringify(options)})`, async () => {
        const cluster = await sharedCluster('a', 'b')
        const calls = (['a', 'b'] as const).flatMap(member => {
          const cache = cluster.member(member)
          const inner = cache.memoize('inner', async () => { await sleep(QUERY_TIME); throw make() }, options)
          return [inner, cache.memoize('outer', () => inner(), options)]
        })
        await sleep()
        const visitors = Array.from({ length: 10 }, () => calls).flat()
        for (let round = 0; round < 2; round++) {
          const bodies = Promise.all(visitors.map(call => call().catch(read as (thrown: unknown) => Promise<string>)))
          expect(await duration(bodies)).to.be.below(6 * QUERY_TIME)
          expect(await bodies).to.deep.equal(visitors.map(() => 'gone'))
        }
      })
    }
  }

  it('is not an error whose response has been read, so the waiting callers share that', async () => {
    const cache = (await sharedCluster('a', 'b')).member('a')
    let runs = 0
    const rate = cache.memoize('rate', async () => {
      runs++
      const response = new Response('busy', { status: 503 })
      throw Object.assign(new Error(await response.text()), { response })
    })
    const outcomes = await Promise.allSettled([rate(), rate(), rate()])
    expect([outcomes.map(({ status }) => status), runs]).to.deep.equal([['rejected', 'rejected', 'rejected'], 1])
  })
})
