// Empties a folder from outside, for data that changes while no process runs.

import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { diskStorage } from './disk.js'
import { isLeft } from './kept-values.js'

/** Each cluster has one of its own in the folder. */
const OF_CLUSTER = /^[0-9a-f]{16}$/
/** An empty volume may have these. */
const OF_SYSTEM = /^(?:\.|lost\+found$)/

/** Deletes what processes have left that stopped. The marks of those that run stay: without them others would trust what is older. @returns how many processes had left something; undefined = the folder has other things, and nothing of any cluster */
export async function forgetLeft (folder: string): Promise<number | undefined> {
  const names = (await readdir(folder)).filter(name => !OF_SYSTEM.test(name))
  const clusters = names.filter(name => OF_CLUSTER.test(name))
  if (clusters.length === 0 && names.length > 0) return undefined
  let count = 0
  for (const name of clusters) {
    const storage = diskStorage(join(folder, name))
    for (const path of (await storage.list()).filter(isLeft)) {
      await storage.remove(path)
      count++
    }
  }
  return count
}
