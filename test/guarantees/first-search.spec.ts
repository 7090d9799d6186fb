// What a process promises before it has found the others, and when it never finds them.

import { prometheusMetrics } from '@libp2p/prometheus-metrics'
import { expect } from 'chai'
import { Registry } from 'prom-client'
import {
  HandshakeRefusedError, bootstrap, pull, type Discovery, type DiscoveryContext, type PullFunction
} from '../../src/index.ts'
import { rejection } from '../support/thrown.ts'
import { startCluster, useVirtualTime, type MemberOptions } from '../support/virtual-cluster.ts'
import { duration, isPending, sleep } from '../support/virtual-time.ts'
import { warningsOf } from '../support/warnings.ts'

/** A discovery source that keeps the search open until the test ends it. */
function slowSource (): { discovery: Discovery[], context: () => DiscoveryContext } & PromiseWithResolvers<void> {
  const asking = Promise.withResolvers<void>()
  let context: DiscoveryContext
  const source: Discovery = given => {
    context = given
    return { start: () => { given.follow?.(asking.promise).catch(() => {}) }, stop () {} }
  }
  return { ...asking, discovery: [source], context: () => context }
}

/** A running service that has cached `k`, and a new process that has not found it yet. */
async function setUp (options: MemberOptions = {}) {
  const cluster = await startCluster<'service' | 'script' | 'twin'>(['service'])
  let row = 'old'
  const rows = await cluster.group({ load: (_key, { setTags }) => { setTags(['rows']); return row } })
  const sessions = await cluster.group({ load: undefined })
  await rows.service.get('k')
  await sessions.service.set(cluster.key('service', 'script'), 'old')
  row = 'new'
  const source = slowSource()
  cluster.isolate('service')
  await cluster.add('script', { discovery: source.discovery, ...options })
  const findService = async (): Promise<void> => {
    cluster.heal()
    await source.context().connect(String(cluster.member('service').multiaddrs[0]))
  }
  return { cluster, rows, sessions, source, findService, script: cluster.member('script') }
}

describe('a result of a closure during the first search', () => {
  useVirtualTime()

  it('expires with the ttl of the members that are found', async () => {
    const { cluster, script, findService } = await setUp()
    const keys = [cluster.key('service', 'script'), cluster.key('script', 'service')]
    const prices = cluster.member('service').group<string>('prices', { ttl: '1m' })
    for (const key of keys) await script.group('prices').getOrSet(key, () => 'early')
    await findService()
    await sleep(30_000)
    expect(await prices.getMany(keys)).to.deep.equal(['early', 'early'])
    await sleep(31_000)
    expect(await prices.getMany(keys)).to.deep.equal([undefined, undefined])
  })
})

