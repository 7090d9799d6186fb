// Which keys share a call of loadMany, and why one of them cannot fail the others.

import { expect } from 'chai'
import { sharedCluster, startCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { duration, sleep } from '../support/virtual-time.ts'
import { warningsOf } from '../support/warnings.ts'
import type { Group } from '../../src/index.ts'

const idsOf = (count: number, from = 100): string[] => Array.from({ length: count }, (_, i) => String(from + i))

/** Behaves like `where id = any($1)` on an integer column. */
class Database {
  readonly calls: Array<readonly string[]> = []
  isDown = false

  readonly loadMany = (ids: readonly string[]): Map<string, string> => {
    this.calls.push(ids)
    if (this.isDown) throw new Error('the database is down')
    const odd = ids.find(id => !/^\d+$/.test(id))
    if (odd !== undefined) throw new Error(`invalid integer: ${odd}`)
    return new Map(ids.map(id => [String(Number(id)), `row ${Number(id)}`]))
  }
}

/** Gets each key at one of the groups, all at once. @returns each value, or the message of its error's cause */
function visit (groups: Array<Group<string>>, keys: string[]): Promise<unknown[]> {
  const reasonOf = (err: unknown): string => ((err as Error).cause as Error).message
  return Promise.all(keys.map((key, i) => (groups[i % groups.length] as Group<string>).get(key).catch(reasonOf)))
}

const outcomeOf = (key: string): string => /^\d+$/.test(key) ? `row ${key}` : `invalid integer: ${key}`

describe('a call of loadMany', () => {
  useVirtualTime()

  it('takes the single gets of one round of the event loop, but does not wait for later ones', async () => {
    const database = new Database()
    const cluster = await sharedCluster('a', 'b', 'c')
    const { a } = await cluster.group({ loadMany: keys => { database.calls.push(keys); return keys } })
    await a.get(cluster.key('b'))
    const [late, ...keys] = cluster.keys(4, 'a') as [string, ...string[]]
    await a.get('warm-up')
    database.calls.length = 0
    const gets = []
    for (const key of keys) {
      gets.push(a.get(key))
      await Promise.resolve()
    }
    expect(await duration(Promise.all(gets))).to.equal(0)
    await a.get(late)
    expect(database.calls).to.deep.equal([keys, [late]])
  })

  it('takes all missing keys of a list at a member that has just joined', async () => {
    const calls: Array<readonly string[]> = []
    const cluster = await startCluster<'a' | 'b' | 'c'>(['a', 'b'])
    const groups = await cluster.group({ loadMany: keys => { calls.push(keys); return keys } })
    const keys = cluster.keys(200, 'c')
    await groups.a.getMany(keys.slice(0, 50))
    calls.length = 0
    await cluster.add('c')
    expect(await groups.c.getMany(keys)).to.deep.equal(keys)
    expect(calls.map(call => [...call].sort())).to.deep.equal([keys.slice(50).sort()])
  })

  it('may name its keys by numbers', async () => {
    const { a } = await (await sharedCluster('a', 'b', 'c')).group<string>({
      loadMany: (ids, { setTags }) => {
        for (const id of ids) setTags(Number(id), [`tag ${id}`])
        return new Map(ids.map(id => [Number(id), `row ${id}`]))
      }
    })
    expect(await a.getMany(['1', '2'])).to.deep.equal(['row 1', 'row 2'])
    await a.removeByTag('tag 1')
    expect([a.peek('1'), a.peek('2')]).to.deep.equal([undefined, 'row 2'])
  })

  it('may return and tag keys that were not asked for: they are ignored, with one warning', async () => {
    const { a, b, c } = await (await sharedCluster('a', 'b', 'c')).group<string>({
      loadMany: (ids, { setTtl, setTags }) => {
        const rows = new Database().loadMany(ids)
        for (const id of rows.keys()) {
          setTtl(id, 60_000)
          setTags(id, ['rows'])
        }
        return rows
      }
    })
    const warnings = await warningsOf('GROUPCACHE_UNASKED_KEY', async () => {
      const values = await visit([a, b, c], ['007', '08', ...idsOf(40)])
      expect(values).to.deep.equal([undefined, undefined, ...idsOf(40).map(outcomeOf)])
    })
    expect(warnings).to.have.length(1)
    expect(warnings[0]).to.match(/returned a key that was not asked for/)
    expect([a, b, c].map(group => group.peek('7'))).to.deep.equal([undefined, undefined, undefined])
  })

  it('fails the keys whose rows come in another order, and accepts rows that only refer to other keys', async () => {
    const cluster = await startCluster(['a'])
    const outcomes = async (rows: unknown[]): Promise<unknown[]> => {
      const { a } = await cluster.group<unknown>({ loadMany: ids => ids.length === 3 ? rows : [] })
      return (await a.getManySettled(['3', '2', '1'])).map(each => each.status === 'fulfilled' && each.value)
    }
    expect(await outcomes([{ id: 1 }, { id: 2 }, { id: 3 }])).to.deep.equal([false, { id: 2 }, false])
    expect(await outcomes([{ _id: '2' }, { _id: '1' }, { _id: '3' }])).to.deep.equal([false, false, false])
    for (const rows of [[3, 2, 1], [2, 1, null], [1, 1, 2]].map(ids => ids.map(id => id && { id }))) {
      expect(await outcomes(rows)).to.deep.equal(rows)
    }
  })

  it('fails a key that its Map has only in another case', async () => {
    const cluster = await startCluster(['a'])
    const { a } = await cluster.group<string>({ loadMany: () => new Map([['ada', 'Ada'], ['bob', 'Bob']]) })
    const outcomes = await a.getManySettled(['ADA', 'bob', 'BOB', 'eve'])
    expect(outcomes.map(each => each.status === 'fulfilled' ? each.value : /another case/.test(`${each.reason}`)))
      .to.deep.equal([true, 'Bob', undefined, undefined])
  })

  it('that throws for an odd key fails only that key, although its member tries it again', async () => {
    const { a, b, c } = await (await sharedCluster('a', 'b', 'c')).group({ loadMany: new Database().loadMany })
    const keys = ['abc', 'abd', 'abe', ...idsOf(40)]
    expect(await visit([a, b, c], keys)).to.deep.equal(keys.map(outcomeOf))
  })

  const batches: Record<string, string[]> = {
    'one of two': ['abc', '100'],
    'twenty odd keys in a row': [...idsOf(40), ...idsOf(20).map(id => `x${id}`), ...idsOf(40, 200)],
    'a hundred odd keys, and then the others': [...idsOf(100).map(id => `x${id}`), ...idsOf(300)],
    'every fourth key': idsOf(100).map((id, i) => i % 4 === 0 ? `x${id}` : id)
  }
  for (const [what, keys] of Object.entries(batches)) {
    it(`that throws fails only the keys that are to blame, each with its own error: ${what}`, async () => {
      const { a } = await (await sharedCluster('a')).group({ loadMany: new Database().loadMany })
      expect(await visit([a], keys)).to.deep.equal(keys.map(outcomeOf))
    })
  }

  it('that throws fails no good key among a majority of odd ones, once a call has succeeded', async () => {
    const { a } = await (await sharedCluster('a')).group({ loadMany: new Database().loadMany })
    await a.get('1')
    const keys = [...idsOf(200).map(id => `x${id}`), ...idsOf(3)]
    expect(await visit([a], keys)).to.deep.equal(keys.map(outcomeOf))
  })

  it('that throws fails no good key after many calls for odd keys alone, even if calls overlap', async () => {
    const database = new Database()
    const { a } = await (await sharedCluster('a')).group<string>({
      loadMany: async ids => { await sleep(5); return database.loadMany(ids) }
    })
    await a.get('1')
    const batches = idsOf(50).map((id, i) => i % 10 === 9 ? [`x${id}`, id] : [`x${id}`, `y${id}`])
    const outcomes = await Promise.all(batches.map(async (keys, i) => { await sleep(2 * i); return visit([a], keys) }))
    expect(outcomes.flat()).to.deep.equal(batches.flat().map(outcomeOf))
  })

  it('that throws for one key of 1,000 is followed by few others, one at a time', async () => {
    const database = new Database()
    let [running, most] = [0, 0]
    const { a } = await (await sharedCluster('a')).group({
      maxConcurrentLoads: 1,
      loadMany: async ids => {
        most = Math.max(most, ++running)
        await sleep(1)
        running--
        return database.loadMany(ids)
      }
    })
    const keys = [...idsOf(999), 'abc']
    expect(await visit([a], keys)).to.deep.equal(keys.map(outcomeOf))
    expect([database.calls.length <= 3 * Math.log2(keys.length), most]).to.deep.equal([true, 1])
  })

  it('is split so rarely while the source is down that it gets at most a tenth of the queries', async () => {
    const database = new Database()
    const { a } = await (await sharedCluster('a')).group({ loadMany: database.loadMany })
    await a.get('998')
    database.isDown = true
    for (let round = 0; round < 10; round++) {
      expect(new Set(await visit([a], idsOf(40, 40 * round)))).to.deep.equal(new Set(['the database is down']))
    }
    expect(database.calls.length).to.be.at.most(40)
    database.isDown = false
    await a.get('999')
    const keys = ['abc', ...idsOf(40, 1_000)]
    expect(await visit([a], keys)).to.deep.equal(keys.map(outcomeOf))
  })

  it('is not repeated after a timeout, and no retry begins after loadTimeout', async () => {
    const cluster = await sharedCluster('a')
    for (const [failsAfter, calls] of [[2_000, 1], [600, 2]] as const) {
      const { a } = await cluster.group<string>({
        loadTimeout: 1_000,
        loadMany: async () => { await sleep(failsAfter); throw new Error('no connection') }
      })
      await visit([a], idsOf(40))
      expect(a.stats().loads).to.equal(calls)
    }
  })
})
