// In virtual time: callers do not wait for members that come and go.

import { expect } from 'chai'
import { HAND_OVER_DELAY } from '../../src/util/constants.js'
import { CONTACT_EXPECTED, GENTLE_FOR, CalmCluster, KEYS, SETTLED } from '../support/sim/calm-cluster.js'
import type { Group } from '../../src/index.js'
import type { SimNode } from '../support/sim/sim-node.js'

const keysUpTo = (count: number): string[] => Array.from({ length: count }, (_, i) => `k${i}`)

describe('beside a new owner that has not answered yet', () => {
  /** Two members have all values, and hear of a third one, which is busy with its start. */
  async function start (): Promise<{ cluster: CalmCluster, moved: string[], served: () => number[] }> {
    const cluster = new CalmCluster(1)
    const [a, b, newcomer] = cluster.nodes
    cluster.start(a, b)
    await cluster.run(SETTLED)
    for (const { group } of [a, b]) await cluster.done(group.getMany(KEYS))
    newcomer.start([])
    newcomer.freeze()
    for (const { membership } of [a, b]) membership.hear(newcomer.id, newcomer.membership.self)
    await cluster.run(1)
    const moved = KEYS.filter(key => a.core.view.owner(key) === newcomer.id)
    expect(moved.length).to.be.above(10)
    return { cluster, moved, served: () => [a, b].map(({ group }) => moved.filter(key => group.peek(key) !== undefined).length) }
  }

  it('former owners and holders of copies answer from memory, for a moment and no longer', async () => {
    const { cluster, moved, served } = await start()
    expect(served()).to.deep.equal([moved.length, moved.length])
    await cluster.run(CONTACT_EXPECTED)
    expect(served()).to.deep.equal([0, 0])
  })

  it('a further change of the ring does not begin that moment anew', async () => {
    const { cluster, served } = await start()
    const [a, b, , next] = cluster.nodes
    await cluster.run(CONTACT_EXPECTED)
    next.start([])
    next.freeze()
    for (const { membership } of [a, b]) membership.hear(next.id, next.membership.self)
    await cluster.run(1)
    expect(served()).to.deep.equal([0, 0])
  })

  it('a member that was alone does not answer with what it loaded then', async () => {
    const cluster = new CalmCluster(1)
    const [alone, other] = cluster.nodes
    for (const node of [alone, other]) node.start([])
    await cluster.done(alone.group.getMany(KEYS))
    other.freeze()
    alone.membership.hear(other.id, other.membership.self)
    await cluster.run(1)
    expect(new Set(KEYS.filter(key => alone.core.view.owner(key) === other.id).map(key => alone.group.peek(key)))).to.deep.equal(new Set([undefined]))
  })

  it('they answer with nothing whose removal has resolved', async () => {
    const { cluster, moved, served } = await start()
    await cluster.done(cluster.nodes[0].group.removeMany(moved))
    expect(served()).to.deep.equal([0, 0])
  })
})

describe('a member that stops', () => {
  /** @returns milliseconds until the other member has all values */
  async function stop (values: number, isAsked: boolean): Promise<number> {
    const cluster = new CalmCluster(1, { hot: false })
    const [going, other] = cluster.nodes
    cluster.start(going, other)
    await cluster.run(SETTLED)
    const keys = keysUpTo(2 * values).filter(key => going.core.view.owner(key) === going.id)
    await cluster.done(going.group.getMany(keys))
    const begin = cluster.now
    const leaving = going.leave()
    await cluster.run(SETTLED, () => other.group.stats().items > 0)
    if (isAsked) await cluster.done(other.core.network.peer(going.id).fetch(going.group.name, keys[0] as string, 'get'))
    await cluster.done(leaving)
    expect(other.group.stats().items).to.equal(keys.length)
    return cluster.now - begin
  }

  it('hands over at full speed while nobody asks it for values', async () => {
    expect(await stop(8_000, false)).to.be.below(GENTLE_FOR / 4)
  })

  it('leaves the others time for their callers while they ask, but not for long', async () => {
    expect(await stop(8_000, true)).to.be.within(GENTLE_FOR, 1.25 * GENTLE_FOR)
  })

  it('goes on at full speed the moment that this time is over', async () => {
    const cluster = new CalmCluster(1, { hot: false })
    const [going, other] = cluster.nodes
    cluster.start(going, other)
    await cluster.run(SETTLED)
    const keys = keysUpTo(8_000).filter(key => going.core.view.owner(key) === going.id)
    await cluster.done(other.group.getMany(keys))
    const begin = cluster.now
    const leaving = going.handOver()
    await cluster.run(HAND_OVER_DELAY / 2)
    await cluster.done(other.core.network.peer(going.id).fetch(going.group.name, keys[0] as string, 'get'))
    await cluster.done(leaving)
    expect(cluster.now - begin).to.be.within(GENTLE_FOR, GENTLE_FOR + 30)
  })

  it('[long] does not pause if it has many values', async () => {
    expect(await stop(22_000, true)).to.be.below(GENTLE_FOR / 2)
  })

  /** A member with a thousand values, which the other has asked for, begins to stop. @returns how many the other has when the ring has been quiet for a moment */
  async function sentAtOnce (timeout: number): Promise<number> {
    const cluster = new CalmCluster(1, { hot: false })
    const [going, other] = cluster.nodes
    cluster.start(going, other)
    await cluster.run(SETTLED)
    const keys = keysUpTo(2_000).filter(key => going.core.view.owner(key) === going.id)
    await cluster.done(other.group.getMany(keys))
    const leaving = going.handOver(timeout)
    await cluster.run(HAND_OVER_DELAY)
    const { items } = other.group.stats()
    await cluster.done(leaving)
    expect(other.group.stats().items).to.equal(keys.length)
    return items
  }

  it('lets those who have asked it sort their values before it sends any', async () => {
    expect(await sentAtOnce(5_000)).to.equal(0)
  })

  it('sends at once if it has little time', async () => {
    expect(await sentAtOnce(1_000)).to.be.above(900)
  })
})

