// In virtual time: members restart one after the other, while callers keep setting and getting popular keys.

import { expect } from 'chai'
import { CalmCluster, SETTLED } from '../../support/sim/calm-cluster.ts'
import { seeded } from '../../support/seeds.ts'
import type { SimNode } from '../../support/sim/sim-node.ts'

const KEYS = Array.from({ length: 500 }, (_, i) => `k${i}`)
/** Milliseconds between two sets, and between two gets. */
const INTERVAL = 2
/** Milliseconds that a message takes. */
const LATENCY = 5

/**
 * @param delay - milliseconds for which the messages between each new process and one member are held up, as when a
 * process that starts is short of CPU
 * @returns the keys that were loaded again, and the milliseconds of the slowest call
 */
async function rollingRestart (delay: number): Promise<{ loaded: string[], slowest: number }> {
  const cluster = new CalmCluster(1)
  const random = seeded(1)
  const serving = new Set(cluster.nodes.slice(0, 4))
  cluster.start(...serving)
  await cluster.run(SETTLED)
  await cluster.done(cluster.nodes[0].group.getMany(KEYS))
  cluster.slowDown(LATENCY)

  const calls = new Map<Promise<unknown>, SimNode>()
  let slowest = 0
  const popularKey = (): string => KEYS[Math.floor(KEYS.length ** random()) - 1] as string
  function call (work: (node: SimNode) => Promise<unknown>): void {
    const node = [...serving][Math.floor(random() * serving.size)] as SimNode
    const begin = cluster.now
    const running: Promise<unknown> = work(node).then(() => {
      slowest = Math.max(slowest, cluster.now - begin)
      calls.delete(running)
    })
    calls.set(running, node)
  }
  async function traffic (ms: number, until = (): boolean => false): Promise<void> {
    for (const end = cluster.now + ms; cluster.now < end && !until(); await cluster.run(INTERVAL)) {
      call(({ group }) => group.get(popularKey()))
      const key = popularKey()
      call(({ group }) => group.set(key, { key, version: 0, source: 0 }))
    }
  }

  await traffic(1_000)
  for (const old of [...serving]) {
    serving.delete(old)
    await traffic(SETTLED, () => ![...calls.values()].includes(old))
    void old.leave()
    await traffic(SETTLED, () => !old.isUp)
    await traffic(500)
    if (delay > 0) await cluster.done(Promise.all(calls.keys()))
    const restarted = cluster.withNewId(old)
    restarted.start([...serving].map(({ id }) => id))
    const slow = [...serving].at(-1) as SimNode
    const haveMet = (): boolean => restarted.sees().includes(slow.id) && slow.sees().includes(restarted.id)
    // a broadcast that began before its leader knew that the new process has no lease would wait for that process
    await (delay > 0 ? cluster.run(SETTLED, haveMet) : traffic(SETTLED, haveMet))
    const release = cluster.cut([restarted], [slow])
    await traffic(delay)
    release()
    // until the late member's first answer has arrived, a get of its keys is hedged at once
    await traffic(SETTLED, () => restarted.core.view.size === 4 && !restarted.core.network.peer(slow.id).isSilent)
    serving.add(restarted)
    await traffic(2_000)
  }
  await cluster.done(Promise.all(calls.keys()))
  await cluster.done(([...serving][0] as SimNode).group.getMany(KEYS))
  return { loaded: cluster.origin.loads.slice(KEYS.length).map(({ key }) => key), slowest }
}

describe('a rolling restart with 500 sets a second', () => {
  for (const delay of [0, 1_500]) {
    it(`loads nothing again, and no call takes a second, if a member is ${delay} ms late`, async () => {
      const { loaded, slowest } = await rollingRestart(delay)
      expect(loaded).to.deep.equal([])
      expect(slowest).to.be.below(1_000)
    }).timeout(60_000)
  }
})
