// The ttl of values that a process without the loader writes.

import { expect } from 'chai'
import { startCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { sleep } from '../support/virtual-time.ts'
import type { Group } from '../../src/index.ts'

const TTL = 1_000

describe('a value from a process without the loader', () => {
  useVirtualTime()

  const writes: Record<string, (group: Group<string>, key: string) => Promise<unknown>> = {
    set: (group, key) => group.set(key, 'written'),
    getOrSet: (group, key) => group.getOrSet(key, () => 'written')
  }
  for (const [way, write] of Object.entries(writes)) {
    it(`expires with the loading members' ttl although it had not heard of them yet: ${way}`, async () => {
      const cluster = await startCluster(['web', 'worker'])
      const keys = [cluster.key('web'), cluster.key('worker')]
      const worker = cluster.member('worker').group<string>('users') as Group<string>
      // its loader fails at first, so that the worker has to make the value
      let isUp = false
      const load = (): string => { if (isUp) return 'loaded'; throw new Error('not yet') }
      const web = cluster.member('web').group('users', { ttl: TTL, load })
      await Promise.all(keys.map(key => write(worker, key)))
      isUp = true
      await sleep(TTL / 2)
      for (const group of [web, worker]) expect(await group.getMany(keys)).to.deep.equal(['written', 'written'])
      await sleep(TTL / 2)
      for (const group of [worker, web]) expect(await group.getMany(keys)).to.deep.equal(['loaded', 'loaded'])
    })
  }

  it('expires with their ttl when they open the group only later', async () => {
    const cluster = await startCluster(['web', 'worker'])
    const worker = cluster.member('worker').group<string>('users')
    await worker.set('k', 'written')
    expect((await worker.getEntry('k')).ttl).to.equal(undefined)
    const web = cluster.member('web').group('users', { ttl: 10 * TTL, load: () => 'loaded' })
    await sleep(4 * TTL)
    expect(await web.getEntry('k')).to.include({ value: 'written' }).and.have.property('ttl').within(5 * TTL, 6 * TTL)
  })

  it('expires with the ttl of the other members although the writer goes on owning its key', async () => {
    const cluster = await startCluster(['web', 'worker'])
    const [early, late] = cluster.keys(2, 'worker') as [string, string]
    cluster.member('web').group('users', { ttl: TTL })
    const worker = cluster.member('worker').group<string>('users')
    for (const key of [early, late]) {
      await worker.set(key, 'written')
      await sleep(TTL)
      expect(await worker.get(key)).to.equal(undefined)
    }
  })

  it('stays if another member has given the group an endless ttl, whoever owns its key', async () => {
    const cluster = await startCluster(['web', 'worker'])
    cluster.member('web').group('users', { ttl: Infinity })
    const worker = cluster.member('worker').group<string>('users')
    await sleep(500)
    for (const key of [cluster.key('web'), cluster.key('worker')]) {
      await worker.getOrSet(key, () => 'written')
      expect(await worker.getEntry(key)).to.include({ value: 'written', ttl: undefined })
    }
  })

  it('is not served past the ttl of a member that reads it right after opening the group', async () => {
    const cluster = await startCluster(['web', 'worker'])
    const keys = [cluster.key('web'), cluster.key('worker')]
    for (const pause of [0, TTL]) {
      const open = (): Group<string> => cluster.member('web').group(`g${pause}`, { ttl: TTL, load: () => 'loaded' })
      const early = pause === 0 ? open() : undefined
      await cluster.member('worker').group(`g${pause}`).setMany(keys.map(key => [key, 'written']))
      await sleep(pause)
      cluster.age(2 * TTL)
      expect(await (early ?? open()).getMany(keys)).to.deep.equal(['loaded', 'loaded'])
    }
  })

  it("gets its owner's ttl with manual membership, unless it has its own", async () => {
    const cluster = await startCluster(['web', 'worker'], { membership: 'manual' })
    const [plain, long, forever] = cluster.keys(3, 'web') as [string, string, string]
    const web = cluster.member('web').group('users', { ttl: TTL, load: () => 'loaded' })
    const worker = cluster.member('worker').group<string>('users')
    await worker.set(plain, 'written')
    await worker.set(long, 'written', { ttl: 100 * TTL })
    await worker.set(forever, 'written', { ttl: Infinity })
    await sleep(TTL)
    expect(await web.getMany([plain, long, forever])).to.deep.equal(['loaded', 'written', 'written'])
    expect((await web.getEntry(forever)).ttl).to.equal(undefined)
  })
})
