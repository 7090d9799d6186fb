// `group.keys()` lists every key, or rejects.

import { expect } from 'chai'
import { rejection } from '../support/thrown.ts'
import { sharedCluster, startCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { eventually, sleep } from '../support/virtual-time.ts'
import type { Group } from '../../src/index.ts'

const KEYS = Array.from({ length: 60 }, (_, i) => `k${i}`)

/** @param meanwhile - runs after the first key has been listed */
async function list (group: Group<string>, meanwhile?: () => Promise<unknown>): Promise<string[]> {
  const found: string[] = []
  for await (const key of group.keys()) if (found.push(key) === 1) await meanwhile?.()
  return found
}

describe('a listing of keys', () => {
  useVirtualTime()

  it('has the values that are on their way to a new owner', async () => {
    const cluster = await startCluster<'a' | 'b' | 'c'>(['a', 'b'])
    const { a } = await cluster.group()
    await a.getMany(KEYS)
    await cluster.add('c')
    await eventually(() => KEYS.some(key => a.owner(key).name === 'c'))
    expect(cluster.member('c').group(a.name).stats().items).to.equal(0)
    expect(await list(a)).to.have.members(KEYS)
  })

  for (const change of ['joins', 'stops', 'is killed, with two copies'] as const) {
    it(`has each key once if a member ${change} meanwhile`, async () => {
      const cluster = await startCluster<'a' | 'b' | 'c' | 'd'>(['a', 'b', 'c'])
      const { a } = await cluster.group({ copies: change === 'joins' || change === 'stops' ? 1 : 2 })
      await a.getMany(KEYS)
      await sleep(1_000)
      expect(await list(a, async () => {
        if (change === 'joins') await cluster.add('d').then(() => sleep(5_000))
        else await (change === 'stops' ? cluster.stop('c') : cluster.kill('c'))
      })).to.have.members(KEYS)
    })
  }

  it('has the replicas of an owner that has ended, and is still on the ring', async () => {
    const cluster = await startCluster(['a', 'b', 'c'], { membership: 'manual' })
    const { a } = await cluster.group({ copies: 2 })
    await a.getMany(KEYS)
    await sleep(1_000)
    await cluster.kill('c')
    expect(await list(a)).to.have.members(KEYS)
  })

  it('rejects if an owner stays silent, also once it has been declared dead', async () => {
    const cluster = await startCluster(['a', 'b', 'c'])
    const { a } = await cluster.group()
    await a.getMany(KEYS)
    const duringListing = await rejection(list(a, async () => {
      cluster.isolate('c')
      expect((await rejection(list(a))).name).to.equal('PeerUnreachableError')
      await eventually(() => cluster.member('a').members.length === 2)
    }))
    expect(duringListing.name).to.equal('PeerUnreachableError')
  })

  it('does not wait for a silent member that is client-only', async () => {
    const cluster = await startCluster(['a', 'b', 'c'], name => ({ weight: name === 'c' ? 0 : 1 }))
    const { a } = await cluster.group()
    await a.getMany(KEYS)
    cluster.isolate('c')
    expect(await list(a)).to.have.members(KEYS)
  })

  it('rejects if the group is closed meanwhile', async () => {
    const { a } = await (await sharedCluster('a', 'b')).group()
    await a.getMany(KEYS)
    expect((await rejection(list(a, () => a.close()))).name).to.equal('NotStartedError')
  })
})
