// A worker thread that creates a member, and then blocks like an idle thread of a pool. With `waits`, it blocks
// only after a message, until the shared number changes, and then reports a value from its memory.

import { parentPort, workerData } from 'node:worker_threads'
import { bootstrap, createGroupcache } from '../../src/index.ts'

const { cluster, seed, isClient, waits } =
  workerData as { cluster: string, seed: string, isClient: boolean, waits?: Int32Array }
const cache = await createGroupcache({
  cluster,
  discovery: [bootstrap([seed])],
  ...isClient ? { weight: 0, listen: [] } : { listen: ['127.0.0.1:0'] }
})
const group = cache.group('g', { load: key => key, ...isClient && { hot: false } })
await cache.ready({ members: 2 })
parentPort?.postMessage(await group.get('k'))
if (waits === undefined) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)
else {
  parentPort?.on('message', (key: string) => {
    parentPort?.postMessage('blocked')
    Atomics.wait(waits, 0, 0)
    parentPort?.postMessage(group.peek(key))
  })
}
