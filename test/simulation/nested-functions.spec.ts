// In virtual time: nested functions without any tag, removals by key, and a rolling deploy that changes the innermost.

import { GraphModel, defineGraph, type GraphMember, type Release } from '../support/function-graph.ts'
import { SEEDS } from '../support/seeds.ts'
import { startCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { eventually, sleep } from '../support/virtual-time.ts'

const OLD = ['a', 'b', 'c']
const STEPS = 25

describe('a graph of nested functions', () => {
  useVirtualTime()

  for (const seed of SEEDS) {
    it(`gives no outdated result, none of another version, and runs nothing needlessly (seed ${seed})`, async () => {
      const cluster = await startCluster(OLD)
      const model = new GraphModel(seed)
      const define = async (name: string, release: Release): Promise<GraphMember> => {
        const member = defineGraph(cluster.member(name), release, () => sleep(5 * Math.random()))
        await model.add(member, release)
        await eventually(() => model.agreesOnOwners())
        return member
      }
      const old = await Promise.all(OLD.map(name => define(name, 1)))
      await model.run(STEPS)
      for (const [i, name] of OLD.entries()) {
        await cluster.add(`new ${name}`)
        await define(`new ${name}`, 2)
        await model.run(STEPS)
        model.members.delete(old[i] as GraphMember)
        await cluster.stop(name)
        await model.run(STEPS)
      }
    })
  }
})
