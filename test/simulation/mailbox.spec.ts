// What waits for a member whose event loop is blocked, and what does not. The interleavings that could make a read
// outdated are in support/sim/scenarios/mailbox.ts.

import { expect } from 'chai'
import { GroupHandle } from '../../src/cache/service/groups/handle.ts'
import { FunctionHandle } from '../../src/functions/group.ts'
import { TOUCH } from '../../src/cache/rpc/messages/touch.ts'
import { TAG } from '../support/sim/database.ts'
import { MOMENT, SETTLED, expectOutcome, type Process, type Scenario, type World } from '../support/sim/scenario.ts'
import type { Group, GroupOptions } from '../../src/index.ts'
import type { Versioned } from '../support/sim/origin.ts'

const HOUR = 3_600_000
/** A group that only `set` fills. */
const SESSIONS = { makers: 'callers' } as const
const WITH_REPLICAS = { ...SESSIONS, options: { copies: 2, ttl: HOUR } } as const

function scripted (title: string, settings: Partial<Scenario>, script: Scenario['script']): void {
  const scenario: Scenario = { guardsAgainst: 'stale read', hasMailboxes: true, ...settings, script }
  it(title, () => expectOutcome(scenario, 1, 'no violation'))
}

async function duration (world: World, call: () => Promise<unknown>): Promise<number> {
  const { scheduler } = world.network
  const begin = scheduler.now
  await call()
  return scheduler.now - begin
}

async function expectPrompt (world: World, call: () => Promise<unknown>, limit = MOMENT): Promise<void> {
  expect(await duration(world, call), String(call)).to.be.below(limit)
}

async function expectValues (world: World, member: Process, keys = world.keys): Promise<void> {
  expect(await member.group.getMany(keys)).to.deep.equal(keys.map(key => world.database.read(key)))
}

