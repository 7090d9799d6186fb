// A member that only asks loads a key for its owner, and is the last to hear that the key was removed: the next owner has heard of it, and asks for another load.

import { CalmCluster, SETTLED } from './calm-cluster.js'

/** For a message to arrive. */
const TOLD = 50

/** @returns 1 if the next owner is answered with what was loaded before the change */
export async function oldFromLastToHear (): Promise<number> {
  const story = new CalmCluster(1, {}, 'others')
  const { origin, nodes: [owner, loader, next] } = story
  story.start(owner, loader, next)
  await story.run(SETTLED)
  // each load brings the value as it was when the load began, and ends when the story says so
  const gate = Promise.withResolvers<void>()
  origin.load = async (_node, key) => {
    const value = { key, version: origin.version(key), source: 0 }
    await gate.promise
    return value
  }
  const first = owner.core.network.peer(loader.id).fetch('g', 'k', 'load')
  await story.run(TOLD)
  origin.update('k')
  const second = next.core.network.peer(loader.id).fetch('g', 'k', 'load')
  await story.run(TOLD)
  gate.resolve()
  const [before, after] = await story.done(Promise.all([first, second].map(async answer => Buffer.from((await answer)?.bytes ?? []).toString('hex'))))
  if (before === '') throw new Error('the member has loaded nothing')
  return Number(after === before)
}
