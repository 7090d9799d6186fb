// A process with the functions of function-graph.ts. Its arguments are the cluster, its release and its seeds.

import { setTimeout as sleep } from 'node:timers/promises'
import { bootstrap, createGroupcache } from '../../src/index.ts'
import { defineGraph, type Release } from './function-graph.ts'
import { answerCalls } from './ipc-calls.ts'

const [cluster, release, ...seeds] = process.argv.slice(2)
const cache = await createGroupcache({
  cluster, listen: ['127.0.0.1:0'], discovery: seeds.length === 0 ? [] : [bootstrap(seeds)], log: false
})

process.on('disconnect', () => process.exit())
answerCalls({
  ...defineGraph(cache, Number(release) as Release, () => sleep(2)),
  address: () => String(cache.multiaddrs[0]),
  ready: (members: number) => cache.ready({ members }),
  stop: () => cache.stop()
})
process.send?.({ id: 0 })
