// In virtual time: what was removed is heard of late, by members that were apart, started meanwhile, or were frozen,
// and reaches all of them in the end.

import { expect } from 'chai'
import { CalmCluster } from '../support/sim/calm-cluster.ts'
import type { SimNode } from '../support/sim/sim-node.ts'

const KEYS = Array.from({ length: 120 }, (_, i) => `k${i}`)
/** Until members that were cut off have been given up, with their leases. */
const APART = 12_000
/** Longer than a newcomer would ask for of its own accord. */
const LONG_AGO = 45_000
const HEALED = 60_000

class Story extends CalmCluster {
  constructor () {
    super(1)
  }

  async load (at: SimNode): Promise<void> {
    for (const key of KEYS) await this.done(at.group.get(key))
  }

  async updateAndRemove (at: SimNode): Promise<void> {
    for (const key of KEYS) {
      this.origin.update(key)
      await this.done(at.group.remove(key))
    }
  }

  /** Gets that are answered with what was removed. */
  async old (...at: SimNode[]): Promise<number> {
    let count = 0
    for (const node of at) {
      for (const key of KEYS) if ((await this.done(node.group.get(key))).version === 0) count++
    }
    return count
  }
}

describe('a value that was removed on one side of a partition', () => {
  it('is eventually dropped by a new process that got it from a member that has left', async () => {
    const story = new Story()
    const [y, z, x] = story.nodes
    story.start(y, z)
    await story.run(5_000)
    await story.load(y)
    const heal = story.cut([y, x], [z])
    await story.run(APART)
    await story.updateAndRemove(z)
    await story.run(LONG_AGO)
    story.start(x)
    await story.run(APART)
    await story.done(y.leave())
    heal()
    await story.run(HEALED)
    expect(await story.old(x, z)).to.equal(0)
  })

  it('is eventually dropped when two halves of a starting cluster meet late', async () => {
    const story = new Story()
    const [y, z, x] = story.nodes
    y.start([y.id])
    z.start([z.id])
    await story.run(1_000)
    await story.load(y)
    await story.updateAndRemove(z)
    await story.run(LONG_AGO)
    x.start([y.id])
    await story.run(5_000)
    void z.transport.tryConnect(y.id)
    await story.run(HEALED)
    expect(await story.old(x, y, z)).to.equal(0)
  })

  it('is not served to a member that knows of the removal by one that does not', async () => {
    const story = new Story()
    const [a, b, z] = story.nodes
    story.start(a, b, z)
    await story.run(5_000)
    const heal = story.cut([a, b], [z])
    await story.run(APART)
    await story.load(a)
    await story.updateAndRemove(z)
    heal()
    const knows = (node: SimNode): boolean => node.group.stats().items === 0
    await story.run(20_000, () => knows(a) || knows(b))
    const one = knows(a) ? a : b
    z.crash()
    await story.run(HEALED)
    expect(await story.old(one)).to.equal(0)
  })

  it('is eventually dropped by a member that got it from one that had not caught up', async () => {
    const story = new Story()
    const [a, y, z] = story.nodes
    story.start(a, y, z)
    await story.run(5_000)
    const [healA, healY] = [story.cut([a], [z]), story.cut([y], [z])]
    await story.run(APART)
    await story.load(a)
    await story.updateAndRemove(z)
    await story.run(LONG_AGO)
    healA()
    await story.run(20_000, () => a.core.view.get(z.id) !== undefined)
    // it is back, and cannot be asked what was missed
    const healAgain = story.cut([a], [z])
    await story.run(3_300)
    await story.done(y.leave())
    healAgain()
    healY()
    await story.run(HEALED)
    expect(await story.old(a, z)).to.equal(0)
  })
})

describe('a value that was removed while a process was frozen', () => {
  for (const end of ['leaves', 'crashes'] as const) {
    it(`is never served by it, even if the only member that it knew ${end} meanwhile`, async () => {
      const story = new Story()
      const [frozen, known, newcomer] = story.nodes
      frozen.start([known.id])
      known.start([frozen.id])
      await story.run(5_000)
      await story.load(frozen)
      frozen.freeze()
      await story.run(APART)
      newcomer.start([known.id])
      await story.run(5_000)
      await story.updateAndRemove(newcomer)
      if (end === 'leaves') await story.done(known.leave())
      else known.crash()
      await story.run(5_000)
      frozen.thaw('as it came')
      expect(await story.old(frozen)).to.equal(0)
    })
  }
})

describe('a set that was aborted', () => {
  for (const what of ['remove', 'set'] as const) {
    it(`is not stored by an owner that was frozen, after a later ${what}`, async () => {
      const story = new Story()
      const { origin } = story
      const [owner, setter, other] = story.nodes
      story.start(owner, setter, other)
      await story.run(5_000)
      const key = KEYS.find(key => owner.core.view.owner(key) === owner.id) ?? ''
      owner.freeze()
      const caller = new AbortController()
      const set = setter.group
        .set(key, { key, version: origin.update(key), source: 0 }, { signal: caller.signal })
        .catch(() => 'aborted')
      await story.run(1_000)
      caller.abort()
      expect(await story.done(set)).to.equal('aborted')
      await story.run(5_000)
      const version = origin.update(key)
      await story.done(what === 'remove' ? other.group.remove(key) : other.group.set(key, { key, version, source: 0 }))
      await story.run(2_000)
      owner.thaw('as it came')
      await story.run(30_000)
      for (const node of [owner, setter, other]) {
        expect((await story.done(node.group.get(key))).version).to.equal(version)
      }
    })
  }
})
