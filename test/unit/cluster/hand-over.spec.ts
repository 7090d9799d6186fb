import { expect } from 'chai'
import { Replicator } from '../../../src/transfer/replicator.js'
import { handOver as leave } from '../../../src/transfer/leave.js'
import { HAND_OVER_DELAY, TAKE_OVER_WINDOW } from '../../../src/util/constants.js'
import { GroupNotFoundError } from '../../../src/api/errors.js'
import { Lease } from '../../../src/store/lease.js'
import { FakeClock, settled } from '../../support/fake-clock.js'
import { fakeLog } from '../../support/fake-log.js'
import type { HandOverLimits, ReplicatorInit } from '../../../src/transfer/replicator.js'
import type { Departing } from '../../../src/transfer/leave.js'
import type { HandOverProgress } from '../../../src/index.js'
import type { Copied, Copies } from '../../../src/rpc/messages/transfer.js'
import type { CacheGroup } from '../../../src/read/cache-group.js'

/** For each key, whether the member has taken it; undefined = the member lacks the group. */
type Taken = readonly boolean[] | undefined

interface Fixture {
  clock: FakeClock
  handOver: Replicator
  /** What waits in each group, the most valuable first. */
  moved: Record<string, Map<string, number>>
  /** Offers made, as 'b g: k1 k2'. */
  made: string[]
  progress: HandOverProgress[]
  /** What members say to an offer. */
  take: (id: string, offer: { keys: string[] }) => Taken | Promise<Taken>
  leases: Map<string, Lease>
  isFull: boolean
  /** Whether values wait for a member that has just come. */
  isWaitedFor: boolean
  touch: (id: string) => Promise<Lease | 'lost'>
}

/** Keys go to the member that their first letter names; those of "me" stay. */
function start (groups: Record<string, Record<string, number>>): Fixture {
  const clock = new FakeClock()
  const moved = Object.fromEntries(Object.entries(groups).map(([name, keys]) => [name, new Map(Object.entries(keys))]))
  const server = (keys: Map<string, number>): CacheGroup<unknown> => ({
    format: '',
    memory: {
      inTouch: () => {},
      countMoved: (counts: Map<string, number>) => { for (const [owner = ''] of keys.keys()) counts.set(owner, (counts.get(owner) ?? 0) + 1) },
      share: 100,
      get isFull () { return fixture.isFull },
      get items () { return keys.size },
      get hasMoved () { return fixture.isWaitedFor },
      keys: () => [...keys].map(([key, bytes]) => ({ key, bytes }))[Symbol.iterator](),
      isMoved: () => true,
      isAtRisk: () => false,
      handedOver: (key: string) => {
        const bytes = keys.get(key) ?? 0
        keys.delete(key)
        return bytes
      },
      toSend: (key: string) => keys.has(key) ? { key, bytes: new Uint8Array(1), ttl: 1, age: 0, tags: [] } : undefined
    }
  }) as unknown as CacheGroup<unknown>
  const leases = new Map(['a', 'b', 'c'].map(id => [id, new Lease(id, Infinity)]))
  const give = async (id: string, { bond, group, values }: Copies): Promise<Copied> => {
    if (bond === 0) return { bond: 1, isKept: false, hasOthers: true, refused: [] }
    const keys = values.map(({ key }) => key)
    fixture.made.push(`${id} ${group}: ${keys.join(' ')}`)
    const taken = await fixture.take(id, { keys })
    if (taken === undefined) throw new GroupNotFoundError(group)
    return { bond: bond + 1, isKept: true, hasOthers: true, refused: taken.flatMap((isTaken, i) => isTaken ? [] : i) }
  }
  const fixture: Fixture = {
    clock,
    moved,
    made: [],
    progress: [],
    take: (_id, { keys }) => keys.map(() => true),
    leases,
    isFull: false,
    isWaitedFor: true,
    touch: async id => leases.get(id) ?? 'lost',
    handOver: new Replicator({
      self: 'me',
      view: {
        ids: ['me', 'a', 'b', 'c'],
        ownerCount: 2,
        get: () => undefined,
        rings: () => undefined,
        ringOf: () => ({ placement: (key: string) => key.startsWith('nobody') ? [] : key.startsWith('me') ? ['me'] : [key[0]] })
      },
      groups: new Map(Object.entries(moved).map(([name, keys]) => [name, server(keys)])),
      network: { peer: (id: string) => ({ call: (_message: unknown, copies: Copies) => give(id, copies), touch: () => fixture.touch(id) }) },
      coherence: { fence: { isOpen: () => true }, takeOverCheck: { outlived: () => [] } },
      onProgress: (each: HandOverProgress) => { fixture.progress.push(each) },
      clock,
      log: fakeLog()
    } as unknown as ReplicatorInit)
  }
  fixture.handOver.start()
  return fixture
}