describe('a value that is loaded during the first search', () => {
  useVirtualTime()

  for (const begins of ['before', 'after'] as const) {
    it(`is not served once a busy member has removed it, if its load begins ${begins} the dial`, async () => {
      const { cluster, findService } = await setUp()
      let row = 'old'
      const { service, script } = await cluster.group({
        load: async () => {
          const read = row
          await sleep(20)
          return read
        }
      })
      const answer = cluster.hold('service', 'script')
      const early = begins === 'before' ? script.get('k') : undefined
      await sleep(1)
      const finding = findService()
      await sleep(1)
      expect(await (early ?? script.get('k'))).to.equal('old')
      row = 'new'
      await service.remove('k')
      expect(await script.get('k')).to.equal('new')
      answer()
      await finding
    })
  }

  it('is not served once a busy member has removed it, if another member has answered at its address', async () => {
    const { cluster, source } = await setUp()
    let row = 'old'
    const { service, script } = await cluster.group({ load: () => row })
    await cluster.add('twin', { discovery: slowSource().discovery })
    const key = cluster.key('script', 'twin')
    await source.context().connect(cluster.forwardTo('twin'))
    await sleep(100)
    const answer = cluster.hold('service', 'script')
    cluster.heal()
    const finding = source.context().connect(cluster.forwardTo('service'))
    await sleep(1)
    expect(await script.get(key)).to.equal('old')
    row = 'new'
    await service.remove(key)
    expect(await script.get(key)).to.equal('new')
    answer()
    expect(String(await finding)).to.equal(String(cluster.member('service').peerId))
  })

  it('is cached while an address does not answer at all', async () => {
    const { cluster, source } = await setUp()
    const { script } = await cluster.group()
    const dialling = rejection(source.context().connect(String(cluster.member('service').multiaddrs[0])))
    await script.get('k')
    await script.get('k')
    expect(cluster.loads).to.deep.equal(['script k'])
    await dialling
  })

  it('is cached after the handshake with a process that is still searching too', async () => {
    const { cluster } = await setUp()
    const rows = await cluster.group()
    await cluster.add('twin', { discovery: slowSource().discovery })
    await rows.twin.get(cluster.key('twin'))
    await rows.twin.get(cluster.key('twin'))
    expect(cluster.loads).to.have.length(1)
  })

  it('is cached once ready() has resolved, although a handshake was slow', async () => {
    const { cluster, findService, script } = await setUp()
    const rows = await cluster.group()
    const key = cluster.key('script', 'service')
    const answer = cluster.hold('service', 'script')
    const finding = findService()
    await sleep(1)
    const reading = script.ready({ members: 1 }).then(async () => {
      await rows.script.get(key)
      await rows.script.get(key)
    })
    await sleep(200)
    answer()
    await Promise.all([finding, reading])
    expect(cluster.loads).to.deep.equal([`script ${key}`])
  })

  it('is cached during a second handshake with a member', async () => {
    const { cluster, source } = await setUp()
    const rows = await cluster.group()
    await cluster.add('twin', { discovery: slowSource().discovery })
    const key = cluster.key('script', 'twin')
    await sleep(500)
    const answer = cluster.hold('twin', 'script')
    const dialling = source.context().connect(String(cluster.member('twin').multiaddrs[0]).replace(/\/p2p\/.*/, ''))
    await sleep(1)
    await rows.script.get(key)
    await rows.script.get(key)
    answer()
    await dialling
    expect(cluster.loads).to.deep.equal([`script ${key}`])
  })
})

