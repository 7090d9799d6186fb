// A large cluster of real processes on this machine, with reads, writes of all kinds and a replacement. It fails on a
// stale or failed read, a rejected write, or a death. Each process takes about 100 MB.
//
//     npm run large-cluster -- --members 64 --at-once 1 --seconds 15 [--quorum 33] [--light] [--commits 200]
//
// With --commits, all members follow a PostgreSQL server that gets so many commits a second, and a lapse fails the run.
// Probes and the leases of local copies alone keep two cores busy among 64 processes. With --light, the members use the
// preset `wan`, and keep local copies for two seconds.

import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { slowest, staleReads, tell } from '../../support/history.ts'
import { Origin } from '../../support/origin.ts'
import { SEED, seeded } from '../../support/seeds.ts'
import { until } from '../../support/until.ts'
import { Updates } from '../../support/updates.ts'
import { WorkerProcess, endWorkers } from '../../support/worker-process.ts'
import { LargeFeed } from './feed.ts'

/** Each process reads once a second, and the whole cluster writes as often: all share the cores of one machine. */
const READS = { perSecond: 1, tick: 1_000, isZipf: true }
const WRITE_INTERVAL = 1_000
/** Frequent questions would take CPU time from the handshakes. */
const POLL_INTERVAL = 100
/** The processes begin to read one by one, because each compiles the read path first. */
const RAMP_INTERVAL = 400
/** The commits reach their rate within this time for each member. */
const COMMIT_RAMP = 1_000
const CONNECTED_WITHIN = 180_000

const { values } = parseArgs({
  options: {
    members: { type: 'string', default: '64' },
    'at-once': { type: 'string', default: '1' },
    seconds: { type: 'string', default: '15' },
    light: { type: 'boolean' },
    quorum: { type: 'string' },
    commits: { type: 'string' }
  }
})

function count (flag: keyof typeof values): number {
  const value = Number(values[flag])
  if (Number.isInteger(value) && value > 0) return value
  throw new RangeError(`--${flag}: expected a whole number above 0, got ${values[flag]}`)
}

const [size, atOnce, phase] = [count('members'), count('at-once'), 1_000 * count('seconds')]
const quorum = values.quorum === undefined ? {} : { quorum: count('quorum') }
const light = values.light === true && { membership: { preset: 'wan' as const }, group: { hot: { ttl: 2_000 } } }
const cluster = randomUUID()
const origin = await Origin.start()
const feed = values.commits === undefined ? undefined : await LargeFeed.start()
const updates = new Updates(seeded(SEED))
const workers: WorkerProcess[] = []
let discovery: string[] = []

const running = (): WorkerProcess[] => workers.filter(({ isDead }) => !isDead)
const secondsSince = (begin: number): number => Math.round((performance.now() - begin) / 1_000)

/** Starts some processes, and waits until they are connected to all others. */
async function grow (by: number): Promise<WorkerProcess[]> {
  const added = Array.from({ length: by }, (_, i) => new WorkerProcess(`p${workers.length + i}`))
  workers.push(...added)
  const [addresses = []] = await Promise.all(added.map(worker =>
    worker.call('start', { cluster, discovery, origin: origin.path, ...quorum, ...light })))
  if (discovery.length === 0) discovery = addresses
  for (const worker of added) {
    const isConnected = async (): Promise<boolean> => {
      await sleep(POLL_INTERVAL)
      return await worker.call('connections') === running().length - 1
    }
    await until(isConnected, { timeout: CONNECTED_WITHIN, what: `${worker.name} is connected to all` })
    await worker.call('ready', running().length)
    if (feed !== undefined) await worker.call('follow', feed.url)
  }
  return added
}

async function startReads (readers: readonly WorkerProcess[]): Promise<void> {
  for (const worker of readers) {
    await worker.call('startTraffic', { seed: SEED + workers.indexOf(worker), ...READS })
    await sleep(RAMP_INTERVAL)
  }
}

/** Replaces the last process as a deploy does, while the others go on writing. */
async function replaceOne (): Promise<void> {
  const [staying, old] = [workers.slice(0, -1), workers.at(-1) as WorkerProcess]
  await updates.settled()
  const writing = setInterval(() => { updates.begin(staying) }, WRITE_INTERVAL)
  try {
    await startReads(await grow(1))
    await old.call('endTraffic')
    await old.stop()
  } finally {
    clearInterval(writing)
  }
}

function timesOf (calls: ReadonlyArray<{ begin: number, end: number }>): string {
  const times = calls.map(({ begin, end }) => (end - begin) / 1e6).sort((a, b) => a - b)
  return `median ${times[times.length >> 1]?.toFixed(1)} ms, slowest ${slowest(calls)} ms`
}

function deaths (): string[] {
  return workers.flatMap(({ name, events }) =>
    events.filter(({ event }) => event === 'member:fail').map(dead => `${name} declared ${dead.name} dead`))
}

function report (): void {
  const reads = workers.flatMap(worker => worker.reads)
  const problems = {
    'stale reads': staleReads(reads, updates.done).map(stale => tell(stale)),
    'failed reads': workers.flatMap(({ failures }) => failures.map(({ error }) => error)),
    'rejected writes': updates.done.flatMap(({ error }) => error?.message ?? []),
    deaths: deaths(),
    ...feed !== undefined && { 'problems of the feed': feed.problems }
  }
  if (feed !== undefined) console.log(feed.summary)
  console.log(`${reads.length} reads: ${timesOf(reads)}\n${updates.done.length} writes: ${timesOf(updates.done)}`)
  for (const [kind, found] of Object.entries(problems)) {
    console.log([`${found.length} ${kind}`, ...found.slice(0, 5)].join('\n  '))
    if (found.length > 0) process.exitCode = 1
  }
}

let sampling: NodeJS.Timeout | undefined
try {
  const startedAt = performance.now()
  while (workers.length < size) {
    await grow(workers.length === 0 ? 1 : Math.min(atOnce, size - workers.length))
    console.log(`${workers.length} members after ${secondsSince(startedAt)} s, ${deaths().length} deaths`)
  }
  await feed?.beginCommits(count('commits'), COMMIT_RAMP * size)
  await until(async () => {
    await sleep(POLL_INTERVAL)
    return await workers[0]?.call('ownerCount') === size
  }, { timeout: CONNECTED_WITHIN, what: 'all members own keys' })
  console.log(`all own keys after ${secondsSince(startedAt)} s`)
  await startReads(workers)
  console.log(`all read after ${secondsSince(startedAt)} s`)
  sampling = setInterval(() => { void feed?.sample(workers[0] as WorkerProcess) }, WRITE_INTERVAL)
  await updates.keepUp(workers, phase, WRITE_INTERVAL)
  if (feed !== undefined) console.log(`before the replacement, ${feed.summary}`)
  const replacedAt = performance.now()
  await replaceOne()
  console.log(`one replaced in ${secondsSince(replacedAt)} s; seed ${SEED}`)
  await updates.keepUp(running(), phase, WRITE_INTERVAL)
  await updates.settled()
  await Promise.all(running().map(worker => worker.call('endTraffic')))
  report()
} finally {
  clearInterval(sampling)
  await endWorkers()
  await feed?.stop()
  await origin.stop()
}
