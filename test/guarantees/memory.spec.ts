// What a group really keeps alive, measured after a full garbage collection.

import { expect } from 'chai'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { sharedCluster, useVirtualTime } from '../support/virtual-cluster.ts'

const MAX_BYTES = 4 * 1024 * 1024

function alive (kind: 'heapUsed' | 'arrayBuffers'): number {
  setFlagsFromString('--expose-gc')
  // the second collection waits until the buffers of the first are freed
  runInNewContext('gc(); gc()')
  return process.memoryUsage()[kind]
}

describe('the memory of a group stays near maxBytes', () => {
  useVirtualTime()

  it('when many sets of one key wait for a silent member', async () => {
    const cluster = await sharedCluster('a', 'b')
    const { a } = await cluster.group<Uint8Array>({ load: undefined })
    const release = cluster.hold('a', 'b')
    const before = alive('arrayBuffers')
    const sets = Array.from({ length: 100 }, () => a.set(cluster.key('a'), new Uint8Array(200_000)))
    expect(alive('arrayBuffers') - before).to.be.below(MAX_BYTES)
    release()
    await Promise.all(sets)
  })

  it('when callers come and give up while one query hangs', async () => {
    const cluster = await sharedCluster('a', 'b')
    const query = Promise.withResolvers<string>()
    const { a, b } = await cluster.group({ load: () => query.promise })
    const key = cluster.key('a')
    const patient = a.get(key)
    const before = alive('heapUsed')
    // the callers at a share a get that stays; each of those at b sends a request
    for (let wave = 0; wave < 40; wave++) {
      await Promise.allSettled(Array.from({ length: 500 }, (_, i) => (i === 0 ? b : a).get(key, { timeout: 1 })))
    }
    expect(alive('heapUsed') - before).to.be.below(MAX_BYTES)
    query.resolve('late')
    expect(await patient).to.equal('late')
  })

  it('when keys and tags are cut from long strings', async () => {
    const cut = (name: string): string => name.padEnd(500_000).slice(0, 30)
    const cluster = await sharedCluster('a')
    const { a } = await cluster.group({ load: (key, { setTags }) => { setTags([cut(key)]); return 1 } })
    const before = alive('heapUsed')
    for (let i = 0; i < 30; i++) {
      await a.get(cut(`get ${i}`))
      await a.set(cut(`set ${i}`), 1, { tags: [cut('tag')] })
      await Promise.all([a.remove(cut(`remove ${i}`)), a.removeByTag(cut(`tag ${i}`))])
    }
    expect(alive('heapUsed') - before).to.be.below(MAX_BYTES)
  })

  it('when the sizes of values drift, and a few values of each size stay', async () => {
    const load = (key: string): string => key.padEnd(parseInt(key))
    const { a } = await (await sharedCluster('a')).group({ maxBytes: MAX_BYTES, clone: true, load })
    const before = alive('arrayBuffers')
    const kept: string[] = []
    for (let size = 1_000; size < 3_000; size += 256) {
      const keys = Array.from({ length: MAX_BYTES / 2 / size }, (_, i) => `${size} ${i}`)
      await a.getMany(keys)
      await a.removeMany(keys.filter((_, i) => i % 20 !== 0))
      kept.push(...keys.filter((_, i) => i % 20 === 0))
    }
    expect(alive('arrayBuffers') - before).to.be.below(1.5 * MAX_BYTES)
    expect(kept.filter(key => a.peek(key) !== load(key))).to.deep.equal([])
  })
})
