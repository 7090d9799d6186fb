// One table of guarantees for every way to make a value, with and without steady removals of other tags.

import { expect } from 'chai'
import { ActiveContext } from '../support/active-context.ts'
import { leftovers } from '../support/leftovers.ts'
import { rejection } from '../support/thrown.ts'
import { useVirtualTime, type MemberOptions } from '../support/virtual-cluster.ts'
import { abortedAfter, duration, sleep } from '../support/virtual-time.ts'
import { CALLERS, Fleet, TAG, WAYS, type Way, type WayOptions } from '../support/ways.ts'
import type { Group } from '../../src/index.ts'

interface Guarantee {
  options?: WayOptions
  /** Present if the test disturbs the members. */
  members?: MemberOptions
  /** Present if the guarantee holds only for some ways, or only without removals. */
  appliesTo?: (way: Way, hasRemovals: boolean) => boolean
  check (fleet: Fleet): Promise<void>
}

/** Milliseconds of a query, and those that timers may add to a wait. */
const LOAD = 100
const SLACK = 10
const HEDGE = 50
/** Milliseconds within which a stuck load is repeated after a write. */
const OVERDUE = 1_700

const isAtCaller = (way: Way): boolean => way.isAtCaller

/** Makes two calls at each caller in each of several rounds. @returns their results, and the longest wait */
async function visit<T> (
  call: (member: string) => Promise<T>, { rounds = 3, interval = 30, before = async (): Promise<void> => {} } = {}
): Promise<{ results: T[], longest: number }> {
  const calls: Array<Promise<T>> = []
  const waits: Array<Promise<number>> = []
  for (let round = 0; round < rounds; round++) {
    await before()
    const begun = [...CALLERS, ...CALLERS].map(member => call(member))
    calls.push(...begun)
    waits.push(duration(Promise.allSettled(begun)))
    await sleep(interval)
  }
  return { results: [...new Set(await Promise.all(calls))], longest: Math.max(...await Promise.all(waits)) }
}

/** Reads while each round begins with a write. The results are how many writes each read is behind. */
function visitUnderWrites (fleet: Fleet, remove: () => Promise<void>): ReturnType<typeof visit<number>> {
  return visit(async member => fleet.version - await fleet.get(member), {
    rounds: 10,
    before: () => {
      fleet.version++
      return remove()
    }
  })
}

function freshUnder (remove: (fleet: Fleet) => Promise<void>): Guarantee {
  return {
    async check (fleet) {
      const { results, longest } = await visitUnderWrites(fleet, () => remove(fleet))
      expect(Math.max(...results), 'writes behind').to.equal(0)
      expect(longest).to.be.at.most(2 * LOAD + SLACK)
      expect(fleet.queries.length).to.be.at.most(10)
    }
  }
}

function recentUnder (expire: (fleet: Fleet) => Promise<void>): Guarantee {
  return {
    options: { staleWhileRevalidate: '1h' },
    async check (fleet) {
      fleet.queryTime = 50
      await fleet.get('a')
      const { results, longest } = await visitUnderWrites(fleet, () => expire(fleet))
      expect(Math.max(...results), 'writes behind').to.be.at.most(4)
      // a closure renews while its caller waits
      expect(longest).to.equal(fleet.way.name === 'getOrSet' ? fleet.queryTime : 0)
    }
  }
}

function failsSoon (failure: Error): Guarantee {
  return {
    async check (fleet) {
      fleet.failure = failure
      const { results, longest } = await visit(async member => (await rejection(fleet.get(member))).name)
      expect(results).to.deep.equal(['LoadError'])
      expect(longest).to.be.at.most(2 * LOAD + SLACK)
      expect(fleet.queries.length).to.be.at.most(2 + CALLERS.length)
    }
  }
}

