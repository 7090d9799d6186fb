// Finds how much memory this process may use, from which the default `maxBytes` follows.

import { getHeapStatistics } from 'node:v8'
import { resourceLimits } from 'node:worker_threads'
import { containerMemory, machineMemory } from './system-facts.ts'
import { readSystemFile } from './system-file.ts'

/** Share of a cache's bytes that is on V8's heap when all of its values are in use. The rest is encoded, outside it. */
const ON_HEAP = 1 / 2

/**
 * For cgroup versions 2 and 1: the line of /proc/self/cgroup that names the process's cgroup, where the hierarchy is
 * mounted, and the files that hold limits. A container does not see the cgroups above its own, but in version 1 its
 * `memory.stat` reports their limit. The soft limit of version 1 is a reservation, and does not count.
 */
const HIERARCHIES = [
  { line: /^0::(.*)/m, mount: '/sys/fs/cgroup', files: ['memory.max', 'memory.high'] },
  {
    line: /^\d+:[^:]*\bmemory\b[^:]*:(.*)/m,
    mount: '/sys/fs/cgroup/memory',
    files: ['memory.limit_in_bytes', 'memory.stat']
  }
]
const LIMIT = /^(?:hierarchical_memory_limit )?(\d+|max)$/m

/**
 * Bytes of memory available to this process, by the smallest of three limits: the container's, the machine's, or that
 * of V8's heap, which `--max-old-space-size` and the limits of a worker thread set.
 *
 * @param container - 0 = there is none
 */
export function availableMemory ({
  container = cgroupLimit() ?? containerMemory() ?? 0,
  machine = machineMemory() ?? Infinity,
  heap = getHeapStatistics().heap_size_limit
} = {}): number {
  return Math.min(machine, ...[container, heap / ON_HEAP].filter(limit => limit > 0))
}

/**
 * Bytes of V8's heap for objects that live long. V8 reports only the sum with the young generation, which is most of a
 * small heap on newer versions of Node.js.
 */
export function oldSpaceLimit (flags = `${process.env.NODE_OPTIONS} ${process.execArgv.join(' ')}`): number {
  const given = Number([...flags.matchAll(/--max[-_]old[-_]space[-_]size=(\d+)/g)].at(-1)?.[1])
  const mebibytes = given || (resourceLimits.maxOldGenerationSizeMb ?? Infinity)
  return Math.min(getHeapStatistics().heap_size_limit, mebibytes * 1024 * 1024)
}

/**
 * Returns the smallest limit of the process's cgroup and those above it. ECS, Fargate and systemd slices set theirs
 * above, where `process.constrainedMemory()` does not look.
 *
 * @returns bytes, or undefined if no cgroup can be read
 */
export function cgroupLimit (read = readSystemFile): number | undefined {
  const cgroups = read('/proc/self/cgroup')
  const limits: number[] = []
  for (const { line, mount, files } of HIERARCHIES) {
    for (const path = line.exec(cgroups)?.[1]?.split('/') ?? []; path.length > 0; path.pop()) {
      for (const file of files) {
        const limit = LIMIT.exec(read(`${mount}${path.join('/')}/${file}`))?.[1]
        if (limit !== undefined) limits.push(limit === 'max' ? Infinity : Number(limit))
      }
    }
  }
  return limits.length > 0 ? Math.min(...limits) : undefined
}
