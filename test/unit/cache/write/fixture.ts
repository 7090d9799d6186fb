// The removal protocol of one node, on a fake network.

import { Mailbox } from '../../../../src/cache/rpc/mail/mailbox.ts'
import { AwakeClock } from '../../../../src/cache/model/awake-clock.ts'
import { Coherence } from '../../../../src/cache/write/coherence.ts'
import { Answerers } from '../../../../src/cache/rpc/answering/answerers.ts'
import { FakeClock } from '../../../support/fake-clock.ts'
import { fakeLog } from '../../../support/fake-log.ts'
import { seeded } from '../../../support/seeds.ts'
import { FakeGroup, FakeNetwork } from './fake-network.ts'
import type { MailboxContext } from '../../../../src/cache/rpc/mail/context.ts'
import type { Ports } from '../../../../src/cache/write/ports.ts'
import type { Message } from '../../../../src/cache/rpc/messages/message.ts'

export interface Fixture extends Pick<Coherence, 'removalLog' | 'broadcaster' | 'catchUp' | 'writer'> {
  clock: FakeClock
  network: FakeNetwork
  /** The group 'g'. */
  group: FakeGroup
  groups: Map<string, FakeGroup>
  ports: Ports
  coherence: Coherence
  /** Has the node answer a peer's request. */
  receive: <Q, A>(from: string, kind: Message<Q, A>, question: Q, stream?: { isClosed: boolean }) => Promise<A>
}

/** The node is not started, so it has no timer, and its read fence is closed. @param ring - the owner first */
export function fixture (ring: string[], clock = new FakeClock()): Fixture {
  const network = new FakeNetwork(...ring)
  const group = new FakeGroup()
  const groups = new Map([['g', group]])
  const ports: Ports = {
    view: network,
    network: network as unknown as Ports['network'],
    mailbox: new Mailbox({ clock } as Partial<MailboxContext> as MailboxContext, undefined),
    groups,
    clock,
    awake: new AwakeClock(clock),
    random: seeded(1),
    log: fakeLog(),
    ownedLately: () => network.wasOwner,
    ownsNothing: () => false,
    lacksLease: () => false,
    candidates: () => network.named,
    meet: () => undefined,
    saidGoodbye: () => false,
    warnOfWrite: () => {},
    onQuorum: () => {},
    onExpiry: () => {},
    onStandstill: () => {}
  }
  const coherence = new Coherence(ports)
  coherence.bars.dependents.tags.open({ name: 'g', invalidateDependents: () => {} }).matchAll()
  const answerers = new Answerers(() => {})
  coherence.handleRequests(answerers)
  const receive: Fixture['receive'] = async (from, { type }, question, stream = { isClosed: false }) =>
    await answerers.byType.get(type)?.handle(from, question, stream as never) as never
  return { ...coherence, clock, network, group, groups, ports, coherence, receive }
}
