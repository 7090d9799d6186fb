// One of the two members of the benchmark of the limits. It sends its address, and then prepares the call that it is
// given, if any. It measures that call at the next message.

import { once } from 'node:events'
import { bootstrap, createGroupcache } from 'groupcache'
import { callsOf, type Call } from './calls.ts'

export interface Job { readonly name: string, readonly factor: number }

export interface Measured {
  readonly size: number
  /** Milliseconds. */
  readonly cpu: number
  /** By how many bytes the peak of the resident memory has grown. */
  readonly memory: number
  /** How many calls have ended in each way: 'ok', or the name of an error. */
  readonly outcomes: Record<string, number>
}

const [source, seed] = process.argv.slice(2)
const discovery = seed === undefined ? [] : [bootstrap([seed])]
const cache = await createGroupcache({ cluster: 'limits', listen: ['127.0.0.1:0'], discovery, log: false })
const calls = callsOf(cache, source === 'database')
process.on('disconnect', () => process.exit())
await cache.ready({ members: seed === undefined ? 1 : 2 })
process.send?.(String(cache.multiaddrs[0]))

const [{ name, factor }] = await once(process, 'message') as [Job]
const call = calls[name] as Call
const size = factor * call.size
await call.prepare?.(size)
process.send?.('prepared')
await once(process, 'message')

const outcomes: Measured['outcomes'] = {}
const count = (outcome: string): void => { outcomes[outcome] = (outcomes[outcome] ?? 0) + 1 }
const [onResult, onError] = [() => { count('ok') }, (err: Error) => { count(err.name) }]
const before = { cpu: process.cpuUsage(), memory: process.memoryUsage.rss() }
await Promise.all(call.run(size).map(promise => promise.then(onResult, onError)))
const { user, system } = process.cpuUsage(before.cpu)
const memory = 1024 * process.resourceUsage().maxRSS - before.memory
process.send?.({ size, cpu: (user + system) / 1_000, memory, outcomes } satisfies Measured)