describe('a write during the first search', () => {
  useVirtualTime()

  for (const kind of ['remove', 'removeByTag', 'clear', 'write'] as const) {
    it(`resolves when the members that are found have applied it: ${kind}`, async () => {
      const { rows, script, findService } = await setUp()
      const writing = {
        remove: () => rows.script.remove('k'),
        removeByTag: () => script.removeByTag('rows'),
        clear: () => rows.script.clear(),
        write: () => script.write(() => {}, { tags: ['rows'] })
      }[kind]()
      expect(await isPending(writing, 3_000)).to.equal(true)
      await Promise.all([findService(), writing])
      expect(await rows.service.get('k')).to.equal('new')
    })
  }

  it('takes effect locally at once, and delays no get and no function of cache.write', async () => {
    const { sessions, script, source } = await setUp()
    let hasRun = false
    const writes = [sessions.script.remove('a'), sessions.script.set('a', 'in'), script.write(() => { hasRun = true })]
    await sleep(10)
    expect([await sessions.script.get('a'), hasRun]).to.deep.equal(['in', true])
    source.resolve()
    await Promise.all(writes)
    expect(await sessions.script.get('a')).to.equal('in')
  })

  it('replaces the value of a set at the members that are found, and keeps the new one', async () => {
    const { cluster, sessions, findService } = await setUp()
    const keys = [cluster.key('service', 'script'), cluster.key('script', 'service')]
    const setting = Promise.all(keys.map(key => sessions.script.set(key, 'new')))
    await sleep(100)
    await Promise.all([findService(), setting])
    expect(await sessions.service.getMany(keys)).to.not.include('old')
    await sleep(5_000)
    expect(await sessions.service.getMany(keys)).to.deep.equal(['new', 'new'])
  })

  it('keeps a set that follows a removal of its key', async () => {
    const { cluster, sessions, findService } = await setUp()
    const keys = [cluster.key('service', 'script'), cluster.key('script', 'service')]
    const writing = Promise.all([sessions.script.removeMany(keys), ...keys.map(key => sessions.script.set(key, 'new'))])
    await Promise.all([findService(), writing])
    await sleep(5_000)
    expect(await sessions.service.getMany(keys)).to.deep.equal(['new', 'new'])
  })

  it('keeps a set that is overdue, if it finds nobody', async () => {
    const { sessions } = await setUp({ maxWriteWait: 200 })
    await sessions.script.set('a', 'in')
    expect(await sessions.script.get('a')).to.equal('in')
  })

  it('keeps an overdue set during a handshake, until it hears of a later one', async () => {
    const { cluster, sessions, findService } = await setUp({ maxWriteWait: 200 })
    const answer = cluster.hold('service', 'script')
    const finding = findService()
    await sessions.script.set('a', 'first')
    expect(await sessions.script.get('a')).to.equal('first')
    await sessions.service.set('a', 'second')
    answer()
    await finding
    await sleep(1_000)
    for (const group of [sessions.script, sessions.service]) expect(await group.get('a')).not.to.equal('first')
  })

  for (const kind of ['expire', 'expireByTag'] as const) {
    it(`leaves the members that are found a stale value: ${kind}`, async () => {
      const { cluster, findService } = await setUp()
      const { service, script } = await cluster.group({ load: undefined, staleWhileRevalidate: '1h' })
      const key = cluster.key('service', 'script')
      await service.set(key, 'old', { tags: [key] })
      await Promise.all([script[kind](key), sleep(10).then(findService)])
      expect([await service.has(key), await service.get(key)]).to.deep.equal([false, 'old'])
    })
  }

  it('gives a value of the members that are found a new lifetime', async () => {
    const { cluster, sessions, findService } = await setUp()
    const key = cluster.key('service', 'script')
    const [isTouched] = await Promise.all([sessions.script.touch(key, { ttl: '1s' }), findService()])
    await sleep(2_000)
    expect([isTouched, await sessions.service.get(key)]).to.deep.equal([true, undefined])
  })

  for (const kind of ['remove', 'set'] as const) {
    it(`reaches the other spellings of a call that only the members know: ${kind}`, async () => {
      const { cluster, script, findService } = await setUp()
      let row = 'old'
      const user = cluster.member('service').memoize('user', (_id: number | string) => row)
      await Promise.all([user(7), user('7')])
      row = 'new'
      const named = script.group<string>('user')
      await Promise.all([kind === 'set' ? named.set('"7"', 'set') : named.remove('"7"'), findService()])
      expect([await user(7), await user('7')]).to.deep.equal(['new', kind === 'set' ? 'set' : 'new'])
      row = 'newer'
      await user.remove(7)
      expect(await user('7')).to.equal('newer')
    })
  }

  it('is not ended by a member that is still searching too', async () => {
    const { cluster, rows, findService } = await setUp()
    await cluster.add('twin', { discovery: slowSource().discovery })
    const removing = rows.script.remove('k')
    expect(await isPending(removing, 3_000)).to.equal(true)
    await Promise.all([findService(), removing])
    expect(await rows.service.get('k')).to.equal('new')
  })

  it('makes ready() wait for about a second among such members, but not for a slow source', async () => {
    const { cluster, script } = await setUp()
    await cluster.add('twin', { discovery: slowSource().discovery })
    expect(await duration(script.ready({ allowAlone: true }))).to.be.within(500, 1_500)
  })

  it('is waited for by ready() without options, as with allowAlone', async () => {
    const { cluster, script } = await setUp()
    await cluster.add('twin', { discovery: slowSource().discovery })
    expect(await duration(script.ready())).to.be.within(500, 1_500)
  })

  it('is waited for by stop()', async () => {
    const { cluster, rows, findService } = await setUp()
    const removing = rows.script.remove('k')
    const stopping = cluster.stop('script')
    await sleep(2_000)
    await Promise.all([findService(), removing, stopping])
    expect(await rows.service.get('k')).to.equal('new')
  })

  it('resolves after maxWriteWait, and goes on', async () => {
    const { rows, findService } = await setUp({ maxWriteWait: 200 })
    expect(await duration(rows.script.remove('k'))).to.be.within(200, 400)
    await findService()
    await sleep(1_000)
    expect(await rows.service.get('k')).to.equal('new')
  })

  it('rejects if the search never ends', async () => {
    const { rows } = await setUp()
    expect((await rejection(rows.script.remove('k'))).name).to.equal('InvalidationIncompleteError')
  })

  it('rejects if the members refuse this process, and so do later writes until a member is found', async () => {
    const { rows, source, findService } = await setUp()
    const refusal = new HandshakeRefusedError('peer', 'another secret')
    const first = rejection(rows.script.remove('k'))
    source.reject(refusal)
    expect([await first, await rejection(rows.script.set('k', 'set'))]).to.deep.equal([refusal, refusal])
    await findService()
    await rows.script.remove('k')
    expect(await rows.service.get('k')).to.equal('new')
  })

  it('rejects if the members refuse this process, although it has found another new one', async () => {
    const { cluster, rows, source } = await setUp()
    const refusal = new HandshakeRefusedError('peer', 'another secret')
    const removing = rejection(rows.script.remove('k'))
    await cluster.add('twin', { discovery: slowSource().discovery })
    source.reject(refusal)
    expect(await removing).to.equal(refusal)
  })

  it('rejects also if the other new one was refused a moment earlier', async () => {
    const { cluster, rows, source } = await setUp()
    const [refusal, second] = [new HandshakeRefusedError('peer', 'another secret'), slowSource()]
    source.reject(refusal)
    await rejection(rows.script.remove('k'))
    await cluster.add('twin', { discovery: second.discovery })
    const removing = rejection(rows.twin.remove('k'))
    second.reject(refusal)
    expect(await removing).to.equal(refusal)
  })

  it('resolves if a stranger refuses this process, and a running member accepts it', async () => {
    const { rows, source, findService } = await setUp()
    const removing = rows.script.remove('k')
    const dial = Promise.reject(new HandshakeRefusedError('peer', 'another secret'))
    await rejection(source.context().follow?.(dial) ?? dial)
    await Promise.all([findService(), removing])
    expect(await rows.service.get('k')).to.equal('new')
  })
})

