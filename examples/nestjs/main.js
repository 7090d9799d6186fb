// Starts two processes of the API, and asks both.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { setTimeout } from 'node:timers/promises'

async function startProcess () {
  const child = spawn(process.execPath, ['--import', 'tsx', 'app.ts'], { stdio: ['ignore', 'pipe', 'inherit'] })
  const [url] = await once(createInterface({ input: child.stdout }), 'line')
  return { child, url }
}

const first = await startProcess()
const second = await startProcess()
const names = new Map([[first.child.pid, 'the first'], [second.child.pid, 'the second']])

const ask = async ({ url }) => names.get((await (await fetch(`${url}/reports/7`)).json()).madeBy)
const isCached = async ({ url }) => await (await fetch(`${url}/reports/7/cached`)).text() === 'true'

/** Asks one process, and then the other. */
async function show (when, one, other) {
  const maker = await ask(one)
  // the response is sent before it is cached
  while (!await isCached(one)) await setTimeout(10)
  console.log(`${when}: made by ${maker}; the other one answers with what ${await ask(other)} made`)
}

await show('report 7', first, second)
await fetch(`${first.url}/reports`, { method: 'DELETE' })
await show('cleared at the first', second, first)

for (const { child } of [first, second]) child.kill('SIGTERM')
await Promise.all([first, second].map(({ child }) => once(child, 'exit')))
