// Warnings about a group's loader, each emitted once per process and group.

import { show, warningOf } from '../api/errors.js'

const emitted = new Set<string>()

/** @param problem - continues the sentence "the loader of group …" */
export function warnOnce (code: string, group: string, problem: string): void {
  if (emitted.has(`${code} ${group}`)) return
  emitted.add(`${code} ${group}`)
  process.emitWarning(`the loader of group ${show(group)} ${problem}`, warningOf(code))
}
