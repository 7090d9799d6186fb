// Reads the CPU time of this process and of its children. Contestants take turns, so the children's time belongs to the
// contestant whose turn it is.

import { readFileSync, readdirSync } from 'node:fs'

/** Linux counts the CPU time of whole processes in ticks of this many milliseconds. */
const TICK = 10

/** Milliseconds of CPU time of this process, and of all its descendants. */
export interface ProcessorTime { readonly here: number, readonly there: number }

/** The CPU time so far; undefined except on Linux. */
export function processorTime (): ProcessorTime | undefined {
  const { user, system } = process.cpuUsage()
  try {
    return { here: (user + system) / 1_000, there: childrenOf(process.pid).reduce((sum, pid) => sum + timeOf(pid), 0) }
  } catch {
    return undefined
  }
}

/** Includes the process's descendants. */
function timeOf (pid: number): number {
  const own = readdirSync(`/proc/${pid}/task`).reduce(
    (sum, thread) => sum + Number(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8').split(' ')[0]) / 1e6,
    0
  )
  return childrenOf(pid).reduce((sum, child) => sum + timeOf(child), own)
}

/** The CPU time of a process and its descendants, including ended ones, in steps of 10 ms. NaN except on Linux. */
export function timeOfAll (pid: number): number {
  try {
    // skip the name, which may contain spaces; then take the user and system times of the process and of its ended
    // children
    const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').replace(/^.*\) /s, '').split(' ').slice(11, 15)
    return childrenOf(pid).reduce(
      (sum, child) => sum + timeOfAll(child),
      fields.reduce((sum, ticks) => sum + Number(ticks) * TICK, 0)
    )
  } catch {
    return NaN
  }
}

function childrenOf (pid: number): number[] {
  return readdirSync(`/proc/${pid}/task`).flatMap(thread =>
    readFileSync(`/proc/${pid}/task/${thread}/children`, 'utf8')
      .split(' ')
      .filter(text => text !== '')
      .map(Number)
  )
}
