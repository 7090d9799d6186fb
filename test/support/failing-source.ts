// A source that a test can take down, and steady gets of its keys.

import { seeded } from './seeds.ts'
import { sleep } from './virtual-time.ts'
import type { Group } from '../../src/index.ts'

export const keysOf = (count: number): string[] => Array.from({ length: count }, (_, i) => `k${i}`)
export const STALE_WHILE_REVALIDATE = { ttl: 1_000, staleWhileRevalidate: 600_000 }
export const STALE_IF_ERROR = { ttl: 1_000, staleIfError: 600_000 }

/** Has rows whose keys begin with k, and throws for others, as findUniqueOrThrow does. */
export class Database {
  queries = 0
  state: 'up' | 'down' | 'hanging' = 'up'
  version = 1
  readonly deleted = new Set<string>()

  readonly load = async (key: string): Promise<string> => {
    this.queries++
    if (this.state === 'hanging') await new Promise(() => {})
    if (this.state === 'down') throw new Error('the database is down')
    if (!key.startsWith('k') || this.deleted.has(key)) throw new Error(`no row ${key}`)
    return `${key}, version ${this.version}`
  }
}

/** Gets a key at each group every `interval` ms for `ms`, and ignores the outcomes. @returns the number of gets */
export async function traffic (
  groups: Array<Group<string>>,
  nextKey: () => string,
  ms: number,
  interval: number
): Promise<number> {
  let gets = 0
  for (let time = 0; time < ms; time += interval) {
    void Promise.allSettled(groups.map(group => group.get(nextKey())))
    gets += groups.length
    await sleep(interval)
  }
  return gets
}

export function randomOf (keys: string[]): () => string {
  const random = seeded(7)
  return () => keys[Math.floor(random() * keys.length)] as string
}
