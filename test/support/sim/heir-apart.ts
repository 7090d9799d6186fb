// A process starts during a partition and takes over the values of one side. Seconds later it meets the other side, which had removed them.

import { CalmCluster, KEYS, SETTLED } from './calm-cluster.js'
import type { SimNode } from './sim-node.js'

/** Milliseconds between the removal and the start of the heir: more than it would ask a companion for. */
const LONG_BEFORE = 30_000
/** Milliseconds in which the heir meets the holder. */
const MEETING = 2_000
/** Milliseconds in which members that were apart find each other again. */
const REUNION = 120_000

/** @param then - what the remover does after its removal @returns gets that are answered with a removed value, long after both sides have met */
export async function oldAtHeir (then?: (story: CalmCluster, remover: SimNode) => Promise<void>): Promise<number> {
  const story = new CalmCluster(1)
  const [remover, holder, heir] = story.nodes
  story.cut([remover], [holder])
  const heal = story.cut([remover], [heir])
  story.start(remover, holder)
  await story.run(SETTLED)
  await story.done(holder.group.getMany(KEYS))
  for (const key of KEYS) story.origin.update(key)
  await story.done(remover.group.removeMany(KEYS))
  await then?.(story, remover)
  await story.run(LONG_BEFORE)
  story.start(heir)
  await story.run(MEETING)
  await story.done(holder.leave())
  heal()
  await story.run(REUNION)
  const values = await story.done(Promise.all([heir, remover].map(node => node.group.getMany(KEYS))))
  return values.flat().filter(({ version }) => version === 0).length
}
