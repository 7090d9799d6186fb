// In virtual time: what was set, or loaded after a removal, a moment before members come and go is there afterwards,
// and loaded by nobody.

import { expect } from 'chai'
import { CalmCluster } from '../../support/sim/calm-cluster.ts'
import type { SimNode } from '../../support/sim/sim-node.ts'

const SEEDS = 5
const KEYS = Array.from({ length: 40 }, (_, i) => `k${i}`)
/** Until all know of each other, and of a change everything that follows from it. */
const SETTLED = 8_000

class Deploy {
  readonly cluster: CalmCluster
  readonly #last = new Map<string, number>()
  /** Members that callers use. */
  live: SimNode[]

  constructor (seed: number, isUnnamed = false) {
    this.cluster = new CalmCluster(seed, {}, 'load', isUnnamed)
    this.live = this.cluster.nodes.slice(0, 3)
    this.cluster.start(...this.live)
  }

  /** Half of the keys are set, from everywhere and twice; the others are removed, and loaded anew. */
  async write (): Promise<void> {
    const at = (i: number): SimNode => this.live[i % this.live.length] as SimNode
    await this.cluster.done(Promise.all(KEYS.map(async (key, i) => {
      for (const turn of [0, 1]) {
        if (i % 2 === 0) await this.set(at(i + turn), key)
        else {
          await at(i + turn).group.remove(key)
          this.#last.set(key, (await at(i).group.get(key)).source)
        }
      }
    })))
  }

  async set (node: SimNode, key: string): Promise<void> {
    const { origin } = this.cluster
    const version = origin.update(key)
    const source = origin.newSource({ key, version, born: 0 })
    await node.group.set(key, { key, version, source })
    this.#last.set(key, source)
  }

  /** Keys that some member answers with anything else than what was written last. */
  async lost (): Promise<string[]> {
    const read = this.live.map(async ({ group }) =>
      (await group.getMany(KEYS)).filter(({ key, source }) => source !== this.#last.get(key)).map(({ key }) => key)
    )
    return [...new Set((await this.cluster.done(Promise.all(read))).flat())]
  }
}

describe('values that were written a moment before the ring changes', () => {
  const changes: Array<[string, (deploy: Deploy) => Promise<void>]> = [
    ['move to members that join', async ({ cluster, live }) => {
      const [, , , fourth, fifth] = cluster.nodes
      cluster.start(fourth, fifth)
      live.push(fourth, fifth)
      await cluster.run(SETTLED)
    }],
    ['move from a member that leaves', async deploy => {
      const leaving = deploy.live.shift() as SimNode
      await deploy.cluster.done(leaving.leave())
      await deploy.cluster.run(SETTLED)
    }],
    ['are there after a rolling replacement', async deploy => {
      for (const next of deploy.cluster.nodes.slice(3)) {
        deploy.cluster.start(next)
        deploy.live.push(next)
        await deploy.cluster.run(SETTLED)
        await deploy.cluster.done((deploy.live.shift() as SimNode).leave())
      }
      await deploy.cluster.run(SETTLED)
    }]
  ]
  for (const [what, change] of changes) {
    it(what, async () => {
      for (let seed = 1; seed <= SEEDS; seed++) {
        const deploy = new Deploy(seed)
        await deploy.cluster.run(SETTLED)
        await deploy.write()
        await change(deploy)
        expect(await deploy.lost(), `seed ${seed}`).to.deep.equal([])
      }
    })
  }
})

describe('values that are set while the ring changes', () => {
  it('stay at a member that has just joined, though it hears of older removals of their keys afterwards', async () => {
    for (const ms of [0, 1, 3]) {
      const deploy = new Deploy(1 + ms)
      const { cluster, cluster: { nodes: [, , , newcomer] } } = deploy
      await cluster.run(SETTLED)
      await deploy.write()
      cluster.start(newcomer)
      await cluster.run(SETTLED, () => newcomer.core.view.size > 1)
      await cluster.run(ms)
      await cluster.done(Promise.all(KEYS.map(key => deploy.set(newcomer, key))))
      await cluster.run(SETTLED)
      expect(await deploy.lost(), `after ${ms} ms`).to.deep.equal([])
    }
  })

  for (const isUnnamed of [true, false]) {
    it(`are all there after a deploy of ${isUnnamed ? 'replacements' : 'named members'} at 500 sets ` +
      'a second', async () => {
      const deploy = new Deploy(1, isUnnamed)
      const { cluster, live } = deploy
      await cluster.run(12_000)
      await deploy.write()
      let count = 0
      const setUntil = async (isOver: () => boolean): Promise<void> => {
        const sets: Array<Promise<void>> = []
        while (!isOver()) {
          sets.push(deploy.set(live[count % live.length] as SimNode, KEYS[count++ % KEYS.length] as string))
          await cluster.run(2)
        }
        await cluster.done(Promise.all(sets))
      }
      for (const next of cluster.nodes.slice(3)) {
        cluster.start(next)
        const end = cluster.now + 500
        await setUntil(() => cluster.now >= end)
        expect(await deploy.lost(), 'after a start').to.deep.equal([])
        live.push(next)
        let hasLeft = false
        void live.shift()?.leave().then(() => { hasLeft = true })
        await setUntil(() => hasLeft)
        expect(await deploy.lost(), 'after a stop').to.deep.equal([])
      }
    })
  }
})
