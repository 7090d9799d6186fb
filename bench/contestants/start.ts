// Measures the cost of importing a package. Each round starts new processes, which report what their import took.

import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import type { Contestant } from './contestant.ts'
import type { Ours } from './groupcache.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
/** The minimum number of processes per round. */
const MIN_STARTS = 3

/** Milliseconds of CPU time for one import. Unlike wall time, it hardly depends on other programs. */
async function importTime (name: string): Promise<number> {
  const code = `const before = process.cpuUsage(); await import('${name}'); const { user, ` +
    'system } = process.cpuUsage(before); console.log((user + system) / 1000)'
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', code], { cwd: ROOT })
  return Number(stdout)
}

/** Imports per second of CPU time, from the fastest import of a round. */
function imports (name: string): Contestant['rate'] {
  return async (_inFlight, ms) => {
    let shortest = Infinity
    const begin = performance.now()
    for (let starts = 0; starts < MIN_STARTS || performance.now() - begin < ms; starts++) {
      shortest = Math.min(shortest, await importTime(name))
    }
    return 1_000 / shortest
  }
}

export async function openImport (size: number): Promise<Ours> {
  return { work: { keys: [], size }, rate: imports('groupcache'), close: async () => {} }
}

export async function openImportOfIoredis (): Promise<Contestant> {
  return { rate: imports('ioredis'), close: async () => {} }
}
