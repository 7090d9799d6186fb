// What client-only members cost, counted in messages, and whom they wait for.

import { expect } from 'chai'
import { ClientFleet } from '../../support/sim/client-fleet.ts'
import { trafficOf } from '../../support/sim/client-traffic.ts'
import type { SimNode } from '../../support/sim/sim-node.ts'
import { IDLE, testClientCosts } from '../client-costs.ts'

describe('each client of two stores', () => { testClientCosts(64) })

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

  it('hears of a new store that becomes its reporter while the last one has just died', async () => {
    for (let i = 0; i < 21; i++) fleet.addClient()
    await fleet.run(6_000)
    // the news of this client delays the next batch
    fleet.addClient()
    await fleet.run(100)
    fleet.stores[0]?.crash()
    await fleet.run(100)
    fleet.addStore()
    await fleet.run(6_000)
    const newest = fleet.stores.at(-1) as SimNode
    expect(fleet.clients.filter(({ core }) => !core.view.has(newest.id))).to.have.length(0)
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
