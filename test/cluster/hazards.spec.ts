// What went wrong in other caches of this kind, as far as it takes real clocks, memory or sockets to show it.

import { expect } from 'chai'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { bytes } from '../../src/index.ts'
import { stopClusters, testNodes } from '../support/clusters.ts'
import { keyOwnedBy } from '../support/nodes.ts'
import { until } from '../support/until.ts'
import type { Group, StandaloneGroupcache } from '../../src/index.ts'

type Node = StandaloneGroupcache

describe('in a real process,', () => {
  afterEach(stopClusters)

  it('a jump of the wall clock expires nothing, because only the remaining ttl travels', async () => {
    const { now } = Date
    const [a, b] = (await testNodes(2)).map(node => node.group('g', { ttl: 60_000, load: key => key })) as [
      Group<string>,
      Group<string>
    ]
    const key = keyOwnedBy('n1', a)
    await b.get(key)
    try {
      Date.now = () => now() + 365 * 24 * 3_600_000
      expect([await a.get(key), a.peek(key), b.stats().loads]).to.deep.equal([key, key, 1])
    } finally {
      Date.now = now
    }
  })

  it('cached values do not keep network buffers alive', async () => {
    setFlagsFromString('--expose-gc')
    const collect = runInNewContext('gc') as () => void
    const nodes = await testNodes(2) as [Node, Node]
    // a small value that is kept comes in one frame with a large one that is not
    const small = nodes.map(node =>
      node.group<Uint8Array>('small', { codec: bytes(), load: key => new Uint8Array(100).fill(key.length) })
    )[0] as Group<Uint8Array>
    const large = nodes.map(node =>
      node.group<Uint8Array>('large', { codec: bytes(), hot: false, load: () => new Uint8Array(64 * 1024) })
    )[0] as Group<Uint8Array>
    const theirs = (group: Group<Uint8Array>, prefix: string): string[] =>
      Array.from({ length: 400 }, (_, i) => `${prefix} ${i}`).filter(key => !group.owner(key).self)
    const fill = async (prefix: string): Promise<number> => {
      const largeKeys = theirs(large, prefix)
      const smallKeys = theirs(small, prefix)
      for (const [i, key] of smallKeys.entries()) {
        await Promise.all([small.get(key), large.get(largeKeys[i % largeKeys.length] as string)])
      }
      return smallKeys.length
    }
    await fill('warm')
    await large.clear()
    collect()
    const before = process.memoryUsage().arrayBuffers
    const count = await fill('key')
    await large.clear()
    expect(small.stats().hotItems).to.be.at.least(count)
    const grownBy = (): number => {
      collect()
      return process.memoryUsage().arrayBuffers - before
    }
    // buffers are let go of a moment after the collection that finds them
    await until(() => grownBy() < count * 64 * 1024 / 4, { what: 'that the frames are let go of' })
  })
})
