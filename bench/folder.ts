// How long gets wait while a process takes its values up from a folder, beside the same gets in the same process afterwards.
//
//   npm run build && node --import tsx bench/folder.ts [--megabytes 1000] [--value-bytes 1000]

import { fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { bytes, createGroupcache } from 'groupcache'
import type { Group, StandaloneGroupcache } from 'groupcache'

const KEYS_AT_ONCE = 1_000
/** Milliseconds between two gets. */
const PAUSE = 1
/** Milliseconds after which a process takes nothing up any more. */
const PATIENCE = 60_000

const { values } = parseArgs({ options: { megabytes: { type: 'string', default: '1000' }, 'value-bytes': { type: 'string', default: '1000' }, folder: { type: 'string' }, role: { type: 'string' } } })
const value = new Uint8Array(Number(values['value-bytes'])).fill(1)
const count = KEYS_AT_ONCE * Math.ceil(Number(values.megabytes) * 1e6 / value.length / KEYS_AT_ONCE)

async function start (folder: string): Promise<{ cache: StandaloneGroupcache, group: Group<Uint8Array> }> {
  const maxBytes = 2 * count * (value.length + 200)
  const cache = await createGroupcache({ cluster: 'folder', folder, secret: 'only for this bench', maxBytes, handOver: { timeout: 10 * PATIENCE, maxBytes }, discovery: [], listen: ['/ip4/127.0.0.1/tcp/0'] })
  return { cache, group: cache.group('values', { codec: bytes(), maxBytes, loadMany: keys => keys.map(() => value) }) }
}

const seconds = (since: number): string => `${((performance.now() - since) / 1_000).toFixed(1)} s`

async function write (folder: string): Promise<void> {
  const { cache, group } = await start(folder)
  for (let from = 0; from < count; from += KEYS_AT_ONCE) await group.getMany(Array.from({ length: KEYS_AT_ONCE }, (_, i) => `key:${from + i}`))
  const begin = performance.now()
  await cache.stop()
  console.log(`${count.toLocaleString('en')} values of ${value.length} bytes are written in ${seconds(begin)}`)
}

/** Gets a value again and again. Each counts from when it was due, so a process that stands still shows. */
async function getUntil (group: Group<Uint8Array>, isOver: () => boolean): Promise<string> {
  const waits: number[] = []
  while (!isOver()) {
    const due = performance.now() + PAUSE
    await delay(PAUSE)
    await group.get(`key:${count - 1}`)
    waits.push(Math.max(0, performance.now() - due))
  }
  waits.sort((a, b) => a - b)
  const at = (part: number): string => (waits[Math.floor(part * (waits.length - 1))] ?? NaN).toFixed(1)
  return `${waits.length} gets wait ${at(0.5)} ms in the median, ${at(0.99)} at the 99th percentile, ${at(1)} at most`
}

async function read (folder: string): Promise<void> {
  const { group } = await start(folder)
  const [begin, cpu] = [performance.now(), process.cpuUsage()]
  // Node.js compiles the way of a get then, which takes as long with an empty folder
  await group.get(`key:${count - 1}`)
  console.log(`the first get of the process takes ${(performance.now() - begin).toFixed(1)} ms`)
  const meanwhile = await getUntil(group, () => group.stats().items >= count || performance.now() > begin + PATIENCE)
  const [took, { user, system }, { items }] = [performance.now() - begin, process.cpuUsage(cpu), group.stats()]
  console.log(`${items.toLocaleString('en')} are taken up in ${seconds(begin)}, with ${((user + system) / items).toFixed(1)} µs of processor time each; ${meanwhile}`)
  console.log(`afterwards ${await getUntil(group, () => performance.now() > begin + 2 * took)}`)
  // a stop would write all of it again
  process.exit()
}

if (values.folder !== undefined) await (values.role === 'write' ? write : read)(values.folder)
else {
  const folder = await mkdtemp(join(tmpdir(), 'groupcache-bench-'))
  try {
    for (const role of ['write', 'read']) {
      const [code] = await once(fork(fileURLToPath(import.meta.url), [...process.argv.slice(2), '--folder', folder, '--role', role]), 'exit') as [number | null]
      if (code !== 0) throw new Error(`expected the process that is to ${role} to end with 0, got ${String(code)}`)
    }
  } finally {
    await rm(folder, { recursive: true })
  }
}
