// One process of a shop whose queries join the transaction of their async context. Each write pauses before its
// transaction ends, so that the test can force a race.

import { createGroupcache } from 'groupcache'
import { AsyncLocalStorage } from 'node:async_hooks'
import { EventEmitter, once } from 'node:events'
import { answerCalls } from './ipc-calls.ts'
import { orms } from './orms.mjs'

const [name, url] = process.argv.slice(2)
const orm = await orms[name](url)
const cache =
  await createGroupcache({ cluster: name, listen: ['127.0.0.1:0'], discovery: [], context: 'none', log: false })
const current = new AsyncLocalStorage()
const client = () => current.getStore() ?? orm.client
const transaction = work => orm.transaction(client(), tx => current.run(tx, work))

const product = cache.memoize('product', id => orm.find(client(), id), { tags: row => [`product:${row.id}`] })
const price = cache.memoize('price', async id => (await product(id)).cents)
const read = async id => [await price(id), (await product(id)).cents]

function setPrice (id, beforeCommit) {
  return cache.write(() => transaction(async () => {
    await orm.update(client(), id, 200)
    await beforeCommit?.()
  }), { tags: [`product:${id}`] })
}

const declined = new Error('the card was declined')
const decline = () => { throw declined }
const unlessDeclined = err => { if (err !== declined) throw err }
const checkout = work => cache.write(() => transaction(work), { tags: ['orders'] })

const writes = {
  'a commit': (id, pause) => setPrice(id, pause),
  'a rollback': (id, pause) => setPrice(id, () => pause().then(decline)),
  'a nested commit': (id, pause) => checkout(() => setPrice(id).then(pause)),
  'a nested rollback': (id, pause) => checkout(() => setPrice(id, () => pause().then(decline)).catch(unlessDeclined)),
  'a rollback around a nested commit': (id, pause) => checkout(() => setPrice(id).then(pause).then(decline)),
  'an error after the commit': (id, pause) =>
    cache.write(() => transaction(() => setPrice(id).then(pause)).then(decline)),
  'a transaction outside the scope': (id, pause) => transaction(() => setPrice(id).then(pause))
}

const steps = new EventEmitter()
let writing

answerCalls({
  read,
  addPeer: address => cache.addPeer(address),
  ready: () => cache.ready({ members: 3 }),
  /** Resolves with what the writer reads when it pauses. */
  begin: (kind, id) => new Promise((resolve, reject) => {
    writing = writes[kind](id, async () => {
      resolve(await read(id))
      await once(steps, 'finish')
    }).catch(unlessDeclined)
    writing.catch(reject)
  }),
  async finish () {
    steps.emit('finish')
    await writing
  }
})
process.once('disconnect', () => process.exit())
process.send(String(cache.multiaddrs[0]))