/** Member 'c' asks first, and 'a' and 'b' wait for its load when the fault comes. */
function survives (fault: (fleet: Fleet) => unknown, within: number): Guarantee {
  return {
    options: { hedge: HEDGE },
    members: {},
    async check (fleet) {
      const first = Promise.allSettled([fleet.get('c')])
      await sleep(10)
      const others = Promise.all([fleet.get('a'), fleet.get('b')])
      await sleep(10)
      await fault(fleet)
      expect(await duration(others)).to.be.at.most(within)
      expect(await others).to.deep.equal([1, 1])
      expect(fleet.queries.length).to.be.at.most(2)
      await first
    }
  }
}

/** The first query hangs. `write` begins the get that must not wait for it, before or after it has written. */
function outlivesStuckQuery (write: (fleet: Fleet) => Promise<{ get: Promise<number> }>): Guarantee {
  return {
    async check (fleet) {
      const stuck = Promise.withResolvers<void>()
      // only a typical load time shows that a query is stuck
      await fleet.get('c', fleet.cluster.keys(2, 'x', 'y')[1])
      fleet.queries = []
      fleet.onQuery = () => fleet.version === 1 && stuck.promise
      const first = fleet.get('c')
      await sleep(10)
      fleet.version++
      const { get } = await write(fleet)
      expect(await duration(get)).to.be.at.most(OVERDUE + LOAD)
      expect(await get).to.equal(2)
      expect(fleet.queries.length).to.be.at.most(2)
      stuck.resolve()
      await first
      expect(await fleet.get('c')).to.equal(2)
    }
  }
}

function waitsDuring (write: (fleet: Fleet) => Promise<void>): Guarantee {
  return outlivesStuckQuery(async fleet => {
    const get = fleet.get('a')
    await sleep(10)
    await write(fleet)
    return { get }
  })
}

/** For 1.5 s, all callers keep asking for a key whose queries fail at once. @param maxQueries - of four members */
function backsOff (options: WayOptions, maxQueries: number): Guarantee {
  return {
    options,
    async check (fleet) {
      Object.assign(fleet, { queryTime: 1, failure: new Error('the source is down') })
      await underRemovals(fleet, async () => {
        await visit(member => rejection(fleet.get(member)), { rounds: 30, interval: 50 })
      })
      expect(fleet.queries.length).to.be.at.most(maxQueries)
    }
  }
}

function pauseFor (ms: number, fleet: Fleet, member: string): void {
  void sleep(ms).then(fleet.pause(member))
}

