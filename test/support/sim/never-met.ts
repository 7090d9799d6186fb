// Two processes share a folder, and a firewall keeps them apart for as long as they live.

import { CalmCluster, KEYS, SETTLED } from './calm-cluster.js'

/** @returns values that come back from the folder though the process that stopped first had removed them */
export async function oldBesideUnmet (): Promise<number> {
  const story = new CalmCluster(1, {}, 'load', false, undefined, true)
  const [remover, holder, next] = story.nodes
  story.cut([remover], [holder])
  story.start(remover, holder)
  await story.run(SETTLED)
  await story.done(holder.group.getMany(KEYS))
  for (const key of KEYS) story.origin.update(key)
  await story.done(remover.group.removeMany(KEYS))
  await story.done(remover.leave())
  await story.done(holder.leave())
  story.start(next)
  await story.run(SETTLED)
  return KEYS.filter(key => next.group.peek(key)?.version === 0).length
}