const LIMITS = { timeout: 5_000, maxBytes: Infinity }

describe('handing over at a stop', () => {
  it('counts anew each time that the node stops', async () => {
    const { handOver, moved, progress } = start({ g: { a1: 10 } })
    await handOver.finish(LIMITS)
    handOver.stop()
    handOver.start()
    moved['g']?.set('a2', 20)
    await handOver.finish(LIMITS)
    expect(progress.at(-1)).to.deep.equal({ reason: 'stop', offered: 1, taken: 1, bytes: 20, isDone: true })
  })

  it('leaves time for the others where the member that is to have the place of this one hangs', async () => {
    const clock = new FakeClock()
    const left: number[] = []
    const replicator = { hasSomething: true, bequeath: async (_heir: string, { timeout }: HandOverLimits) => { clock.jump(timeout) }, finish: async ({ timeout }: HandOverLimits) => { left.push(timeout) } }
    const succession = { findHeir: async () => 'a', handOn: async () => {} }
    await leave({ membership: { announceWithdrawal: async () => {}, withdraw: () => {} }, core: { succession, replicator }, clock } as unknown as Departing, LIMITS)
    expect(left).to.deep.equal([LIMITS.timeout / 4])
  })

  it('offers of a full group as much as the others may have room for, the most valuable first, and all where one has just come', async () => {
    for (const isWaitedFor of [false, true]) {
      const fixture = start({ g: { a1: 30, a2: 30, a3: 30, a4: 10 } })
      Object.assign(fixture, { isFull: true, isWaitedFor })
      await fixture.handOver.finish(LIMITS)
      // three others
      expect(fixture.made, isWaitedFor ? 'one has just come' : 'all are full').to.deep.equal([isWaitedFor ? 'a g: a1 a2 a3 a4' : 'a g: a1 a2 a4'])
    }
  })

  it('offers neither what stays nor what nobody owns', async () => {
    const { handOver, made } = start({ g: { me1: 10, nobody: 10 } })
    await handOver.finish(LIMITS)
    expect(made).to.deep.equal([])
  })

  it('offers three times what was not taken, for the news may be on its way, and again after each time that something was', async () => {
    const fixture = start({ g: { a1: 1, a2: 1 } })
    let rounds = 0
    fixture.take = (_id, { keys }) => keys.map(key => key === 'a1' && ++rounds === 2)
    const finished = fixture.handOver.finish(LIMITS)
    for (let i = 0; i < 20; i++) await fixture.clock.advance(100)
    await finished
    expect(fixture.made).to.deep.equal(['a g: a1 a2', 'a g: a1 a2', 'a g: a2', 'a g: a2'])
    expect(fixture.progress.at(-1)).to.include({ offered: 2, taken: 1, isDone: true })
  })

  it('goes on counting as offered what was removed before it was taken', async () => {
    const fixture = start({ g: { a1: 1, a2: 1, a3: 1 } })
    let rounds = 0
    fixture.take = (_id, { keys }) => {
      if (++rounds === 1) fixture.moved['g']?.delete('a3')
      return keys.map(() => rounds === 2)
    }
    const finished = fixture.handOver.finish(LIMITS)
    for (let i = 0; i < 20; i++) await fixture.clock.advance(100)
    await finished
    expect(fixture.progress.map(({ offered }) => offered)).to.deep.equal([3, 3, 3])
    expect(fixture.progress.at(-1)).to.include({ taken: 2, isDone: true })
  })

  it('goes on when the ring changes meanwhile', async () => {
    const fixture = start({ g: { a1: 1 } })
    const taking = Promise.withResolvers<boolean[]>()
    fixture.take = () => taking.promise
    const finished = fixture.handOver.finish(LIMITS)
    await settled()
    fixture.handOver.ringChanged()
    await fixture.clock.advance(HAND_OVER_DELAY)
    taking.resolve([true])
    await finished
    expect(fixture.progress.at(-1)).to.include({ reason: 'stop', offered: 1, taken: 1, isDone: true })
  })
})

