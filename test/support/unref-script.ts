// A script that asks another process for values, and is done. Arguments: cluster; 'mdns', 'host' or the address of
// the other process; an address of its own; and how it ends, if not by itself: 'stop', 'exit' or 'throw'.

import { bootstrap, createGroupcache, host, mdns } from '../../src/index.ts'

const [, , cluster, how, address, end] = process.argv
const discovery = how === 'mdns' ? mdns() : how === 'host' ? host() : bootstrap([how as string])
const cache = await createGroupcache({ cluster, listen: [`/ip4/${address}/tcp/0`], discovery: [discovery] })
cache.unref()
await cache.ready({ members: 2 })
const group = cache.group<string>('g', { load: async key => key })
const keys = Array.from({ length: 8 }, (_, i) => `${i}`)
const values = await group.getMany(keys)
await group.remove('3')
process.stdout.write(`${values.length} values`)
if (end === 'exit' || end === 'throw') cache.ref()
if (end === 'exit') process.exit()
if (end === 'throw') throw new Error('the script has failed')
if (end === 'stop') {
  await cache.stop()
  process.stdout.write(', handed over')
}