describe('a member that is joined by another', () => {
  /** If both sides dial, the simulation may close a connection. The contact ends with it, and the hand-over hurries. */
  const startWithoutSeeds = (node: SimNode): void => { node.start([]) }

  /** @returns the share of the moved values that the newcomer has after `ms`, the largest share that was queued, and the share of the other values that it has second copies of */
  async function join ({ groups = 1, values = 8_000, length = 10, copies = 1 as 1 | 2, ms = 30_000, latency = 1 }): Promise<{ arrived: number, queued: number, copied: number }> {
    const cluster = new CalmCluster(1)
    const [first, newcomer] = cluster.nodes
    const groupsAt = (node: SimNode): Array<Group<string>> => keysUpTo(groups).map(name => node.addGroup(name, { copies, maxBytes: 1e9, load: () => 'x'.repeat(length) }))
    const [given, taken] = [groupsAt(first), groupsAt(newcomer)]
    startWithoutSeeds(first)
    await cluster.run(SETTLED)
    const keys = keysUpTo(values / groups)
    for (const group of given) await cluster.done(group.getMany(keys))
    cluster.slowDown(latency)
    cluster.start(newcomer)
    await cluster.run(ms)
    const moved = groups * keys.filter(key => first.core.view.owner(key) === newcomer.id).length
    const sum = (what: 'items' | 'secondItems'): number => taken.reduce((sum, group) => sum + group.stats()[what], 0)
    return { arrived: sum('items') / moved, queued: first.mostQueued / moved, copied: sum('secondItems') / (values - moved) }
  }

  it('does not look at all moved keys at once, and brings all values', async () => {
    const { arrived, queued } = await join({})
    expect(arrived).to.equal(1)
    expect(queued).to.be.below(0.5)
  })

  it('takes no longer with many groups', async () => {
    expect((await join({ groups: 200, values: 20_000, ms: 27_000 })).arrived).to.equal(1)
  })

  it('[long] does not let a long queue of second copies hold up the moved values', async () => {
    expect((await join({ copies: 2, values: 24_000, length: 8_000, ms: 5_000 })).arrived).to.be.above(0.16)
  })

  it('sends second copies while moved values still wait', async () => {
    const { arrived, copied } = await join({ copies: 2, length: 1_000, ms: 5_000 })
    expect(arrived).to.be.within(0.3, 0.5)
    expect(copied).to.equal(1)
  })

  it('sends moved values first where a frame takes longer than the pause after it', async () => {
    expect((await join({ copies: 2, values: 600, length: 30_000, latency: 60, ms: 45_000 })).arrived).to.equal(1)
  })

  it('sends no further frame of second copies that would outlast the pause of the moved values', async () => {
    expect((await join({ copies: 2, values: 13_000, length: 1_000, latency: 70, ms: 40_000 })).arrived).to.equal(1)
  })

  it('keeps in touch with the new owners of a few cold values, which come last', async () => {
    const [trial, cluster] = [1, 1].map(seed => new CalmCluster(seed, {}, undefined, false, keysUpTo(10).map(() => ({})))) as [CalmCluster, CalmCluster]
    trial.start(...trial.nodes)
    await trial.run(SETTLED)
    const all = keysUpTo(90_000)
    const keysOf = ({ id }: SimNode, count: number): string[] => all.filter(key => trial.nodes[0].core.view.owner(key) === id).slice(0, count)
    const [first, ofHot, ...ofCold] = cluster.nodes
    const cold = ofCold.flatMap(node => keysOf(node, 50))
    const [group] = cluster.nodes.map(node => node.addGroup('large', { maxBytes: 1e9, load: key => key })) as [Group<string>]
    startWithoutSeeds(first)
    await cluster.run(SETTLED)
    for (const keys of [cold, keysOf(ofHot, 6_000)]) await cluster.done(group.getMany(keys))
    cluster.start(ofHot, ...ofCold)
    await cluster.run(9_000)
    expect(cold.filter(key => group.peek(key) === key)).to.have.length(400)
  })

  /** Starts the first member with `count` values. `loadedAgain` lets a third member join, and counts the values that this has lost. */
  async function filled (count: number): Promise<{ cluster: CalmCluster, arrived: () => number, loadedAgain: () => Promise<number> }> {
    const cluster = new CalmCluster(1)
    const [first, , next] = cluster.nodes
    let loads = 0
    const [group, taken] = cluster.nodes.map(node => node.addGroup('large', { maxBytes: 1e9, load: () => ++loads })) as [Group<number>, Group<number>]
    const getAll = (): Promise<unknown> => cluster.done(group.getMany(keysUpTo(count)))
    startWithoutSeeds(first)
    await cluster.run(SETTLED)
    await getAll()
    const loadedAgain = async (): Promise<number> => {
      cluster.start(next)
      await cluster.run(SETTLED)
      await getAll()
      return loads - count
    }
    return { cluster, arrived: () => taken.stats().items, loadedAgain }
  }

  it('hurries once contact with the new owner has broken, so that the next join loses nothing', async () => {
    const { cluster, arrived, loadedAgain } = await filled(10_000)
    const [first, newcomer] = cluster.nodes
    cluster.start(newcomer)
    await cluster.run(SETTLED, () => arrived() > 2_500)
    await cluster.run(100)
    first.transport.connectionTo(newcomer.id)?.abort()
    await cluster.run(2_000)
    expect(await loadedAgain()).to.equal(0)
  })

  it('hurries at once if contact breaks while no value is queued', async () => {
    const { cluster, arrived } = await filled(4_000)
    const [first, newcomer] = cluster.nodes
    cluster.start(newcomer)
    await cluster.run(SETTLED, () => arrived() > 0)
    await cluster.run(20)
    expect(arrived()).to.be.below(1_000)
    first.transport.connectionTo(newcomer.id)?.abort()
    await cluster.run(800)
    expect(arrived()).to.equal(keysUpTo(4_000).filter(key => first.core.view.owner(key) === newcomer.id).length)
  })

  it('hurries if contact with the new owner did not begin in time, also with the values that it sends again', async () => {
    const { cluster, loadedAgain } = await filled(10_000)
    const [first, newcomer] = cluster.nodes
    startWithoutSeeds(newcomer)
    newcomer.freeze()
    first.membership.hear(newcomer.id, newcomer.membership.self)
    // too late for the contact to count, and too soon for the newcomer to be given up
    await cluster.run(2_700)
    newcomer.thaw('as it came')
    await cluster.run(3_000)
    expect(await loadedAgain()).to.equal(0)
  })

  it('does not hurry for a broken contact under which no value waits', async () => {
    const cluster = new CalmCluster(1)
    const [first, newcomer, next] = cluster.nodes
    const [group] = cluster.nodes.map(node => node.addGroup('large', { maxBytes: 1e9, load: key => key })) as [Group<string>]
    startWithoutSeeds(first)
    await cluster.run(SETTLED)
    await cluster.done(group.getMany(keysUpTo(10_000)))
    cluster.start(newcomer)
    await cluster.run(30_000, () => first.lastHandOver !== undefined)
    first.transport.connectionTo(newcomer.id)?.abort()
    await cluster.run(500)
    cluster.start(next)
    await cluster.run(2_500)
    expect(first.core.replicator.isPending).to.equal(true)
  })

  it('does not count expired values as offered', async () => {
    const cluster = new CalmCluster(1)
    const [first, newcomer, next] = cluster.nodes
    const [group, taken] = cluster.nodes.map(node => node.addGroup('brief', { ttl: 20_000, load: key => key })) as [Group<string>, Group<string>]
    cluster.start(first)
    await cluster.run(SETTLED)
    const expired = keysUpTo(8_000)
    const fresh = expired.splice(4_000)
    for (const keys of [expired, fresh]) {
      await cluster.done(group.getMany(keys))
      await cluster.run(11_000)
    }
    cluster.start(newcomer)
    await cluster.run(SETTLED, () => taken.stats().items > 0)
    const moved = fresh.filter(key => first.core.view.owner(key) === newcomer.id).length
    cluster.start(next)
    await cluster.run(SETTLED, () => first.lastHandOver !== undefined)
    expect(first.lastHandOver?.offered).to.equal(moved)
  })

  it('does not report a hand-over as complete that the next change of the ring has ended', async () => {
    const cluster = new CalmCluster(1)
    const [first, newcomer, next] = cluster.nodes
    cluster.start(first)
    await cluster.run(SETTLED)
    const keys = keysUpTo(8_000)
    await cluster.done(first.group.getMany(keys))
    cluster.start(newcomer)
    await cluster.run(SETTLED, () => newcomer.group.stats().items > 0)
    const moved = keys.filter(key => first.core.view.owner(key) === newcomer.id).length
    cluster.start(next)
    await cluster.run(SETTLED, () => first.lastHandOver !== undefined)
    expect(first.lastHandOver?.offered).to.equal(moved)
    expect(first.lastHandOver?.taken).to.be.below(moved / 2)
  })
})
