// Counts what the membership of a simulated cluster sends: at a start, when idle, and at each kind of change.

import { all, patch } from '../patch.ts'
import { ProcessTransport } from './process-transport.ts'
import { Scenario } from './scenario.ts'
import type { SimProcess } from './sim-process.ts'

/** Broadcasts by gossip, table exchanges, probes, indirect probes, and polls. */
const KINDS = ['publish', 'exchange', 'ping', 'pingBy', 'pollBy'] as const
/** Milliseconds for which each phase is counted. Its counts include what an idle cluster sends in that time. */
export const PHASE = 30_000

/** `agreedAfter`: milliseconds until all members had the same view. */
type Counts = Record<typeof KINDS[number] | 'agreedAfter', number>
type Phase = 'start' | 'idle' | 'join' | 'leave' | 'crash'

export async function countTraffic (members: number, seed = 1): Promise<Record<Phase, Counts>> {
  const cluster = new Scenario({ seed })
  let counts: Counts
  const restore = all(...KINDS.map(kind => patch(ProcessTransport, kind, original =>
    function (this: ProcessTransport, ...args: unknown[]) {
      counts[kind]++
      return Reflect.apply(original, this, args) as never
    })))
  const phase = async (size: number, change: () => unknown): Promise<Counts> => {
    counts = { publish: 0, exchange: 0, ping: 0, pingBy: 0, pollBy: 0, agreedAfter: 0 }
    change()
    const hasAgreed = (): boolean => cluster.members.length === size && cluster.isOneView()
    counts.agreedAfter = await cluster.until(hasAgreed, PHASE, 'all agree')
    await cluster.run(PHASE - counts.agreedAfter)
    return { ...counts }
  }
  const second = (): SimProcess => cluster.members[1] as SimProcess
  try {
    const start = await phase(members, () => Array.from({ length: members }, () => cluster.start()))
    await cluster.run(PHASE / 2)
    return {
      start,
      idle: await phase(members, () => {}),
      join: await phase(members + 1, () => cluster.start()),
      leave: await phase(members, () => second().leave()),
      crash: await phase(members - 1, () => { cluster.network.vanish(second(), 'process') })
    }
  } finally {
    restore()
  }
}
