// Prints the membership's messages in a large simulated cluster: npm run simulate -- traffic --members 200

import { parseArgs } from 'node:util'
import { PHASE, countTraffic } from '../support/membership-sim/traffic.ts'

const { values } = parseArgs({ options: { members: { type: 'string', default: '200' } } })
console.log(`Sent by ${values.members} members together, in ${PHASE / 1_000} s from each event:`)
console.table(await countTraffic(Number(values.members)))
