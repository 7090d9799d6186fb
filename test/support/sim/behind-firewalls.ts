// Firewalls between a member and all others: one refuses, and the other one drops what is sent. So nobody can say whether the member is dead.

import { CalmCluster, KEYS, SETTLED } from './calm-cluster.js'

/** @returns copies that the member still answers with though their removal has resolved */
export async function oldBehindFirewalls (): Promise<number> {
  const story = new CalmCluster(1)
  const [owner, holder, other] = story.nodes
  story.start(owner, holder, other)
  await story.run(SETTLED)
  const keys = KEYS.filter(key => owner.core.view.owner(key) === owner.id)
  // a copy is kept of what is asked for again
  for (const key of [...keys, ...keys, ...keys]) await story.done(holder.group.get(key))
  const { network } = owner
  network.separate(owner.id, holder.id, 'refuses')
  network.separate(other.id, holder.id, 'drops')
  for (const end of network.endsBetween(owner.id, holder.id)) end.closed()
  for (const key of keys) story.origin.update(key)
  await story.done(owner.group.removeMany(keys))
  return keys.filter(key => holder.group.peek(key)?.version === 0).length
}

/** A newcomer hears of an owner before it has met any member, and a firewall refuses between the two. @returns values that the owner still answers with though their removal has resolved */
export async function oldBesideNewcomer (): Promise<number> {
  const story = new CalmCluster(1)
  const [owner, between, newcomer] = story.nodes
  story.start(owner, between)
  await story.run(SETTLED)
  await story.done(owner.group.getMany(KEYS))
  owner.network.separate(owner.id, newcomer.id, 'refuses')
  newcomer.start([])
  newcomer.membership.hear(owner.id, owner.membership.self)
  const keys = KEYS.filter(key => newcomer.core.view.owner(key) === owner.id)
  for (const key of keys) story.origin.update(key)
  const old = newcomer.group.removeMany(keys).then(() => keys.filter(key => owner.group.peek(key)?.version === 0).length)
  await story.run(500)
  await story.done(newcomer.transport.tryConnect(between.id))
  return story.done(old)
}
