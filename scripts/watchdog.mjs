// Ends a test process whose event loop is blocked, and prints its stack. Mocha cannot, because its timeout waits for
// the same loop.

import { writeSync } from 'node:fs'
import { Session } from 'node:inspector'
import { Worker, isMainThread, parentPort, workerData } from 'node:worker_threads'

/** Seconds. TypeScript checks a program in one go, which may take a minute on a busy machine. */
const PATIENCE = Number(process.env.PATIENCE ?? 300)
/** One stack shows only one step of an endless loop of promises. */
const STACKS = 3
/** Milliseconds. No stack comes while the thread waits outside JavaScript. */
const STACKS_WITHIN = 5_000

/** Mocha's root hooks: they tell the other thread which test has begun. */
export const mochaHooks = isMainThread ? beat() : watch(workerData)

function beat () {
  const beats = new Int32Array(new SharedArrayBuffer(4))
  setInterval(() => Atomics.add(beats, 0, 1), 500).unref()
  const watcher = new Worker(new URL(import.meta.url), { workerData: beats, execArgv: [] })
  watcher.unref()
  return { beforeEach () { watcher.postMessage(this.currentTest.fullTitle()) } }
}

function watch (beats) {
  let test = 'none'
  let last, cpu
  let silent = 0
  parentPort.on('message', title => { test = title })
  const timer = setInterval(() => {
    if (Atomics.load(beats, 0) !== last) [last, cpu, silent] = [Atomics.load(beats, 0), process.cpuUsage(), 0]
    else if (++silent >= PATIENCE) {
      clearInterval(timer)
      const { user, system } = process.cpuUsage(cpu)
      writeSync(
        2,
        `failed: the event loop has been blocked for ${PATIENCE} s, ` +
          `which took ${Math.round((user + system) / 1e6)} s of CPU time. The test that began last: ${test}\n`
      )
      printStacksAndEnd()
    }
  }, 1_000)
}

function printStacksAndEnd () {
  const end = () => process.kill(process.pid, 'SIGKILL')
  setTimeout(end, STACKS_WITHIN)
  const session = new Session()
  const urls = new Map()
  let printed = 0
  session.connectToMainThread()
  session.on('Debugger.scriptParsed', ({ params }) => urls.set(params.scriptId, params.url))
  session.on('Debugger.paused', ({ params }) => {
    const frames = params.callFrames.map(
      ({ functionName, location }) =>
        `    at ${functionName} (${urls.get(location.scriptId)}:${location.lineNumber + 1})\n`
    )
    writeSync(2, `${frames.join('')}\n`)
    if (++printed === STACKS) end()
    session.post('Debugger.resume', () => setTimeout(() => session.post('Debugger.pause'), 50))
  })
  session.post('Debugger.enable', () => session.post('Debugger.pause'))
}