describe('a write after the first search', () => {
  useVirtualTime()

  it('does not wait, and does not reject because of a stranger who comes later', async () => {
    const { rows, script, source } = await setUp()
    source.resolve()
    await script.ready({ allowAlone: true })
    const dial = Promise.reject(new HandshakeRefusedError('peer', 'another secret'))
    await rejection(source.context().follow?.(dial) ?? dial)
    expect(await duration(rows.script.remove('k'))).to.be.below(10)
  })
})

describe('a look-up that fails during the first search', () => {
  useVirtualTime()

  it('is retried, so a write reaches the members that it lists at last', async () => {
    let lookUp = (): string[] => { throw new Error('SERVFAIL') }
    const { cluster, rows } = await setUp({ discovery: [pull(() => lookUp())] })
    const removing = rows.script.remove('k')
    await sleep(3_000)
    expect(await isPending(removing)).to.equal(true)
    cluster.heal()
    lookUp = () => cluster.member('service').multiaddrs.map(String)
    await removing
    expect(await rows.service.get('k')).to.equal('new')
  })

  let calls = 0
  const failures: Array<[string, PullFunction]> = [
    ['throws', () => { throw new Error('no such table') }],
    ['has only invalid addresses', () => ['nonsense']],
    ['throws, and then hangs', () => calls++ === 0 ? Promise.reject(new Error('no')) : new Promise(() => {})]
  ]
  for (const [name, lookUp] of failures) {
    it(`lets writes resolve after five seconds, with a warning, if it ${name}`, async () => {
      const warnings = await warningsOf('GROUPCACHE_DISCOVERY_FAILED', async () => {
        const { rows } = await setUp({ discovery: [pull(lookUp)] })
        expect(await duration(rows.script.remove('k'))).to.be.within(4_000, 6_000)
        expect(await duration(rows.script.remove('k'))).to.be.below(10)
      })
      expect(warnings).to.have.length(1)
    })
  }

  it('differs from an empty list, which is an answer', async () => {
    const { rows } = await setUp({ discovery: [pull(() => [])] })
    expect(await duration(rows.script.remove('k'))).to.be.below(2_000)
  })
})

