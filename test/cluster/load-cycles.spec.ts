// Loaders that wait for each other in a cycle fail soon, and say how it goes.

import { expect } from 'chai'
import { LoadError } from '../../src/index.js'
import { createTestCluster } from '../../src/integrations/testing/index.js'
import { rejection } from '../support/thrown.js'
import type { Group } from '../../src/index.js'
import type { TestCluster } from '../../src/integrations/testing/index.js'

const later = (): Promise<void> => new Promise(resolve => { setImmediate(resolve) })

describe('loaders in a cycle', () => {
  let cluster: TestCluster
  let names = 0
  before(async () => { cluster = await createTestCluster(3) })
  after(() => cluster.stop())

  /** Each value needs that of the key that `next` names. */
  const chain = (next: Record<string, string>): Array<Group<string>> => {
    const groups: Array<Group<string>> = cluster.group<string>(`chain ${++names}`, index => ({
      load: async key => {
        await later()
        const other = next[key]
        return other === undefined ? key : `${key} < ${await (groups[index] as Group<string>).get(other)}`
      }
    }))
    return groups
  }
  const keys = (): [string, string, string] => [0, 1, 2].map(index => cluster.keyOwnedBy(index, names)) as [string, string, string]

  it('fail with an error that names the cycle, whatever its length and whoever owns the keys', async () => {
    const [a, b, c] = keys()
    for (const next of [{ [a]: a }, { [a]: b, [b]: a }, { [a]: b, [b]: c, [c]: a }]) {
      for (const group of chain(next)) {
        const err = await rejection(group.get(a))
        expect(err).to.be.instanceOf(LoadError).with.property('message').that.matches(/wait for each other in a cycle: .* → /)
      }
    }
  })

  it('are detected when callers enter the cycle at different keys at once', async () => {
    const [a, b, c] = keys()
    const groups = chain({ [a]: b, [b]: c, [c]: a })
    const errors = await Promise.all([a, b, c].map((key, i) => rejection((groups[i] as Group<string>).get(key))))
    for (const err of errors) expect(err).to.have.property('message').that.includes('in a cycle')
  })

  it('are not confused with several loaders that wait for the same key', async () => {
    const [a, b, c] = keys()
    const groups = chain({ [a]: c, [b]: c })
    expect(await Promise.all([a, b, a].map((key, i) => (groups[i] as Group<string>).get(key)))).to.deep.equal([`${a} < ${c}`, `${b} < ${c}`, `${a} < ${c}`])
  })

  it('are not looked for after 100 loads without a nested get, until a load times out', async () => {
    const [key] = keys()
    const [group]: Array<Group<string>> = cluster.group<string>('seldom', index => ({
      loadTimeout: 1_000,
      load: async (id): Promise<string> => {
        await later()
        return id === key && index === 0 ? await (group as Group<string>).get(key) : id
      }
    }))
    for (let i = 1; i <= 100; i++) await group?.get(cluster.keyOwnedBy(0, names + i))
    expect(await rejection((group as Group<string>).get(key))).to.have.property('message').that.includes('did not settle')
    expect(await rejection((group as Group<string>).get(key))).to.have.property('message').that.includes('in a cycle')
  })

  it('include a getOrSet closure that asks for its own key', async () => {
    const [group] = cluster.group<string>('own')
    const own = (): Promise<string> => group?.getOrSet('k', own) as Promise<string>
    expect(await rejection(own())).to.have.property('message').that.includes('in a cycle: "k" of "own" → "k" of "own"')
  })
})
