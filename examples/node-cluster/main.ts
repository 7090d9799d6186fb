// Starts the primary and its workers, reads keys, replaces the workers, reads the keys again, and stops everything.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { request } from 'node:http'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { freePort } from '../free-ports.ts'

interface Answer { square: number, pid: number, loads: number }

const WORKERS = 3
const KEYS = 60
const port = await freePort()
// a deadline for the whole example, in case something hangs
const late = setTimeout(() => { throw new Error('this took more than three minutes') }, 180_000)

const primary = spawn(process.execPath, [fileURLToPath(new URL('primary.js', import.meta.url))], {
  stdio: ['ignore', 'pipe', 'inherit'],
  env: { ...process.env, WORKERS: `${WORKERS}`, PORT: `${port}`, CACHE_CLUSTER: `shop-${process.pid}` }
})
process.on('exit', () => { primary.kill('SIGKILL') })
const lines = createInterface({ input: primary.stdout })[Symbol.asyncIterator]()

assert.equal((await lines.next()).value, 'ready')
const before = await read()
console.log(`start:   ${before.size} workers, ${KEYS} keys read at each, ${sum(before)} loads`)
assert.equal(sum(before), KEYS)

primary.kill('SIGHUP')
assert.equal((await lines.next()).value, 'replaced')
const after = await read()
console.log(`SIGHUP:  ${after.size} other workers, ${KEYS} keys read at each, ${sum(after)} loads`)
assert([...after.keys()].every(pid => !before.has(pid)))
assert(sum(after) <= KEYS / 10) // 0, unless this machine is very busy

const exit = once(primary, 'exit')
primary.kill('SIGTERM')
console.log(`SIGTERM: ended with ${String((await exit)[0])}`)
clearTimeout(late)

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