const GUARANTEES: Record<string, Guarantee> = {
  'a key is loaded once for all callers, and then cached': {
    async check (fleet) {
      const { results, longest } = await visit(member => fleet.get(member), { rounds: 5 })
      expect([results, fleet.queries.length, longest]).to.deep.equal([[1], 1, LOAD])
    }
  },
  'no read is stale or waits for more than two loads while its tag is removed':
    freshUnder(({ cluster }) => cluster.member('b').removeByTag(TAG)),
  'no read is stale or waits for more than two loads while its key is removed':
    freshUnder(({ group, key }) => group.remove(key)),
  'a stale value is recent while its key expires faster than it loads':
    recentUnder(({ group, key }) => group.expire(key)),
  'a stale value is recent while its tag expires faster than it loads':
    recentUnder(({ group }) => group.expireByTag(TAG)),
  'all callers hear of a failing source within two loads': failsSoon(new Error('the source is down')),
  'all callers hear of a 404 within two loads': failsSoon(Object.assign(new Error('no such row'), { status: 404 })),
  'all callers get the stale value after one failed load': {
    options: { ttl: '1m', staleIfError: '1h' },
    async check (fleet) {
      await fleet.get('a')
      fleet.cluster.age(120_000)
      fleet.failure = new Error('the source is down')
      const { results, longest } = await visit(member => fleet.get(member))
      expect([results, fleet.queries.length, longest]).to.deep.equal([[1], 2, LOAD])
    }
  },
  'a get after a removal does not fail with the 404 of an earlier load': {
    async check (fleet) {
      fleet.onQuery = async () => {
        if (fleet.version > 1) return
        await sleep(LOAD)
        throw Object.assign(new Error('no such row'), { status: 404 })
      }
      const early = rejection(fleet.get('a'))
      await sleep(10)
      fleet.version++
      await fleet.group.removeByTag(TAG)
      expect(await Promise.all(CALLERS.map(member => fleet.get(member)))).to.deep.equal([2, 2, 2])
      await early
    }
  },
  'a failing source is retried with a back-off while tags are removed': backsOff({}, 4 * 8),
  'a failing source is spared for errorTtl while tags are removed': backsOff({ errorTtl: '1m' }, 4 * 2),
  'the removal of a tag ends errorTtl for a row that was missing': {
    options: { errorTtl: '1m' },
    async check (fleet) {
      for (const [i, fields] of [{ status: 404 }, { code: 'RUNTIME.NO_ROWS' }].entries()) {
        fleet.failure = Object.assign(new Error('no such row'), fields)
        await rejection(fleet.get('a', `row ${i}`))
        fleet.failure = undefined
        await fleet.group.removeByTag(TAG)
        expect(await fleet.get('a', `row ${i}`)).to.equal(1)
      }
    }
  },
  'polling for a row that Prisma 8 does not find starts no back-off': {
    async check (fleet) {
      Object.assign(fleet, { queryTime: 1, failure: Object.assign(new Error('no rows'), { code: 'RUNTIME.NO_ROWS' }) })
      for (let poll = 0; poll < 8; poll++) await rejection(fleet.get('a'))
      expect(fleet.queries.length).to.equal(8)
    }
  },
  'a load whose callers have timed out goes on, keeps its slot, and is stored': {
    // a closure's late result is discarded
    appliesTo: ({ name }) => name !== 'getOrSet',
    options: { maxConcurrentLoads: 1 },
    async check (fleet) {
      const [first, second] = fleet.cluster.keys(2, 'x')
      fleet.queryTime = 3 * LOAD
      for (const key of [first, second, first]) {
        expect((await rejection(fleet.get('a', key, { timeout: LOAD / 2 }))).name).to.equal('TimeoutError')
      }
      expect(fleet.queries.length).to.equal(1)
      await sleep(2 * LOAD)
      expect([await duration(fleet.get('b', first)), fleet.aborted]).to.deep.equal([0, 0])
    }
  },
  'a load is cancelled when its last caller aborts, and AbortSignal.timeout() counts as a timeout': {
    appliesTo: ({ name }) => /owner|^load in/.test(name),
    async check (fleet) {
      await rejection(fleet.get('a', fleet.key, abortedAfter(10)))
      await rejection(fleet.get('a', fleet.key, { signal: AbortSignal.timeout(10) }))
      expect([await fleet.get('b'), fleet.queries.length, fleet.aborted]).to.deep.equal([1, 2, 1])
    }
  },
  'gets that have timed out leave no requests open while tags are removed': {
    async check (fleet) {
      fleet.queryTime = 10 * LOAD
      const first = fleet.get('c')
      await underRemovals(fleet, async () => {
        const last = sleep(5 * LOAD).then(leftovers)
        await visit(() => rejection(fleet.get('a', fleet.key, { timeout: 50 })), { rounds: 20 })
        expect((await last)['served requests']).to.be.at.most(4)
      })
      await first
    }
  },
  'the first slow load is not repeated': {
    async check (fleet) {
      fleet.queryTime = 2 * OVERDUE
      await visit(member => fleet.get(member))
      expect(fleet.queries).to.have.length(1)
    }
  },
  'a get after the removal of its tag does not wait for a stuck query': outlivesStuckQuery(async fleet => {
    await fleet.group.removeByTag(TAG)
    return { get: fleet.get('c') }
  }),
  'a get that waits for a stuck query ends after its key is removed':
    waitsDuring(({ group, key }) => group.remove(key)),
  'a get that waits for a stuck query ends after its key is set': waitsDuring(({ group, key }) => group.set(key, 2)),
  'a get does not wait for a stuck query whose callers have all aborted': {
    async check (fleet) {
      for (const [i, member] of (fleet.way.hasStores === true ? ['c'] : ['c', 'x']).entries()) {
        const [known, key] = fleet.cluster.keys(4, 'x', 'y').slice(2 * i)
        const stuck = Promise.withResolvers<void>()
        await fleet.get('c', known)
        fleet.queries = []
        fleet.onQuery = () => fleet.queries.length === 1 && stuck.promise
        await rejection(fleet.get(member, key, abortedAfter(10)))
        expect(await duration(fleet.get('a', key))).to.be.at.most(OVERDUE + LOAD)
        expect(fleet.queries).to.have.length(2)
        fleet.onQuery = undefined
        stuck.resolve()
      }
    }
  },
  'a slow load is not repeated while its first caller waits, even if others abort': {
    appliesTo: (_way, hasRemovals) => !hasRemovals,
    async check (fleet) {
      await fleet.get('c', fleet.cluster.keys(2, 'x', 'y')[1])
      fleet.queries = []
      fleet.queryTime = 2 * OVERDUE
      const first = fleet.get('c')
      await sleep(10).then(() => rejection(fleet.get('a', fleet.key, abortedAfter(10))))
      await Promise.all([first, fleet.get('b')])
      expect(fleet.queries).to.have.length(1)
    }
  },
  'callers that abort their queries fail nobody else': {
    options: { errorTtl: '1m' },
    async check (fleet) {
      const visitors = Array.from({ length: 8 }, () => new AbortController())
      const outcomes = Promise.allSettled(visitors.map(({ signal }) => fleet.get('a', fleet.key, { signal })))
      for (const visitor of visitors.slice(0, 5)) await sleep(0.15 * LOAD).then(() => { visitor.abort() })
      expect((await outcomes).slice(5)).to.deep.equal(Array(3).fill({ status: 'fulfilled', value: 1 }))
    }
  },
  'a load sees no context of cls-hooked, unless it is a closure and has that of its own caller': {
    options: { maxConcurrentLoads: 1 },
    async check (fleet) {
      const cls = new ActiveContext()
      const keys = [...fleet.cluster.keys(2, 'a'), ...fleet.cluster.keys(2, 'x')]
      const seen = new Map<string, unknown>()
      fleet.onQuery = (_member, key) => seen.set(key, cls.active)
      await Promise.all(keys.map(key => cls.run(key, () => fleet.get('a', key)))).finally(() => { cls.close() })
      expect(keys.map(key => seen.get(key))).to.eql(keys.map(key => fleet.way.name === 'getOrSet' ? key : undefined))
    }
  },
  'the wait for a slot does not count towards loadTimeout': {
    options: { maxConcurrentLoads: 1, loadTimeout: 1.5 * LOAD },
    async check (fleet) {
      const keys = fleet.cluster.keys(4, 'x')
      // each key comes in another round, or `loadMany` would need only one slot
      await Promise.all(keys.map((key, i) => sleep(i).then(() => fleet.get('a', key))))
      await Promise.all(keys.map(key => fleet.get('b', key)))
      expect(fleet.queries.length).to.equal(4)
    }
  },
  'a load may get other keys of its group although all slots are taken': {
    options: { maxConcurrentLoads: 1 },
    async check (fleet) {
      fleet.queryTime = 1
      fleet.onQuery = (member, key) => key.length > 1 && fleet.get(member, key.slice(1))
      const gets = Promise.all(CALLERS.flatMap(member => ['12', '34'].map(end => fleet.get(member, member + end))))
      expect(await duration(gets)).to.be.below(LOAD)
      expect(await gets).to.deep.equal(Array(6).fill(1))
    }
  },
  'a paused owner costs one more load': survives(fleet => { pauseFor(900, fleet, 'x') }, 2 * HEDGE + LOAD),
  'a paused owner is hedged in a busy process, although another group has a short hedge': {
    members: { membership: { preset: 'wan' } },
    async check (fleet) {
      const { cluster } = fleet
      const { a: hasty } = await cluster.group({ hedge: 10 })
      const wake = fleet.pause('x')
      const busy = setInterval(() => { cluster.stall(20) }, 25)
      const hastyGet = (hasty as Group<string>).get(fleet.key)
      expect(await duration(fleet.get('a')).finally(() => { clearInterval(busy) })).to.be.below(1_000)
      await hastyGet.finally(wake)
    }
  },
  'a killed owner costs one more load': survives(({ cluster }) => cluster.kill('x'), 1_000),
  'a paused maker costs one more load':
    { ...survives(fleet => { pauseFor(900, fleet, 'c') }, 2 * HEDGE + LOAD), appliesTo: isAtCaller },
  'a killed maker costs one more load':
    { ...survives(({ cluster }) => cluster.kill('c'), 1_000), appliesTo: isAtCaller },
  'a lost connection costs one more load': survives(({ cluster }) => {
    for (const connection of cluster.member('c').libp2p.getConnections(cluster.member('x').peerId)) {
      connection.abort(new Error('cut'))
    }
  }, 1_000),
  'a load that stalls its process runs twice at most': {
    options: { hedge: HEDGE },
    members: {},
    async check (fleet) {
      fleet.onQuery = member => sleep(1_500).then(fleet.pause(member))
      // a paused member's timers go on here, so each caller asks only once
      expect(await Promise.all(CALLERS.map(member => fleet.get(member)))).to.deep.equal([1, 1, 1])
      expect(new Set(fleet.queries).size).to.be.at.most(2)
    }
  },
  'the source is not flooded while the owner is paused for longer than its lease': {
    options: { hedge: HEDGE, ttl: '1s' },
    members: { membership: { preset: 'wan' } },
    async check (fleet) {
      fleet.queryTime = 2
      const wake = fleet.pause('x')
      const { results } = await visit(member => fleet.get(member), { rounds: 80, interval: 100 }).finally(wake)
      expect(results).to.deep.equal([1])
      expect(fleet.queries.length).to.be.at.most(20)
    }
  },
  'a deploy keeps the fresh values, and the stale ones that may be served': {
    options: { ttl: '1m', staleIfError: '1h' },
    members: {},
    async check (fleet) {
      const keys = fleet.cluster.keys(8, 'x')
      const getAll = (member: string, some = keys): Promise<number[]> =>
        Promise.all(some.map(key => fleet.get(member, key)))
      await getAll('a', keys.slice(4))
      fleet.cluster.age(120_000)
      await getAll('a', keys.slice(0, 4))
      fleet.failure = new Error('the source is down')
      await fleet.add('z')
      await sleep(1_000)
      await fleet.cluster.stop('x')
      expect([await getAll('b', keys.slice(0, 4)), fleet.queries.length]).to.deep.equal([[1, 1, 1, 1], 8])
      expect(await getAll('b')).to.deep.equal(Array(8).fill(1))
      fleet.cluster.age(3_600_000)
      expect((await rejection(fleet.get('b', keys.at(-1)))).name).to.equal('LoadError')
    }
  }
}

