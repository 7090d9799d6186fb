// Starts PM2 with ecosystem.config.cjs, reads keys, reloads, reads them again, and stops. It uses a temporary PM2 home,
// so yours is not touched.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { request } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { freePort } from '../free-ports.ts'

interface Answer { square: number, pid: number, loads: number }

const WORKERS = 3
const KEYS = 60
const home = await mkdtemp(join(tmpdir(), 'pm2-'))
const port = await freePort()

try {
  await pm2('start', fileURLToPath(new URL('ecosystem.config.cjs', import.meta.url)))
  const before = await read()
  console.log(`start:   ${before.size} workers, ${KEYS} keys read at each, ${sum(before)} loads`)
  assert.equal(sum(before), KEYS)

  await pm2('reload', 'shop')
  const after = await read()
  console.log(`reload:  ${after.size} other workers, ${KEYS} keys read at each, ${sum(after)} loads`)
  assert([...after.keys()].every(pid => !before.has(pid)))
  assert(sum(after) <= KEYS / 10) // 0, unless this machine is very busy
} finally {
  await pm2('kill')
  await rm(home, { recursive: true, force: true })
}

async function pm2 (...args: string[]): Promise<void> {
  await promisify(execFile)('pm2', args, {
    timeout: 120_000,
    env: {
      ...process.env,
      PM2_HOME: home,
      PM2_DISABLE_VERSION_CHECK: 'true',
      PORT: `${port}`,
      CACHE_CLUSTER: `shop-${process.pid}`
    }
  })
}

/** Reads all keys at every worker. @returns how many each has loaded, by its process id */
async function read (): Promise<Map<number, number>> {
  const loads = new Map<number, number>()
  // connections go to the workers in turn
  for (let turn = 0; turn < WORKERS; turn++) {
    for (let key = 1; key <= KEYS; key++) await get(key)
  }
  for (let tries = 0; tries < 100; tries++) {
    const { pid, loads: count } = await get(1)
    loads.set(pid, count)
  }
  assert.equal(loads.size, WORKERS)
  return loads
}

/** Uses a new connection. fetch would reuse one, and reach the same worker again. */
async function get (key: number): Promise<Answer> {
  const sent = request({ host: '127.0.0.1', port, path: `/${key}`, agent: false })
  sent.end()
  const [response] = await once(sent, 'response', { signal: AbortSignal.timeout(30_000) }) as [AsyncIterable<Buffer>]
  const parts: Buffer[] = []
  for await (const part of response) parts.push(part)
  const answer = JSON.parse(Buffer.concat(parts).toString()) as Answer
  assert.equal(answer.square, key ** 2)
  return answer
}

function sum (loads: Map<number, number>): number {
  return [...loads.values()].reduce((sum, count) => sum + count, 0)
}
