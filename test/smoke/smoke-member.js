// What a user's service does, in plain JavaScript: a member with a group, which smoke.spec.ts tells what to read.

import { createGroupcache, host } from 'groupcache'

const [name, cluster] = process.argv.slice(2)
const cache = await createGroupcache({ name, cluster, listen: ['/ip4/127.0.0.1/tcp/0'], discovery: [host()] })
const loaded = []
const squares = cache.group('squares', {
  load: key => {
    loaded.push(key)
    return { square: Number(key) ** 2 }
  }
})
await cache.ready({ members: 3, signal: AbortSignal.timeout(90_000) })

let reads = 0
const stopping = new AbortController()
const wrong = []

async function readOn (keys) {
  while (!stopping.signal.aborted) {
    const values = await squares.getMany(keys).catch(err => [err])
    const isRight = values.length === keys.length && values.every(({ square }, i) => square === Number(keys[i]) ** 2)
    if (!isRight) wrong.push(String(values[0]))
    reads += keys.length
  }
  await cache.stop()
  process.disconnect()
}

const calls = {
  get: async keys => (await squares.getMany(keys)).map(({ square }) => square),
  readOn: keys => { readOn(keys) },
  seen: () => ({ loaded, reads, wrong, members: cache.members.map(({ name }) => name).sort() }),
  stop: () => { stopping.abort() }
}
process.on('message', async ({ id, call, args }) => { process.send({ id, value: await calls[call](...args) }) })
process.send('ready')
