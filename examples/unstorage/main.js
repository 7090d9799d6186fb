// Two storages, which would normally be in two processes.

import { host } from 'groupcache'
import { createStorage } from 'unstorage'
import groupcacheDriver from './driver.js'

const options = { cluster: 'storage', discovery: [host()], listen: ['/ip4/127.0.0.1/tcp/0'] }
const [one, other] = [0, 1].map(() => createStorage({ driver: groupcacheDriver(options) }))

await one.setItem('prices:apple', { euros: 2 }, { ttl: 60 })
// the two find each other while the first value is set
while (!await other.hasItem('prices:apple')) await new Promise(resolve => setTimeout(resolve, 50))
console.log('the other has', await other.getItem('prices:apple'))
console.log('its keys are', await other.getKeys('prices'))
await other.clear()
console.log('after clear() there is', await one.getItem('prices:apple'))

await Promise.all([one.dispose(), other.dispose()])
