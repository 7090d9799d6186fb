// What a get costs the processor in two builds, before and after a change: from memory, from another member, and from a loader that costs nothing. Processes of both take turns.
//
//   git worktree add /tmp/before COMMIT && (cd /tmp/before && npm ci && npm run build)
//   npm run build && node --import tsx bench/get-cost.ts --before /tmp/before/dist [--after dist] [--rounds 12]

import { execFileSync } from 'node:child_process'
import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'

const MEMBER = fileURLToPath(new URL('./get-cost-member.ts', import.meta.url))

const { values } = parseArgs({ options: { before: { type: 'string' }, after: { type: 'string', default: 'dist' }, rounds: { type: 'string', default: '12' } } })
if (values.before === undefined) throw new Error('--before: expected the dist folder of the other build')
const builds = { before: resolve(values.before), after: resolve(values.after) }
type Costs = Record<string, number>
const costs: Record<keyof typeof builds, Costs[]> = { before: [], after: [] }

for (let round = 0; round < Number(values.rounds); round++) {
  // who is first changes, so that what else the machine does is nobody's disadvantage
  for (const build of round % 2 === 0 ? ['before', 'after'] as const : ['after', 'before'] as const) {
    costs[build].push(JSON.parse(execFileSync(process.execPath, ['--import', 'tsx', MEMBER, builds[build]], { encoding: 'utf8' })) as Costs)
  }
}
for (const what of Object.keys(costs.before[0] ?? {})) {
  const [before, after] = [costs.before, costs.after].map(each => each.map(cost => cost[what] as number)) as [number[], number[]]
  const ratios = after.map((cost, i) => cost / (before[i] as number))
  console.log(`${what}: ${median(before).toFixed(0)} ns before, ${median(after).toFixed(0)} ns after; the median of the ratios of those that ran one after the other is ${median(ratios).toFixed(3)}, of the best of each ${(Math.min(...after) / Math.min(...before)).toFixed(3)}`)
}

function median (numbers: readonly number[]): number {
  const sorted = [...numbers].sort((a, b) => a - b)
  return ((sorted[Math.floor((sorted.length - 1) / 2)] as number) + (sorted[Math.ceil((sorted.length - 1) / 2)] as number)) / 2
}
