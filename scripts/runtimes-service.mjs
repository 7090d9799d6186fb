// The service that scripts/runtimes.mjs stops: the runtime's own web server, whose one request writes after the signal.

import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { bootstrap, createGroupcache, stopOnSignals } from 'groupcache'

/** Milliseconds for which the request goes on after the signal: longer than a cache takes to stop. */
const REQUEST_TIME = 1_500
const [cluster, peer, folder] = process.argv.slice(2)

const discovery = [bootstrap([peer])]
const cache = await createGroupcache({
  cluster, name: 'service', release: '1', listen: ['127.0.0.1:0'], discovery, folder
})
const rows = cache.group('rows', { load: key => `${key} from the service` })
await cache.ready({ members: 2, signal: AbortSignal.timeout(60_000) })

const signalled = new EventTarget()
async function answer () {
  console.log('answering')
  await once(signalled, 'signal')
  await sleep(REQUEST_TIME)
  await cache.write(() => rows.remove('written'))
  return new Response('written')
}

const address = { hostname: '127.0.0.1', port: 0 }
const server = globalThis.Bun?.serve({ ...address, fetch: answer }) ??
  globalThis.Deno.serve({ ...address, onListen () {} }, answer)
function drain () {
  signalled.dispatchEvent(new Event('signal'))
  throw new Error('the queue is gone')
}
stopOnSignals(cache, { server, drain })
console.log(JSON.stringify({ pid: process.pid, port: server.port ?? server.addr.port }))
