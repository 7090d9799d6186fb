// What the live page, `groupcache top` and `groupcache check` are told about a cluster.

import { expect } from 'chai'
import { AsyncLocalStorage } from 'node:async_hooks'
import { mock } from 'node:test'
import { createApp, type HttpApp } from '../../../src/tools/http/app.ts'
import { serverSettings } from '../../../src/tools/http/options.ts'
import { readEvents } from '../../../src/tools/cli/event-stream.ts'
import { describe as textOf, mainMarks, samplesOf } from '../../../src/tools/http/page/events.ts'
import { hitRate } from '../../../src/tools/http/page/format.ts'
import { Monitor } from '../../../src/cache/monitoring/monitor.ts'
import { startCluster, useVirtualTime } from '../../support/virtual-cluster.ts'
import { duration, eventually, sleep } from '../../support/virtual-time.ts'
import type { Group, Groupcache } from '../../../src/index.ts'
import type { Curve, HistoryColumns } from '../../../src/tools/http/dashboard/history.ts'
import type { ClusterSnapshot, DaySummary } from '../../../src/tools/http/dashboard/snapshot.ts'
import type { KeyInspection } from '../../../src/tools/http/inspection.ts'

describe('the live page', () => {
  let app: HttpApp
  /** The latest event of each name. */
  let page: { look: ClusterSnapshot, history: HistoryColumns, curves: Record<string, Curve>, failed?: string }
  let traffic: NodeJS.Timeout
  afterEach(() => {
    clearInterval(traffic)
    app.close()
    mock.reset()
  })
  useVirtualTime()

  const request = async (url: string, method = 'GET'): Promise<Response> => app.fetch(
    new Request(`http://localhost${url}`, { method }),
    { incoming: { url, headers: { host: 'localhost' }, socket: {} } }
  )
  const reasons = (): string => page.look.whole.verdict.reasons.join('; ')

  /** Subscribes to the events, and waits for the first snapshots. @param cache - gets an HTTP server first */
  async function open (cache?: Groupcache): Promise<void> {
    if (cache !== undefined) app = createApp(serverSettings({ cache }))
    const events = page = {} as never
    void request('/v1/cluster').then(async response => {
      for await (const [event, data] of readEvents(response)) Reflect.set(events, event, data)
    })
    await sleep(3_000)
  }

  /** Makes 100 gets a second at each member. */
  function ask (groups: Record<string, Group<unknown, undefined>>, keyOf: (nth: number) => string): void {
    let nth = 0
    traffic = setInterval(() => {
      for (const group of Object.values(groups)) {
        void Promise.allSettled(Array.from({ length: 20 }, () => group.get(keyOf(nth++))))
      }
    }, 200)
  }

  it('says which members have caching turned off', async () => {
    await open((await startCluster(['a', 'b'], name => ({ enabled: name === 'a' }))).member('a'))
    const { members, whole: { verdict } } = page.look
    expect(members.map(({ enabled, findings }) => [enabled, findings[0]?.text]))
      .to.have.deep.members([[true, undefined], [false, 'has caching turned off']])
    expect(verdict.story).to.include('2 members, 1 with caching turned off.')
  })

  it('names a function that runs uncached inside an async context, at any member', async () => {
    const cluster = await startCluster(['a', 'b'], { context: undefined })
    await new AsyncLocalStorage().run('request', cluster.member('b').memoize('invoices', () => []))
    await open(cluster.member('a'))
    await eventually(() => page.look.whole.verdict.level === 'warn')
    expect(reasons()).to.equal('invoices runs uncached inside an async context: 1 call so far')
  })

  for (const write of ['clear', 'set', 'touch'] as const) {
    it(`shows the rate and duration of writes, and names the member that a ${write} waits for`, async () => {
      const cluster = await startCluster(['a', 'b', 'c'])
      const { b } = await cluster.group({ load: undefined })
      const key = cluster.key('c')
      await open(cluster.member('a'))
      const awaited = (): string[] => page.look.members
        .flatMap(({ name, findings }) => findings.some(({ text }) => text === 'writes are waiting for it') ? name : [])
      await b.set(key, 'v')
      cluster.isolate('c')
      const writing = write === 'set' ? b.set(key, 'w') : write === 'touch' ? b.touch(key) : b.clear()
      await sleep(2_800)
      expect(awaited()).to.deep.equal(['c'])
      expect(page.look.whole.verdict.story).to.include('Writes are waiting for c.')
      cluster.heal()
      await writing
      await eventually(() => Number(page.look.whole.rates.writeP99) > 2_000 && awaited().length === 0)
      expect(page.look.whole.rates.writes).to.be.above(0)
    })
  }

  it('says that a member lacks its quorum', async () => {
    await open((await startCluster(['a'], { quorum: 2 })).member('a'))
    await eventually(() => reasons() !== '')
    expect(reasons()).to.equal('a lacks its quorum of 2: it caches nothing, and its writes fail')
  })

  it('adds up the verified hits and mismatches of all members, and reports mismatches for half a minute', async () => {
    const cluster = await startCluster(['a', 'b'])
    let loads = 0
    const { a, b } = await cluster.group({ verify: 1, load: key => key === 'changing' ? ++loads : 0 })
    for (const group of [a, a, b]) await Promise.all([group.getMany(['changing', 'constant']), sleep(100)])
    await sleep(2_000)
    await open(cluster.member('a'))
    expect(page.look.whole.groups[0]).to.include({ verified: 4, mismatches: 2 })
    await eventually(() => reasons() !== '')
    expect(reasons()).to.equal('verify has found 2 outdated hits in g1 in the last half minute')
    await eventually(() => page.look.whole.verdict.level === 'well', 40_000)
  })

  it('shows no more misses than gets, and a steady hit rate, if the gets of one second end in the next', async () => {
    const cluster = await startCluster(['a'])
    const { a } = await cluster.group<unknown>({ load: undefined })
    await a.set('cached', 1)
    let nth = 0
    const slowly = (): Promise<number> => sleep(1_000).then(() => 1)
    traffic = setInterval(() => {
      for (let i = 0; i < 60; i++) void a.getOrSet(i % 2 === 0 ? 'cached' : `k${nth++}`, slowly)
    }, 2_000)
    await open(cluster.member('a'))
    await sleep(5_000)
    for (let second = 0; second < 5; second++) {
      const { rates, groups } = page.look.whole
      for (const row of [rates, groups[0]!]) expect(hitRate(row)).to.be.within(0.2, 0.7)
      await sleep(1_000)
    }
  })

  it('points out a group that mostly misses, without an alarm, until it hits', async () => {
    const cluster = await startCluster(['a'])
    let isRepeating = false
    ask(await cluster.group(), nth => isRepeating ? 'same' : `k${nth}`)
    await open(cluster.member('a'))
    const findings = (): unknown => page.look.whole.groups[0]?.findings.map(({ level, text }) => `${level}: ${text}`)
    expect([findings(), page.look.whole.verdict.level, reasons()])
      .to.deep.equal([['note: most gets of g1 find no cached value'], 'well', ''])
    isRepeating = true
    await sleep(6_000)
    expect(findings()).to.deep.equal([])
  })

  it('tells a member that waits for its keys from a client-only one', async () => {
    const cluster = await startCluster<'old' | 'other' | 'fresh' | 'client'>(['old', 'other'], { name: undefined })
    await sleep(11_000)
    await cluster.add('fresh', { weight: 2 })
    await cluster.add('client', { weight: 0 })
    await open(cluster.member('old'))
    const weights = (): unknown => (['fresh', 'client'] as const)
      .map(name => page.look.members.find(({ peerId }) => peerId === String(cluster.member(name).peerId)))
      .map(member => [member?.weight, member?.pendingWeight, member?.findings[0]?.text])
    expect(weights()).to.deep.equal([[0, 2, 'waits for its keys, for up to a minute'], [0, undefined, undefined]])
    await sleep(60_000)
    expect(weights()).to.deep.equal([[2, undefined, undefined], [0, undefined, undefined]])
  })

  const readers: Array<[string, (group: Group<unknown>, nth: number) => Promise<unknown>]> = [
    ['gets of different keys', (group, nth) => group.get(nth % 10 === 0 ? 'cached' : `k${nth}`)],
    ['gets of one key at a time', (group, nth) => group.get(nth % 10 === 0 ? 'cached' : 'missing')],
    ['getMany', (group, nth) => group.getMany([nth % 10 === 0 ? 'cached' : `k${nth}`])],
    ['getOrSet', (group, nth) => group.getOrSet(nth % 10 === 0 ? 'cached' : `k${nth}`, () => 1)]
  ]
  for (const [how, read] of readers) {
    it(`shows a hit rate of 10 % for a group without a loader, if nine of ten keys are missing: ${how}`, async () => {
      const cluster = await startCluster(['a', 'b'])
      const { b } = await cluster.group<unknown>({ load: undefined })
      await b.set('cached', 1)
      let nth = 0
      traffic = setInterval(() => { for (let i = 0; i < 10; i++) void read(b, nth++) }, 500)
      await open(cluster.member('a'))
      const { rates, groups } = page.look.whole
      for (const sample of [rates, groups[0]!]) expect(hitRate(sample)).to.be.closeTo(0.1, 0.01)
    })
  }

  const loadMany = (keys: string[]): string[] => keys
  const shares: Array<[string, object, (group: Group<unknown>, key: string) => unknown]> = [
    ['batches', { load: undefined, loadMany }, (group, key) => group.getMany([...'abcdefgh'].map(end => key + end))],
    ['gets that share a load', {}, (group, key) => [group.get(key), group.get(key), group.get(key)]],
    ["gets with loadAt: 'caller'", { loadAt: 'caller' }, (group, key) => group.get(key)],
    ['closures', { load: undefined }, (group, key) => group.getOrSet(key, () => key)]
  ]
  for (const [what, options, read] of shares) {
    it(`counts only what finds a cached value, at any member, as a hit: ${what}`, async () => {
      const cluster = await startCluster(['a', 'b'])
      const { b } = await cluster.group<unknown>({ ...options, hot: false })
      let nth = 0
      traffic = setInterval(() => { for (let i = 0; i < 20; i++) read(b, i < 5 ? `old${i}` : `new${nth++}`) }, 500)
      await sleep(2_000)
      await open(cluster.member('a'))
      const { rates, groups } = page.look.whole
      for (const sample of [rates, groups[0]!]) expect(hitRate(sample)).to.be.closeTo(0.25, 0.01)
    })
  }

  it('shows failed gets and no hits in an outage, also in the last day, and names its groups in one line', async () => {
    const cluster = await startCluster(['a', 'b'])
    const load = (): never => { throw new Error('connect ECONNREFUSED') }
    const groups = [await cluster.group({ load }), await cluster.group({ load })] as const
    ask({ first: groups[0].a, second: groups[1].b }, nth => `${nth % 20}`)
    await sleep(61_000)
    await open(cluster.member('a'))
    const { rates, verdict, groups: [row] } = page.look.whole
    const day = await (await request('/v1/day')).json() as DaySummary
    for (const sample of [rates, row!, samplesOf(page.history)[1]!, samplesOf(day.history)[0]!]) {
      expect(hitRate(sample)).to.equal(0)
      expect(Number(sample.failedGets) / Number(sample.gets)).to.be.closeTo(1, 0.02)
    }
    expect(reasons()).to.equal('gets of g1 and g2 fail: connect ECONNREFUSED')
    expect(verdict.help[0]?.advice).to.match(/^Check the database/)
    expect(verdict.story).to.match(/ (\d+) gets per second, \1 of which fail/)
  })

  it('counts a stale value that replaces an error as a hit', async () => {
    const cluster = await startCluster(['a', 'b'])
    let isDown = false
    const load = (key: string): Promise<string> => isDown ? Promise.reject(new Error('down')) : Promise.resolve(key)
    ask(await cluster.group({ load, ttl: 500, staleIfError: '1h' }), nth => `${nth % 20}`)
    await sleep(1_000)
    isDown = true
    await sleep(1_000)
    await open(cluster.member('a'))
    expect(hitRate(page.look.whole.rates)).to.be.closeTo(1, 0.01)
  })

  it('points out a value that is too large for its group, which the log of its owner reports once', async () => {
    const lines: string[] = []
    const cluster = await startCluster(['a'], { log: { info () {}, warn: (line: string) => lines.push(line) } })
    ask(await cluster.group({ load: () => 'x'.repeat(30_000), maxBytes: 20_480 }), () => 'large')
    await open(cluster.member('a'))
    await sleep(5_000)
    expect(page.look.whole.groups[0]?.findings.map(({ text }) => text).join())
      .to.match(/^a value of 29 KiB is too large for g1, and is loaded again at every get$/)
    expect(lines).to.have.length(1)
    expect(lines[0]).to.match(/"g1" has too little memory for a value of 29.* Raise its maxBytes, now 20 KiB \[/)
  })

  it('counts misses in the hit rate of the time before it was opened, and of the last day', async () => {
    const cluster = await startCluster(['a'])
    const { a } = await cluster.group<unknown>({ load: undefined })
    await a.set('cached', 1)
    traffic = setInterval(() => { void a.getMany(['cached', 'missing']) }, 1_000)
    await sleep(61_000)
    await open(cluster.member('a'))
    const day = await (await request('/v1/day')).json() as DaySummary
    for (const history of [page.history, day.history]) expect(hitRate(samplesOf(history)[0]!)).to.be.closeTo(0.5, 0.01)
  })

  it('adds up the rates of all members, also for the time before it was opened', async () => {
    const cluster = await startCluster(['a', 'b'])
    ask(await cluster.group(), nth => `k${nth % 4}`)
    await sleep(61_000)
    await open(cluster.member('a'))
    await sleep(20_000)
    const { rates, groups } = page.look.whole
    expect(rates).to.include({ gets: 200, hits: 200, loads: 0, p99: 0 })
    expect(groups[0]).to.include({ gets: 200, items: 4, copies: 4 })
    expect(page.history.gets.slice(2, 6)).to.deep.equal([200, 200, 200, 200])
    for (const gets of Object.values(page.curves)[1]!.slice(-6)) expect(gets).to.be.closeTo(100, 3)
    expect((await (await request('/v1/day')).json() as DaySummary).history.gets[0]).to.be.closeTo(200, 10)
  })

  it('shows the same past after a deploy has replaced all members, whether it was open or not', async () => {
    const cluster = await startCluster<string>(['a', 'b', 'watcher'])
    const { a, b } = await cluster.group()
    ask({ a: a!, b: b! }, nth => `k${nth % 4}`)
    await sleep(61_000)
    clearInterval(traffic)
    await open(cluster.member('watcher'))
    const expectPast = (): void => { expect(page.history.gets.slice(1, 5)).to.deep.equal([200, 200, 200, 200]) }
    for (const name of ['a', 'b', 'watcher']) {
      await cluster.add(`new ${name}`)
      await cluster.stop(name)
      await sleep(2_000)
      expectPast()
    }
    app.close()
    await open(cluster.member('new a'))
    expectPast()
  })

  it('counts no get for the look-up of a value, at its owner or elsewhere', async () => {
    const cluster = await startCluster(['a', 'b'])
    const { a, b } = await cluster.group()
    const keys = [cluster.keys(1, 'a'), cluster.keys(1, 'b')].flat()
    const values = await b.getMany(keys)
    const before = [a.stats(), b.stats()]
    app = createApp(serverSettings({ cache: cluster.member('a'), groups: 'all', showValues: true }))
    for (const [i, key] of keys.entries()) {
      const { value } = await (await request(`/v1/${a.name}:look?key=${key}`)).json() as KeyInspection
      expect(value?.text).to.equal(JSON.stringify(values[i]))
    }
    expect([a.stats(), b.stats()]).to.deep.equal(before)
  })

  for (const showValues of [false, true]) {
    it(`shows the keys of a memoized function only if it may show values (${showValues})`, async () => {
      const cluster = await startCluster(['a', 'b'])
      const { group } = cluster.member('b').memoize('fn', (_token: string) => sleep(50))
      ask({ group }, () => '"hunter2"')
      const cache = cluster.member('a')
      app = createApp(serverSettings({ cache, groups: { fn: cache.group('fn') }, showValues }))
      await open()
      for (const text of [JSON.stringify(page), await (await request('/v1/fn:keys')).text()]) {
        expect(text.includes('hunter')).to.equal(showValues)
      }
    })

    it(`shows the keys of a group with privateKeys only if it may show values (${showValues})`, async () => {
      const cluster = await startCluster(['a', 'b'])
      const group = cluster.member('b').group('sessions', { privateKeys: true })
      await group.set('session:hunter2', 1, { tags: ['t'] })
      ask({ group }, () => 'session:hunter2')
      const cache = cluster.member('a')
      app = createApp(serverSettings({ cache, groups: { sessions: cache.group('sessions') }, showValues }))
      await open()
      const isShown = async (path: string): Promise<boolean> => (await (await request(path)).text()).includes('hunter')
      expect(JSON.stringify(page).includes('hunter')).to.equal(showValues)
      // the values outlive the only member that has set the option
      await cluster.stop('b')
      for (const path of ['/v1/sessions:keys', '/v1/tagged?tag=t']) expect(await isShown(path)).to.equal(showValues)
    })
  }

  it('shows the size of each hot key while the hot keys change, and the same size among the largest', async () => {
    const cluster = await startCluster(['a', 'b'])
    const groups = await cluster.group({ load: key => ({ text: 'x'.repeat(1_000 + Number(key.slice(4))) }) })
    ask(groups, nth => `row:${Math.floor(nth / 10)}`)
    await open(cluster.member('a'))
    const { hottest, holdings: { largest, beginnings } } = page.look.whole
    const overheads = [...hottest, largest[0]!].map(({ key, bytes }) => Number(bytes) - Number(key.slice(4)))
    expect(overheads).to.deep.equal(Array(13).fill(overheads[0]))
    for (const { key, owner } of hottest) expect(owner).to.equal(groups.a.owner(key).name)
    expect(beginnings.map(({ beginning }) => beginning)).to.deep.equal(['row:'])
  })

  it('ignores one bad record in 500 gets, and reports an outage within five seconds, until it is over', async () => {
    const cluster = await startCluster(['a', 'b'])
    let isDown = false
    const load = (key: string): string => {
      if (isDown || key === 'bad') throw new Error(isDown ? 'ECONNREFUSED' : 'no such row')
      return key
    }
    ask(await cluster.group({ load, ttl: 1_000 }), nth => nth % 500 === 0 ? 'bad' : `${nth % 90}`)
    await open(cluster.member('a'))
    await sleep(5_000)
    expect(reasons()).to.equal('')
    isDown = true
    expect(await duration(eventually(() => reasons() !== ''))).to.be.at.most(5_000)
    expect(reasons()).to.equal('no value of g1 can be loaded: ECONNREFUSED')
    isDown = false
    await eventually(() => page.look.whole.verdict.level === 'well', 30_000)
  })

  const hang = (): Promise<string> => new Promise(() => {})
  const callers: Array<[string, number, (group: Group<string>, key: string) => Promise<unknown>]> = [
    ['time out', 6, (group, key) => group.get(key, { timeout: 200 })],
    ['have a signal that times out', 6, (group, key) => group.getMany([key], { signal: AbortSignal.timeout(200) })],
    ['time out in getOrSet', 6, (group, key) => group.getOrSet(key, hang, { timeout: 200 })],
    ['throw in getOrSet', 6, (group, key) => group.getOrSet(key, () => { throw new Error('down') })],
    ['abort', 0, (group, key) => {
      const caller = new AbortController()
      setTimeout(() => { caller.abort() }, 200)
      return group.get(key, { signal: caller.signal })
    }]
  ]
  for (const [how, failed, call] of callers) {
    it(`counts ${failed} failed gets for six callers that ${how}`, async () => {
      const cluster = await startCluster(['a'])
      const { a } = await cluster.group({ load: how.endsWith('getOrSet') ? undefined : hang })
      await open(cluster.member('a'))
      await Promise.allSettled([...'123456'].map(key => call(a, key)))
      await sleep(1_000)
      expect(page.look.whole.groups.find(({ name }) => name === a.name)?.recentFailed).to.equal(failed)
      expect(reasons().includes('100 % of the gets of g1 fail')).to.equal(failed > 0)
    })
  }

  it('reports a silent member, and does not blame the loader for the gets that time out on it', async () => {
    const cluster = await startCluster(['a', 'b'], { membership: 'manual' })
    const { a } = await cluster.group()
    await open(cluster.member('a'))
    cluster.isolate('b')
    await Promise.allSettled([a.getMany(cluster.keys(10, 'b'), { timeout: 200 })])
    await eventually(() => reasons() !== '')
    expect(reasons()).to.match(/^b has not answered for [\d.]+ s$/)
  })

  it('keeps a death and a deploy among its events, however many removals follow', async () => {
    const cluster = await startCluster<string>(['a', 'b', 'c', 'dead'])
    const a = (await cluster.group()).a!
    // a member that has started just before a deploy could itself be a replacement
    await sleep(200_000)
    await open(cluster.member('a'))
    await cluster.kill('dead')
    for (const name of ['b', 'c']) {
      await cluster.stop(name)
      await cluster.add(`new ${name}`)
    }
    await sleep(5_000)
    await a.getMany(cluster.keys(30, 'a'))
    for (let id = 0; id < 120; id++) await Promise.all([cluster.member('a').removeByTag(`row:${id}`), a.clear()])
    await sleep(3_000)
    const { marks } = page.look.whole
    expect(marks.map(textOf).join('\n')).to.match(/^tag row:\d+ was removed from every group, the last of 120 in /m)
    expect(mainMarks(marks, 2).map(textOf).sort().join()).to.match(/^2 members were replaced.* 30 loads,dead died$/)
  })

  it('reports a dead member until it is dismissed, even if a script has come and gone', async () => {
    const cluster = await startCluster<string>(['a', 'b', 'dead'])
    const id = String(cluster.member('dead').peerId)
    await cluster.kill('dead')
    await sleep(10_000)
    await cluster.add('script', { weight: 0 })
    await cluster.stop('script')
    await open(cluster.member('a'))
    expect(reasons()).to.equal('dead died and is not back: 2 of 3 members are up')
    expect((await request(`/v1/members?name=${'n'.repeat(256)}`, 'DELETE')).status).to.equal(400)
    await request(`/v1/members?name=dead&id=${id}`, 'DELETE')
    app.close()
    await cluster.stop('a')
    await open(cluster.member('b'))
    expect(reasons()).to.equal('')
  })

  it('survives a failure of its monitor and a lack of file descriptors, and asks nobody once closed', async () => {
    const cluster = await startCluster(['a'])
    const { mock: asked } = mock.method(Monitor.prototype, 'figuresOf')
    mock.method(Monitor.prototype, 'wideRemovals', () => { throw new Error('broken') }, { times: 1 })
    await open(cluster.member('a'))
    expect(page.failed).to.equal('broken')
    mock.method(process, 'memoryUsage', () => { throw new Error('EMFILE') })
    await open()
    expect(page.look.memory.rss).to.be.above(0)
    app.close()
    asked.resetCalls()
    await sleep(5_000)
    expect(asked.callCount()).to.equal(0)
  })
})