describe('a process that ends without a member', () => {
  useVirtualTime()

  const withSelf: Discovery = context => pull(() => context.addresses())(context)
  const runs: Array<[string, Discovery[], writes: boolean, joins: boolean, warnings: number]> = [
    ['warns of its write if it is not on its list', [bootstrap(['10.9.9.9:4999'])], true, false, 1],
    ['warns of its write if its list is empty', [pull(() => [])], true, false, 1],
    ['is silent if it is listed itself', [withSelf], true, false, 0],
    ['is silent without a list', [], true, false, 0],
    ['is silent if it has met a member since its write', [pull(() => [])], true, true, 0],
    ['is silent without a write', [pull(() => [])], false, false, 0]
  ]
  for (const [name, discovery, writes, joins, count] of runs) {
    it(name, async () => {
      const cluster = await startCluster<'job' | 'late'>(['job'], { discovery })
      if (writes) await cluster.member('job').removeByTag('rows')
      if (joins) await cluster.add('late', { discovery: [] }).then(() => cluster.stop('late'))
      expect(await warningsOf('GROUPCACHE_ISOLATED', () => cluster.stop('job'))).to.have.length(count)
    })
  }
})

describe('a process that stays alone', () => {
  useVirtualTime()

  async function afterHalfAMinute (discovery: Discovery[]): Promise<{ warnings: string[], metric: unknown }> {
    const registry = new Registry()
    const warnings = await warningsOf('GROUPCACHE_ISOLATED', async () => {
      await startCluster(['a'], { discovery, metrics: prometheusMetrics({ registry, collectDefaultMetrics: false }) })
      await sleep(30_000)
    })
    return { warnings, metric: /^groupcache_isolated (.+)/m.exec(await registry.metrics())?.[1] }
  }

  const causes: Array<[string, () => Discovery, RegExp]> = [
    ['it listens on another port', () => bootstrap(['10.9.9.9:4999']), /listens on none of their ports.*`listen`/],
    ['its source returns nothing', () => pull(() => []), /returns no address/]
  ]
  for (const [name, source, cause] of causes) {
    it(`warns once, and sets the metric, if ${name}`, async () => {
      const { warnings, metric } = await afterHalfAMinute([source()])
      expect([warnings.length, metric]).to.deep.equal([1, '1'])
      expect(warnings[0]).to.match(cause)
    })
  }

  it('says nothing without a list, or if it is on the list itself', async () => {
    const withSelf: Discovery = context => pull(() => ['10.9.9.9:4999', ...context.addresses()])(context)
    for (const discovery of [[], [withSelf]]) {
      expect(await afterHalfAMinute(discovery)).to.deep.equal({ warnings: [], metric: '0' })
    }
  })

  it('counts the time only while it has no other member', async () => {
    const cluster = await startCluster(['a', 'b'], name => ({ discovery: name === 'a' ? [pull(() => [])] : [] }))
    expect(await warningsOf('GROUPCACHE_ISOLATED', () => sleep(40_000))).to.deep.equal([])
    await cluster.stop('b')
    expect(await warningsOf('GROUPCACHE_ISOLATED', () => sleep(31_000))).to.have.length(1)
  })
})
