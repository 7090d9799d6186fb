// The removal protocol of one node, on a fake network.

import { Coherence } from '../../../src/invalidation/coherence.js'
import { FakeClock } from '../../support/fake-clock.js'
import { fakeLog } from '../../support/fake-log.js'
import { seeded } from '../../support/seeds.js'
import { FakeGroup, FakeNetwork } from './fake-network.js'
import type { Ports } from '../../../src/invalidation/ports.js'

export interface Fixture extends Pick<
  Coherence,
  'log' | 'notifier' | 'coordinator' | 'missed' | 'catchUp' | 'remover'
> {
  clock: FakeClock
  network: FakeNetwork
  /** The group 'g'. */
  group: FakeGroup
  groups: Map<string, FakeGroup>
  ports: Ports
  coherence: Coherence
}

/** The node is not started, so it has no timer, and its read fence is closed. @param ring - the owner first */
export function fixture (ring: string[], clock = new FakeClock()): Fixture {
  const network = new FakeNetwork(...ring)
  const group = new FakeGroup()
  const groups = new Map([['g', group]])
  const ports: Ports = {
    view: network,
    network: network as unknown as Ports['network'],
    groups,
    clock,
    random: seeded(1),
    log: fakeLog(),
    ownedLately: () => network.wasOwner,
    isClientOnly: () => false,
    lacksLease: () => false,
    candidates: () => network.named,
    meet: () => undefined,
    saidGoodbye: () => false,
    onQuorum: () => {},
    onStandstill: () => {}
  }
  const coherence = new Coherence(ports)
  return { ...coherence, clock, network, group, groups, ports, coherence }
}
