// What client-only members cost, counted in messages, and whom they wait for.

import { expect } from 'chai'
import { ClientFleet } from '../support/sim/client-fleet.js'
import { trafficOf, type Traffic } from '../support/sim/client-traffic.js'
import type { SimNode } from '../support/sim/sim-node.js'

/** Milliseconds. The idle time has one periodic exchange of tables. */
const [IDLE, ACTION] = [30_000, 1_500]

type Costs = Record<'start' | 'idle' | 'write' | 'join', Traffic>

/** Returns the traffic for each client. That of a write and of a join is what they add to the idle traffic. */
async function costsOf (clients: number): Promise<Costs> {
  const fleet = new ClientFleet()
  const start = await trafficOf(fleet, () => fleet.start(clients))
  const idle = await trafficOf(fleet, () => fleet.run(IDLE))
  const write = await trafficOf(fleet, () => Promise.all([fleet.clients[0]?.group.removeByTag('t'), fleet.run(ACTION)]))
  const join = await trafficOf(fleet, () => {
    fleet.addClient()
    return fleet.run(ACTION)
  })
  expect(new Set(fleet.clients.map(({ core }) => core.view.size))).to.have.keys(clients + 3 as never)
  const each = (traffic: Traffic, idleShare = 0): Traffic => ({
    ...traffic,
    packets: (traffic.packets - idleShare * idle.packets) / clients,
    items: (traffic.items - idleShare * idle.items) / clients
  })
  return { start, idle: each(idle), write: each(write, ACTION / IDLE), join: each(join, ACTION / IDLE) }
}

describe('each client of two stores', function () {
  this.timeout(600_000)
  let few: Costs
  before(async () => { few = await costsOf(8) })

  for (const [clients, mark] of [[64, ''], [500, ' [long]']] as const) {
    it(`costs no more among ${clients} clients than among 8, and sends nothing to another client${mark}`, async () => {
      const many = await costsOf(clients)
      const shown = JSON.stringify({ few, many })
      for (const { betweenClients, ledByClients } of [...Object.values(few), ...Object.values(many)]) {
        expect([betweenClients, ledByClients], shown).to.deep.equal([0, 0])
      }
      for (const what of ['packets', 'items'] as const) {
        expect(many.idle[what] / few.idle[what], `idle ${what} in ${shown}`).to.be.within(0.8, 1.2)
        expect(many.write[what] / few.write[what], `${what} of a write in ${shown}`).to.be.below(1.5)
        expect(many.join[what] / few.join[what], `${what} of a join in ${shown}`).to.be.below(1.5)
      }
    })
  }
})

describe('a client', () => {
  let fleet: ClientFleet
  let client: SimNode
  beforeEach(async () => {
    fleet = new ClientFleet()
    await fleet.start(3)
    client = fleet.clients[0] as SimNode
  })

  it('does not wait for frozen clients when it wakes', async () => {
    for (const each of fleet.clients) each.freeze()
    await fleet.run(2_500)
    client.thaw('as it came')
    expect(await fleet.duration(client.group.get('k'))).to.be.below(50)
  })

  it('leads no removal itself while both stores stall, one after the other', async () => {
    const [second, first] = fleet.stores as [SimNode, SimNode]
    const { ledByClients } = await trafficOf(fleet, async () => {
      first.freeze()
      const removal = client.group.removeByTag('t')
      await fleet.run(400)
      second.freeze()
      await fleet.run(300)
      first.thaw('as it came')
      await fleet.run(1_200)
      second.thaw('as it came')
      expect(await fleet.duration(removal)).to.be.below(1_000)
    })
    expect(ledByClients).to.equal(0)
  })

  it('keeps both stores, and completes its removal, if they are frozen for eight seconds', async () => {
    for (const store of fleet.stores) store.freeze()
    const removal = client.group.removeByTag('t')
    await fleet.run(8_000)
    for (const store of fleet.stores) store.thaw('as it came')
    expect([await fleet.duration(removal) < 1_000, client.lostAt.size]).to.deep.equal([true, 0])
  })

  it('takes the word of one store for the death of the other, whichever was its reporter', async () => {
    fleet.stores[0]?.freeze()
    await fleet.run(7_000)
    expect(fleet.clients.map(({ core }) => core.view.ownerCount)).to.deep.equal([1, 1, 1])
  })

  it('gets its list back if another owner has replaced it, although nothing changes any more', async () => {
    // one of the two is not its reporter
    for (const { id } of fleet.stores) {
      client.membership.hearNews(id, { since: 0, version: 1, records: [] })
      await fleet.run(IDLE * 1.2)
      if (client.core.view.size === 5) return
    }
    expect.fail(`it sees ${client.core.view.size} of 5 members`)
  })

  it('gets its list back if an old batch of news arrives after a newer one', async () => {
    const other = client.membership.get((fleet.clients.find(each => each !== client) as SimNode).id)!
    const late = { since: 1, version: 2, records: [{ ...other, state: 'dead' as const }] }
    // only its reporter's batch is taken
    for (const { id } of fleet.stores) client.membership.hearNews(id, late)
    await fleet.run(1)
    expect(client.core.view.size).to.equal(4)
    await fleet.run(IDLE * 1.2)
    expect(client.core.view.size).to.equal(5)
  })

  for (const index of [0, 1]) {
    it(`has the other store lead its removal while store ${index + 1} is frozen`, async () => {
      fleet.stores[index]?.freeze()
      const { ledByClients } = await trafficOf(fleet, async () => {
        expect(await fleet.duration(client.group.removeByTag('t'))).to.be.below(15_000)
      })
      expect(ledByClients).to.equal(0)
    })
  }
})
