// A member with `enabled: false` caches nothing, and its writes still reach the others.

import { expect } from 'chai'
import { optionsFromEnv } from '../../../src/index.ts'
import { rejection } from '../../support/thrown.ts'
import { startCluster, useVirtualTime, type MemberOptions } from '../../support/virtual-cluster.ts'
import { duration, eventually, sleep } from '../../support/virtual-time.ts'
import { TAG, WAYS } from '../../support/ways.ts'

/** The members whose names begin with "off" have caching turned off. */
const byName = (options: MemberOptions = {}) => (name: string): MemberOptions =>
  ({ ...options, enabled: !name.startsWith('off') })

describe('a member with caching turned off', () => {
  useVirtualTime()

  for (const way of WAYS.filter(({ hasStores }) => hasStores !== true)) {
    it(`runs a query for every call, and its removals reach the others: ${way.name}`, async () => {
      const cluster = await startCluster(['on', 'off'], byName())
      let queries = 0
      const open = (name: 'on' | 'off'): ReturnType<typeof way.open> =>
        way.open(cluster.member(name), 'g', () => Promise.resolve(++queries).finally(() => sleep(10)), {})
      const [on, off] = [open('on'), open('off')]
      await sleep(500)
      expect([await on.get('k'), await off.get('k'), await off.get('k'), await on.get('k')]).to.deep.equal([1, 2, 3, 1])
      expect(await Promise.all([off.get('k'), off.get('k')])).to.deep.equal([4, 5])
      expect(off.group.stats()).to.include({ items: 0, hotItems: 0, peerGets: 0 })
      await cluster.member('off').removeByTag(TAG)
      expect(await on.get('k')).to.equal(6)
    })
  }

  it('misses without a loader, even if others have the value or load it', async () => {
    const cluster = await startCluster(['on', 'off'], byName())
    const { on, off } = await cluster.group(name => name === 'on' ? {} : { load: undefined })
    await on.get('k')
    expect([await off.get('k'), await off.has('k'), off.peek('k')]).to.deep.equal([undefined, false, undefined])
    expect(await off.getOrSet('k', () => 'own')).to.equal('own')
  })

  it('is what GROUPCACHE_ENABLED=false gives', () => {
    expect(optionsFromEnv({ GROUPCACHE_ENABLED: 'false' })).to.deep.equal({ enabled: false })
    expect(() => optionsFromEnv({ GROUPCACHE_ENABLED: 'no' })).to.throw('GROUPCACHE_ENABLED: expected true or false')
  })

  it('caches no error', async () => {
    let queries = 0
    const load = (): never => { throw new Error(`failure ${++queries}`) }
    const { off } = await (await startCluster(['off'], byName())).group({ load, errorTtl: '1m' })
    for (let i = 0; i < 10; i++) await rejection(off.get('k'))
    expect(queries).to.equal(10)
  })

  it('removes the keys that it sets, and lists those of the others for a purge', async () => {
    const cluster = await startCluster(['on', 'off'], byName())
    const { on, off } = await cluster.group({ load: undefined })
    await on.setMany(['a', 'b', 'c'].map(key => [key, 'old']))
    await Promise.all([off.set('a', 'new'), off.setMany([['b', 'new']])])
    expect([await on.getMany(['a', 'b']), await off.get('a')]).to.deep.equal([[undefined, undefined], undefined])
    const keys = []
    for await (const key of off.keys()) keys.push(key)
    expect(keys).to.deep.equal(['c'])
  })

  it('is shown in `members`, and delays no removal while it is silent', async () => {
    const cluster = await startCluster(['on', 'off'], byName())
    const { on } = await cluster.group()
    for (const name of cluster.names) {
      expect(cluster.member(name).members.map(({ name, enabled, weight }) => `${name} ${enabled} ${weight}`))
        .to.have.members(['on true 1', 'off false 0'])
    }
    cluster.isolate('off')
    expect(await duration(on.remove('k'))).to.equal(0)
  })

  for (const [kind, options] of Object.entries({ 'default options': {}, 'a quorum': { quorum: 2 } })) {
    it(`lets deploys turn caching off and on without a failed write or an outdated read: ${kind}`, async () => {
      const cluster = await startCluster<string>(['on1', 'on2', 'on3'], byName(options))
      let version = 0
      const groups = await cluster.group<number>({ load: () => version })
      const writeEverywhere = async (): Promise<void> => {
        for (const writer of cluster.names) {
          version++
          await groups[writer]?.remove('k')
          for (const reader of cluster.names) expect(await groups[reader]?.get('k')).to.equal(version)
        }
      }
      for (const next of ['off1', 'off2', 'off3', 'on4', 'on5', 'on6']) {
        await cluster.add(next)
        await cluster.member(next).ready({ members: 4 })
        await writeEverywhere()
        const stopped = cluster.stop(cluster.names[0] as string)
        await writeEverywhere()
        await stopped
      }
      version++
      expect(await groups.on4?.get('k')).to.equal(version - 1)
    })
  }

  it('as a client, needs a store for its writes only while another client caches', async () => {
    const cluster = await startCluster<string>(['off'], byName({ weight: 0 }))
    const { off } = await cluster.group()
    await off?.set('k', 'new')
    await cluster.add('on')
    await eventually(() => cluster.member('off').members.length === 2)
    expect((await rejection(off?.remove('k') as Promise<void>)).name).to.equal('InvalidationIncompleteError')
  })

  it('passes on, after a partition, the removals that it has made alone', async () => {
    const cluster = await startCluster(['on', 'off'], byName())
    let version = 1
    const { on, off } = await cluster.group<number>({ load: () => version })
    await on.get('k')
    cluster.isolate('off')
    await eventually(() => cluster.names.every(name => cluster.member(name).members.length === 1))
    version++
    await off.remove('k')
    cluster.heal()
    await eventually(() => cluster.member('on').members.length === 2)
    expect(await on.get('k')).to.equal(2)
  })
})
