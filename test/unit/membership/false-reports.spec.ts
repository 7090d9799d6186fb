// One member of a cluster spreads false reports: the others check before they believe.

import { expect } from 'chai'
import { isPresent } from '../../../src/membership/member-record.js'
import { MAX_MEMBERS } from '../../../src/util/constants.js'
import { SPONSORED_FOR } from '../../../src/membership/member-states.js'
import { settled } from '../../support/fake-clock.js'
import { alive } from '../../support/records.js'
import { SEEDS } from '../../support/seeds.js'
import { VirtualNetwork } from '../../support/virtual-network.js'
import type { MemberRecord } from '../../../src/membership/member-record.js'
import type { VirtualNode } from '../../support/virtual-node.js'

interface Liar {
  net: VirtualNetwork
  honest: VirtualNode[]
  /** Publishes news under its own name. */
  publish: (news: MemberRecord) => void
  /** Sends a table to one member, its own record first. */
  send: (to: VirtualNode, records: readonly MemberRecord[]) => void
  /** Its id, and where it listens. */
  id: string
  address: string
}

/** A cluster of `count` honest members and a liar, which is a proper member otherwise. */
async function start (seed: number, count = 5): Promise<Liar> {
  const net = new VirtualNetwork({ seed })
  void net.cluster(count + 1)
  await settled()
  await net.until(() => net.isOneView() && net.nodes.length === count + 1, 20_000, 'all see all')
  // nobody is new any more
  await net.clock.advance(SPONSORED_FOR)
  const [liar, ...honest] = net.nodes as [VirtualNode, ...VirtualNode[]]
  return {
    net,
    honest,
    id: liar.id,
    address: liar.address,
    publish: news => { for (const node of net.reach(liar)) net.later(() => { node.membership.hear(liar.id, news) }) },
    send: (to, records) => { net.later(() => { to.membership.learn(liar.id, [liar.membership.self, ...records]) }) }
  }
}

const claim = (node: VirtualNode, state: MemberRecord['state'], incarnation = node.membership.self.incarnation): MemberRecord => ({ ...node.membership.self, state, incarnation })

/** Honest members that an honest member has dropped, at whatever time. */
function dropped (honest: readonly VirtualNode[]): string[] {
  const ids = new Set(honest.map(({ id }) => id))
  return honest.flatMap(node => node.changes.filter(change => /^(fail|leave) /.test(change) && ids.has(change.split(' ')[1] as string)).map(change => `${node.id}: ${change}`))
}

for (const seed of SEEDS) {
  describe(`${seed === SEEDS[0] ? '' : '[long] '}a member that lies, seed ${seed}`, () => {
    it('cannot have a member declared dead that is healthy, with or without suspecting it before, by gossip or tables', async () => {
      const { net, honest, publish, send } = await start(seed)
      for (const states of [['dead'], ['suspect', 'dead']] as const) {
        for (const victim of honest) {
          for (const state of states) {
            publish(claim(victim, state))
            for (const node of honest) send(node, [claim(victim, state)])
          }
        }
        await net.clock.advance(20_000)
      }
      expect(dropped(honest)).to.deep.equal([])
      expect(net.isOneView()).to.equal(true)
    })

    it('cannot have a member declared dead by telling only one other', async () => {
      const { net, honest, send } = await start(seed)
      const [victim, believer] = honest as [VirtualNode, VirtualNode]
      for (let i = 0; i < 60; i++) {
        send(believer, [claim(victim, 'dead'), claim(believer, 'suspect')])
        await net.clock.advance(1_000)
      }
      expect(dropped(honest)).to.deep.equal([])
    })

    it('can bring one that meets it first no more ghosts than there is room for, and the others none through it', async () => {
      const { net, honest, send, address } = await start(seed, 3)
      const newcomer = net.start('newcomer')
      void newcomer.dial(address)
      await net.until(() => newcomer.sees().length > 1, 1_000, 'it has met one')
      net.nowhere.add('/nowhere')
      send(newcomer, Array.from({ length: MAX_MEMBERS + 1_000 }, (_, i) => ({ ...alive(`x${i}`), addresses: ['/nowhere'] })))
      await net.clock.advance(25)
      expect(newcomer.membership.all().filter(isPresent).length).to.equal(MAX_MEMBERS)
      expect(newcomer.membership.records().filter(({ id }) => id.startsWith('x'))).to.deep.equal([])
      for (const node of honest) expect(node.sees()).to.include.members(honest.map(({ id }) => id))
      for (const { membership } of net.nodes) membership.stop()
    })

    it('brings one that meets it first ghosts that vanish again, and no honest member with them', async () => {
      const { net, honest, send, address } = await start(seed, 3)
      net.nowhere.add('/nowhere')
      const count = 10
      const newcomer = net.start('newcomer')
      void newcomer.dial(address)
      await net.until(() => newcomer.sees().length > 1, 1_000, 'it has met one')
      send(newcomer, Array.from({ length: count }, (_, i) => ({ ...alive(`ghost${i}`), addresses: ['/nowhere'] })))
      await net.until(() => newcomer.sees().length > count, 1_000, 'the ghosts are there')
      await net.until(() => net.isOneView(), 15_000 * count / 2 + 30_000, 'the ghosts are gone')
      expect(dropped([...honest, newcomer])).to.deep.equal([])
    })
  })
}
