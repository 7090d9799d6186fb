// In virtual time: three machines of four processes each, with replicas and callers everywhere. One machine dies whole,
// and next to nothing that its processes had is loaded again.

import { expect } from 'chai'
import { CalmCluster } from '../../support/sim/calm-cluster.ts'
import { seeded } from '../../support/seeds.ts'
import type { Place, SimNode } from '../../support/sim/sim-node.ts'

const SEEDS = 1
const KEYS = Array.from({ length: 200 }, (_, i) => `k${i}`)
/** Until all know of each other. */
const SETTLED = 10_000
/** Until each value has a replica. */
const COPIED = 3_000
/** Until all know who has died, and all values have new owners. */
const FOUND_OUT = 8_000
const TICK = 20
/** Of some 70 values: a get that goes on elsewhere in the moment in which the owner is given up may load. */
const MOST_LOADED = 2
/** Gets in a tick at each process. */
const GETS = 2
/** A member is silent for so long: others notice it, and it still trusts its memory. */
const BUSY = 1_400

class Machines extends CalmCluster {
  readonly #random: () => number

  constructor (seed: number, places: readonly Place[]) {
    // a hedge would load rather than wait for a replica's holder that is busy as well
    super(seed, { copies: 2, hot: false, hedge: false }, 'load', false, places)
    this.#random = seeded(seed)
  }

  async fill (): Promise<void> {
    this.start(...this.nodes)
    await this.run(SETTLED)
    await this.done(this.nodes[0].group.getMany(KEYS))
    await this.run(COPIED)
  }

  /**
   * @param onTick - is told the milliseconds since the callers began
   * @returns how many values were loaded, and what the slowest get took
   */
  async callers (
    live: readonly SimNode[],
    onTick = (_elapsed: number): void => {}
  ): Promise<{ loads: number, slowest: number }> {
    const before = this.origin.loads.length
    const gets: Array<Promise<number>> = []
    const get = async (node: SimNode): Promise<number> => {
      const begin = this.now
      await node.group.get(KEYS[Math.floor(this.#random() * KEYS.length)] as string)
      return this.now - begin
    }
    for (let elapsed = 0; elapsed < FOUND_OUT; elapsed += TICK) {
      onTick(elapsed)
      for (const node of live) for (let i = 0; i < GETS; i++) gets.push(get(node))
      await this.run(TICK)
    }
    const times = await this.done(Promise.all(gets))
    await this.done(Promise.all(live.map(({ group }) => group.getMany(KEYS))))
    return { loads: this.origin.loads.length - before, slowest: Math.max(...times) }
  }
}

const THREE_MACHINES = Array.from({ length: 12 }, (_, i) => ({ machine: `m${i % 3}` }))
/** Two machines in each. */
const THREE_ZONES = Array.from({ length: 12 }, (_, i) => ({ machine: `m${i % 6}`, zone: `z${i % 3}` }))

describe('with replicas, all that a machine or zone had', function () {
  // time is virtual, and what the processor takes for it depends on who else needs it
  this.timeout(600_000)
  for (const [what, places] of [['machine', THREE_MACHINES], ['zone', THREE_ZONES]] as const) {
    it(`is answered when a ${what} is killed, and when it is cut off`, async () => {
      for (let seed = 1; seed <= SEEDS; seed++) {
        for (const isKilled of [true, false]) {
          const cluster = new Machines(seed, places)
          await cluster.fill()
          const dead = cluster.nodes.filter((_node, i) => i % 3 === 1)
          const live = cluster.nodes.filter(node => !dead.includes(node))
          if (isKilled) for (const node of dead) node.crash()
          else {
            cluster.cut(dead, live)
            for (const node of dead) node.freeze()
          }
          const { loads, slowest } = await cluster.callers(live)
          expect(loads, `seed ${seed}, ${isKilled ? 'killed' : 'cut off'}`).to.be.at.most(isKilled ? 0 : MOST_LOADED)
          expect(slowest).to.be.lessThan(isKilled ? 1_000 : 7_000)
        }
      }
    })
  }

  for (const busyAt of [3_000, 3_400]) {
    it('is answered by a member that is too busy to answer for a moment, ' +
      `${busyAt} ms after a machine was cut off`, async () => {
      const cluster = new Machines(1, THREE_MACHINES)
      await cluster.fill()
      const [busy] = cluster.nodes
      const dead = cluster.nodes.filter((_node, i) => i % 3 === 1)
      const live = cluster.nodes.filter(node => !dead.includes(node))
      cluster.cut(dead, live)
      for (const node of dead) node.freeze()
      const { loads, slowest } = await cluster.callers(live.filter(node => node !== busy), elapsed => {
        if (elapsed === busyAt) busy.freeze()
        if (elapsed === busyAt + BUSY) busy.thaw('as it came')
      })
      expect(loads).to.be.at.most(MOST_LOADED)
      expect(slowest).to.be.lessThan(7_000)
    })
  }
})