describe('beside a blocked member', () => {
  for (const blockedFor of [0, 8_000]) {
    scripted(`every kind of write resolves at once, ${blockedFor} ms into the block`, {}, async world => {
      const [a, b, blocked] = await world.cluster(4)
      await blocked.get(world.keys)
      const wake = blocked.block()
      await world.wait(blockedFor)
      for (const writer of [a, b]) {
        await expectPrompt(world, () => writer.remove(world.keys))
        await expectPrompt(world, () => writer.removeByTag())
        await expectPrompt(world, () => writer.expire(world.keys))
        await expectPrompt(world, () => writer.clear())
        await expectPrompt(world, () => writer.set(world.keys))
      }
      wake()
      await blocked.expectCached(world.keys)
      await world.wait(SETTLED)
      await a.expectCached(world.keys)
    })
  }

  scripted('a write does not wait for a leader that blocks with it', {}, async world => {
    const [leader, writer, slow] = await world.cluster(3)
    await writer.get(world.keys)
    const deliver = world.hold(slow, leader)
    void leader.removeByTag()
    await world.wait(5)
    const writing = duration(world, () => writer.removeByTag())
    await world.wait(2)
    leader.block()
    deliver()
    expect(await writing).to.be.below(1.5 * MOMENT)
    await expectPrompt(world, () => writer.removeByTag(), MOMENT / 4)
    await writer.expectCurrent(writer.ownKeys)
  })

  scripted('the lifetime of a value begins with its set, and not with the end of the block', SESSIONS, async world => {
    const [setter, owner] = await world.cluster(2)
    const [key = ''] = owner.ownKeys
    const wake = owner.block()
    await setter.group.set(key, world.database.read(key), { ttl: 1_000 })
    await world.wait(1_100)
    wake()
    expect(await owner.group.get(key)).to.equal(undefined)
  })

  for (const end of ['wakes', 'is killed'] as const) {
    scripted(`sets with two copies resolve at once, and survive if it ${end}`, WITH_REPLICAS, async world => {
      const [a, b, blocked] = await world.cluster(4)
      await a.set(world.keys.slice(0, 20))
      const wake = blocked.block()
      await expectPrompt(world, () => a.set(world.keys))
      await world.wait(6_000)
      await expectPrompt(world, () => b.set(world.keys))
      if (end === 'wakes') {
        wake()
        await world.wait(SETTLED)
        // the blocked member has got its replicas by now
        b.crash()
      } else blocked.crash()
      await world.wait(SETTLED)
      await expectValues(world, a)
    })

    // after a long block, the read fence is closed while the letters are applied
    for (const delay of [0, 4_000]) {
      const title = `a touch with two copies resolves at once, and lasts if it ${end} ${delay} ms later`
      scripted(title, WITH_REPLICAS, async world => {
        const [a, blocked] = await world.cluster(3)
        await Promise.all(world.keys.map(key => a.group.set(key, world.database.read(key), { ttl: 30_000 })))
        const wake = blocked.block()
        await expectPrompt(world, async () => {
          expect(await Promise.all(world.keys.map(key => a.group.touch(key)))).to.not.include(false)
        })
        await world.wait(delay)
        if (end === 'wakes') wake()
        else blocked.crash()
        await world.wait(40_000)
        await expectValues(world, a)
      })
    }
  }

  scripted('a touch does not change the lifetime of a later set', WITH_REPLICAS, async world => {
    const [a, owner] = await world.cluster(3)
    const [present = '', absent = ''] = owner.ownKeys
    await a.set([present])
    void world.wait(10 * MOMENT).then(owner.block())
    await Promise.all([present, absent].flatMap(key => [
      a.group.touch(key, { ttl: 2 * HOUR }),
      world.wait(MOMENT).then(() => a.group.set(key, world.database.read(key), { ttl: 2_000 }))
    ]))
    await world.wait(4_000)
    expect(await a.group.getMany([present, absent])).to.deep.equal([undefined, undefined])
  })

  for (const late of ['request', 'letter']) {
    scripted(`a touch is applied once, if its ${late} comes after thousands of others`, WITH_REPLICAS, async world => {
      const [a, owner] = await world.cluster(2)
      const [key = '', other = ''] = owner.ownKeys
      await a.set([key, other])
      const wake = owner.block()
      const deliver = late === 'letter' ? a.holdLetters(TOUCH) : wake
      if (late === 'letter') void world.wait(MOMENT).then(wake)
      await a.group.touch(key, { ttl: 2 * HOUR })
      await a.group.set(key, world.database.read(key), { ttl: 2_000 })
      await Promise.all(Array.from({ length: 4_200 }, () => a.group.touch(other, { ttl: 2 * HOUR })))
      deliver()
      await world.wait(4_000)
      expect(await a.group.get(key)).to.equal(undefined)
    })
  }

  scripted('the sets of a client-only member go through another owner', SESSIONS, async world => {
    const [a, blocked] = await world.cluster(2)
    const client = world.process(undefined, { isClient: true })
    client.start(a, blocked)
    await world.wait(SETTLED)
    const wake = blocked.block()
    await expectPrompt(world, () => client.set(world.keys), 3 * MOMENT)
    await expectPrompt(world, () => client.set(world.keys))
    wake()
    await expectValues(world, client)
  })

  for (const isUnnamed of [false, true]) {
    scripted(`writes go on in a deploy of ${isUnnamed ? 'unnamed' : 'named'} members`, { isUnnamed }, async world => {
      const [writer, blocked, old, other] = await world.cluster(4)
      await world.wait(60_000)
      const keys = blocked.ownKeys
      await blocked.get(world.keys)
      const wake = blocked.block()
      const newcomer = world.process()
      newcomer.start(writer)
      void old.leave()
      for (let round = 0; round < 15; round++) {
        const member = [writer, other, newcomer][round % 3] as Process
        await expectPrompt(world, () => member.removeByTag(), 1.5 * MOMENT)
        const unmoved = keys.filter(key => member.keysOf(blocked).includes(key))
        await expectPrompt(world, () => member.set(unmoved), 2 * MOMENT)
        await world.wait(2 * MOMENT)
      }
      expect(old.isRunning).to.equal(false)
      wake()
      await Promise.all([blocked, newcomer].map(member => member.expectCurrent(world.keys)))
    })
  }

  scripted('a get without a loader waits for the value, and the member keeps its keys', SESSIONS, async world => {
    const [a, blocked] = await world.cluster(3)
    await blocked.set(world.keys)
    void world.wait(9_000).then(blocked.block())
    await expectValues(world, a)
  })

  scripted('a get with a cheap loader is hedged at once when the block is known', {}, async world => {
    const [a, blocked] = await world.cluster(3)
    const [key = ''] = blocked.ownKeys
    await a.get(a.ownKeys)
    blocked.block()
    await a.remove([key])
    await expectPrompt(world, () => a.get([key]), 1.5 * MOMENT)
  })
})

describe('after a firewall has forgotten the lines of a member', () => {
  for (const [loss, repair] of [['reset', 1_000], ['dropped', 6_000]] as const) {
    scripted(`writes wait for only one of its blocks, if the packets are ${loss}`, {}, async world => {
      const [writer, blocked] = await world.cluster(3)
      await blocked.get(world.keys)
      // often enough that a growing delay between the attempts would show
      for (let round = 0; round < 6; round++) {
        blocked.loseLines(loss)
        void world.wait(1_500).then(blocked.block())
        expect(await duration(world, () => writer.removeByTag())).to.be.above(1_000)
        await world.wait(repair)
        const wake = blocked.block()
        await expectPrompt(world, () => writer.removeByTag())
        wake()
        await world.wait(1_000)
      }
    })
  }
})

