// Counts the messages of two stores and their clients, by the size of the fleet.

import { expect } from 'chai'
import { Membership } from '../../src/membership/membership.js'
import { TIMINGS } from '../../src/membership/timings.js'
import { BAR, FIRST_BAR, type BarRequest } from '../../src/rpc/messages/invalidation.js'
import { Peer } from '../../src/rpc/peer.js'
import { all, patch } from '../support/patch.js'
import { seeded } from '../support/seeds.js'
import { idOf } from '../support/sim/ids.js'
import { Scheduler } from '../support/sim/sim-clock.js'
import { ConnectionEnd } from '../support/sim/sim-connection.js'
import { SimNetwork } from '../support/sim/sim-network.js'
import { SimNode } from '../support/sim/sim-node.js'
import { Trace } from '../support/sim/trace.js'

const STORES = 2
/** Milliseconds. The idle time has one periodic exchange of tables. */
const [SETTLED, IDLE, ACTION] = [6_000, 30_000, 1_500]

/** `items` are the member records and the names of members that clients have received. */
interface Traffic { packets: number, items: number, barsOfClients: number }
interface Costs { idle: Traffic, write: Traffic, join: Traffic, betweenClients: number }

async function costsOf (clients: number): Promise<Costs> {
  const scheduler = new Scheduler()
  const random = seeded(clients)
  const network = new SimNetwork(scheduler, random, { latency: 0.5, jitter: 0.5, spikes: 0, spike: 0, loss: 0 })
  const trace = new Trace(false, () => scheduler.now)
  const stores = Array.from({ length: STORES }, (_, i) => idOf(i))
  const nodes: SimNode[] = []
  const start = (): void => {
    const index = nodes.length
    const node = new SimNode({
      network,
      id: idOf(index),
      name: `n${index}`,
      origin: { load: async (_node, key) => ({ key, version: 0, source: 0 }), loadMany: async () => new Map() },
      options: {},
      isClient: index >= STORES,
      hasPort: index < STORES || index % 2 === 0,
      rpcTimeout: 10_000,
      timing: TIMINGS.lan,
      place: {},
      random,
      skew: () => 0,
      trace
    })
    nodes.push(node)
    node.start(stores)
  }
  const run = (ms: number): Promise<void> => scheduler.run(scheduler.now + ms)
  let traffic: Traffic = { packets: 0, items: 0, barsOfClients: 0 }
  let betweenClients = 0
  const measure = async (ms: number, action: () => unknown): Promise<Traffic> => {
    const measured = traffic = { packets: 0, items: 0, barsOfClients: 0 }
    await Promise.all([action(), run(ms)])
    return measured
  }
  const undo = all(
    patch(ConnectionEnd, 'transmit', original => function (this: ConnectionEnd, ...args) {
      if (this.process.isClient || this.peer.isClient) traffic.packets++
      if (this.process.isClient && this.peer.isClient) betweenClients++
      original.apply(this, args)
    }),
    // also sees what would go through a relay
    patch(Peer, 'call', original => function (this: Peer, message, question, options) {
      const isToClient = !stores.includes(this.id)
      const isFromStore = nodes.slice(0, STORES).some(({ core }) => core.network.known(this.id) === this)
      const isBar = [BAR, FIRST_BAR].includes(message as never)
      if (isToClient && !isFromStore) betweenClients++
      if (isBar && !isFromStore) traffic.barsOfClients++
      if (isBar && isToClient) traffic.items += (question as BarRequest).covered.length
      return original.call(this, message, question, options) as never
    }),
    patch(Membership, 'learn', original => function (this: Membership, from, records) {
      if (this.self.weight === 0) traffic.items += records.length
      original.call(this, from, records)
    }),
    patch(Membership, 'hearNews', original => function (this: Membership, from, news) {
      traffic.items += news.records.length
      return original.call(this, from, news)
    })
  )
  try {
    while (nodes.length < STORES + clients) start()
    await run(SETTLED)
    const idle = await measure(IDLE, () => {})
    const beyondIdle = ({ packets, items, barsOfClients }: Traffic): Traffic =>
      ({ packets: packets - idle.packets * ACTION / IDLE, items: items - idle.items * ACTION / IDLE, barsOfClients })
    const write = beyondIdle(await measure(ACTION, () => nodes[STORES]?.group.removeByTag('t')))
    const join = beyondIdle(await measure(ACTION, start))
    expect(new Set(nodes.map(({ core }) => core.view.size))).to.deep.equal(new Set([nodes.length]))
    return { idle, write, join, betweenClients }
  } finally {
    undo()
  }
}

describe('two stores', function () {
  this.timeout(600_000)
  let few: Costs
  before(async () => { few = await costsOf(8) })

  for (const [clients, mark] of [[64, ''], [500, ' [long]']] as const) {
    it(`cost each of ${clients} clients no more than each of 8, and nothing passes between two clients${mark}`, async () => {
      const many = await costsOf(clients)
      const shown = JSON.stringify({ few, many }); console.log(shown)
      expect([few.betweenClients, many.betweenClients, many.write.barsOfClients]).to.deep.equal([0, 0, 0])
      for (const what of ['packets', 'items'] as const) {
        expect(many.idle[what] / clients / (few.idle[what] / 8), `idle ${what} in ${shown}`).to.be.within(0.8, 1.2)
        for (const action of ['write', 'join'] as const) {
          expect(many[action][what] / clients, `${what} of a ${action} in ${shown}`).to.be.below(1.5 * few[action][what] / 8)
        }
      }
    })
  }
})
