// What client-only members cost, counted in messages.

import { expect } from 'chai'
import { ClientFleet } from '../support/sim/client-fleet.ts'
import { trafficOf, type Traffic } from '../support/sim/client-traffic.ts'

/** Milliseconds. The idle time has one periodic exchange of tables. */
export const IDLE = 30_000
const ACTION = 1_500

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

export function testClientCosts (clients: number): void {
  it(`costs no more among ${clients} clients than among 8, and sends nothing to another client`, async () => {
    const [few, many] = [await costsOf(8), await costsOf(clients)]
    const shown = JSON.stringify({ few, many })
    for (const { betweenClients, ledByClients } of [...Object.values(few), ...Object.values(many)]) {
      expect([betweenClients, ledByClients], shown).to.deep.equal([0, 0])
    }
    for (const what of ['packets', 'items'] as const) {
      expect(many.idle[what] / few.idle[what], `idle ${what} in ${shown}`).to.be.within(0.8, 1.2)
      expect(many.write[what] / few.write[what], `${what} of a write in ${shown}`).to.be.below(1.5)
      expect(many.join[what] / few.join[what], `${what} of a join in ${shown}`).to.be.below(1.5)
    }
  }).timeout(600_000)
}
