// Two members that find each other, ask each other, and stop. Their warnings go to standard error.

import { randomUUID } from 'node:crypto'
import { createGroupcache, host } from '../../src/index.ts'

const options = { cluster: randomUUID(), listen: ['/ip4/127.0.0.1/tcp/0'], discovery: [host()] }
const [first, second] = await Promise.all([
  createGroupcache({ ...options, name: 'a' }),
  createGroupcache({ ...options, name: 'b' })
])
await Promise.all([first, second].map(node => node.ready({ members: 2, signal: AbortSignal.timeout(20_000) })))
const groups = [first, second].map(node => node.group<string>('g', { load: key => `value of ${key}` }))
for (const group of groups) await group.getMany(Array.from({ length: 50 }, (_, i) => `k${i}`))
await Promise.all([first, second].map(node => node.stop()))
console.log('well')
