// Another member of the cluster. It owns its share of the keys, and prepares a round when its parent asks for that.

import { joinCluster } from './cluster.ts'
import { forAll, operations, type Step } from './operations.ts'
import { groupcacheSide } from './side.ts'

export interface Order { operation: string, ids: number[] }

const [seed, scale] = process.argv.slice(2)
const side = await groupcacheSide(await joinCluster(seed), Number(scale))
const steps = new Map(operations(Number(scale)).map(({ name, prepare }) => [name, prepare]))

process.on('message', ({ operation, ids }: Order) => {
  void forAll(side, steps.get(operation) as Step, ids).then(() => process.send?.('prepared'))
})
process.on('disconnect', () => { process.exit() })
process.send?.('started')