describe('handing over after a change of the ring', () => {
  it('waits until the ring is quiet, and keeps in touch with those it has something for', async () => {
    const { handOver, clock, made, leases } = start({ g: { a1: 1 } })
    handOver.ringChanged()
    await clock.advance(HAND_OVER_DELAY - 1)
    handOver.ringChanged()
    await clock.advance(HAND_OVER_DELAY - 1)
    expect(made).to.deep.equal([])
    await clock.advance(1)
    expect(made).to.deep.equal(['a g: a1'])
    expect([leases.get('a')?.neededUntil, leases.get('b')?.neededUntil]).to.deep.equal([clock.now() + TAKE_OVER_WINDOW, 0])
  })

  it('is given up when the node is closed', async () => {
    const fixture = start({ g: { a1: 1 } })
    fixture.take = () => new Promise(() => {})
    fixture.handOver.ringChanged()
    await fixture.clock.advance(HAND_OVER_DELAY)
    fixture.handOver.stop()
    await settled()
    expect(fixture.clock.timers).to.equal(0)
    fixture.handOver.ringChanged()
    fixture.handOver.stop()
    expect(fixture.clock.timers).to.equal(0)
  })

  it('is pending until all was taken, or offered three times', async () => {
    const willing = start({ g: { a1: 1 } })
    expect(willing.handOver.isPending).to.equal(false)
    const taking = Promise.withResolvers<boolean[]>()
    willing.take = () => taking.promise
    willing.handOver.ringChanged()
    expect(willing.handOver.isPending).to.equal(true)
    await willing.clock.advance(HAND_OVER_DELAY)
    expect(willing.handOver.isPending).to.equal(true)
    taking.resolve([true])
    await settled()
    expect(willing.handOver.isPending).to.equal(false)

    const unwilling = start({ g: { a1: 1 } })
    unwilling.take = () => [false]
    unwilling.handOver.ringChanged()
    await unwilling.clock.advance(HAND_OVER_DELAY)
    expect([unwilling.handOver.isPending, unwilling.made.length]).to.deep.equal([true, 1])
    for (let i = 0; i < 6; i++) await unwilling.clock.advance(100)
    expect([unwilling.handOver.isPending, unwilling.made.length]).to.deep.equal([false, 3])
    unwilling.handOver.ringChanged()
    expect(unwilling.handOver.isPending).to.equal(true)
    unwilling.handOver.stop()
    expect(unwilling.handOver.isPending).to.equal(false)
  })

  it('says nothing when there is nothing to hand over', async () => {
    const { handOver, clock, progress } = start({ g: {} })
    handOver.ringChanged()
    await clock.advance(HAND_OVER_DELAY)
    expect([progress, handOver.hasSomething, clock.timers]).to.deep.equal([[], false, 0])
  })
})