describe('beside a member that hangs', () => {
  const WAITS: Record<string, (group: Group<Versioned>, key: string) => Promise<unknown>> = {
    'a touch': (group, key) => group.touch(key, { ttl: HOUR }),
    'a claim': (group, key) => group.claim(key),
    'a listing': group => Array.fromAsync(group.keys()).catch((err: unknown) => err)
  }
  for (const [name, call] of Object.entries(WAITS)) {
    scripted(`${name} waits no longer than without a mailbox`, SESSIONS, async world => {
      const [a, hung] = await world.cluster(3)
      hung.block()
      await expectPrompt(world, () => call(a.group, a.keysOf(hung)[0] as string), 6_000)
    })
  }

  scripted('a get without a loader misses after `rpc.timeout`, and the member is dead', SESSIONS, async world => {
    const [a, hung] = await world.cluster(3)
    const [key = ''] = hung.ownKeys
    hung.block()
    expect(await duration(world, () => a.group.get(key))).to.be.within(9_000, 12_000)
    await world.wait(3_000)
    expect(a.sees(hung)).to.equal(false)
  })
})

describe('a healthy cluster', () => {
  scripted('sends no letters, even with 30 ms of latency', WITH_REPLICAS, async world => {
    world.network.weather = { ...world.network.weather, latency: 30 }
    const members = [...await world.cluster(4)]
    const letters = (): number[] => members.map(member => member.lettersReceived)
    const before = letters()
    for (const member of members) {
      await member.set(world.keys)
      await Promise.all(members.map(other => other.removeByTag()))
    }
    expect(letters()).to.deep.equal(before)
  })
})

describe('the first call after a block follows the writes that have resolved during it:', () => {
  type Call = (group: Group<Versioned>, key: string) => unknown
  const OWN: Versioned = { key: '', version: -1, source: 0 }
  /** What each method shows of the key's value, or does with it. */
  const CALLS: Record<keyof Group<Versioned>, Call> = {
    get: (group, key) => group.get(key),
    getMany: (group, key) => group.getMany([key]),
    getManySettled: (group, key) => group.getManySettled([key]),
    getEntry: async (group, key) => (await group.getEntry(key)).value,
    getOrSet: (group, key) => group.getOrSet(key, () => OWN, { context: 'none' }),
    claim: async (group, key) => {
      const found = await group.claim(key)
      return 'value' in found ? found : found.release()
    },
    has: (group, key) => group.has(key),
    peek: (group, key) => group.peek(key),
    keys: group => Array.fromAsync(group.keys()),
    locate: async (group, key) => (await group.locate(key)).cachedAt.length,
    stats: group => group.stats().items,
    set: (group, key) => group.set(key, OWN),
    setMany: (group, key) => group.setMany([[key, OWN]]),
    touch: (group, key) => group.touch(key, { ttl: HOUR }),
    remove: (group, key) => group.remove(key),
    removeMany: (group, key) => group.removeMany([key]),
    removeByTag: group => group.removeByTag(TAG),
    expire: (group, key) => group.expire(key),
    expireByTag: group => group.expireByTag(TAG),
    clear: group => group.clear(),
    name: group => group.name,
    owner: (group, key) => group.owner(key).self,
    successor: (group, key) => group.successor(key)?.self,
    close: () => undefined
  }

  it('each method is listed', () => {
    const internal = [
      'constructor', 'isInWrite', 'isAfterWrite', 'toJSON', 'group', 'read', 'readMany', 'getReported', 'store',
      'setAll', 'removeKeys', 'removalOf', 'namesOf', 'invalidate', 'broadcast'
    ]
    const names = [GroupHandle, FunctionHandle].flatMap(({ prototype }) => Object.getOwnPropertyNames(prototype))
    expect([...Object.keys(CALLS), ...internal]).to.have.members([...new Set(names)])
  })

  for (const write of ['set', 'remove'] as const) {
    const options: GroupOptions<Versioned> = { ttl: HOUR }
    scripted(`a ${write}`, { ...SESSIONS, options }, async world => {
      const [writer, owner] = await world.cluster(2)
      const [key = ''] = owner.ownKeys
      const outcomeOf = async (call: Call, isBlocked: boolean): Promise<unknown[]> => {
        await (write === 'set' ? owner.group.remove(key) : owner.group.set(key, world.database.read(key)))
        await world.wait(MOMENT)
        const wake = isBlocked ? owner.block() : undefined
        if (write === 'set') await writer.group.set(key, world.database.read(key), { tags: [TAG] })
        else await writer.group.remove(key)
        wake?.()
        return [await call(owner.group, key), await world.wait(MOMENT).then(() => owner.group.get(key))]
      }
      for (const [name, call] of Object.entries(CALLS)) {
        expect(await outcomeOf(call, true), name).to.deep.equal(await outcomeOf(call, false))
      }
    })
  }
})