/** Runs `work` while a member removes a new tag every 25 ms. */
async function underRemovals ({ cluster }: Fleet, work: () => Promise<void>): Promise<void> {
  const removals: Array<Promise<void>> = []
  const timer = setInterval(() => removals.push(cluster.member('a').removeByTag(`other ${removals.length}`)), 25)
  await work().finally(() => { clearInterval(timer) })
  await Promise.all(removals)
}

/** Declares the cases that are quick, or all others. */
export function testEveryWay (cases: 'quick' | 'long'): void {
  useVirtualTime()

  for (const way of WAYS) {
    for (const hasRemovals of [false, true]) {
      describe(`${way.name}${hasRemovals ? ', while other tags are removed' : ''}:`, () => {
        for (const [title, guarantee] of Object.entries(GUARANTEES)) {
          const { options = {}, members, appliesTo } = guarantee
          if (appliesTo?.(way, hasRemovals) === false) continue
          const isQuick = members === undefined && way.hasStores !== true && hasRemovals === (way.name === 'memoize')
          if (isQuick !== (cases === 'quick')) continue
          it(title, async () => {
            const fleet = await Fleet.start(way, options, members)
            await (hasRemovals ? underRemovals(fleet, () => guarantee.check(fleet)) : guarantee.check(fleet))
          })
        }
      })
    }
  }
}
