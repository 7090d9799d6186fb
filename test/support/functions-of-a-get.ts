// Prints the functions of src/ that run at each get of a value that another member has, as JSON. Both members are in this process. Run with tsx.

import { Session } from 'node:inspector/promises'
import { keyOwnedBy, startCluster, stopNodes } from './nodes.js'
import type { Group } from '../../src/index.js'

const SRC = new URL('../../src/', import.meta.url).href
const GETS = 20

const [owner, asker] = await startCluster(2)
const load = (key: string): object => ({ key, names: ['a', 'b'], at: 5 })
// no copies, so that each get asks the owner
const [, group] = [owner, asker].map(node => node?.group<object>('g', { load, hot: false })) as [Group<object>, Group<object>]
const keys = [0, 100, 200].map(from => keyOwnedBy('n0', group, from))
for (let i = 0; i < GETS; i++) await group.get(keys[i % keys.length] as string)

const session = new Session()
session.connect()
await session.post('Profiler.enable')
await session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: false })
const ran = new Map<string, number>()
for (let i = 0; i < GETS; i++) {
  await session.post('Profiler.takePreciseCoverage')
  await group.get(keys[i % keys.length] as string)
  const { result } = await session.post('Profiler.takePreciseCoverage')
  for (const { url, functions } of result) {
    for (const { functionName, ranges: [whole] } of url.startsWith(SRC) ? functions : []) {
      const name = `${url.slice(SRC.length)}:${whole?.startOffset} ${functionName}`
      if (whole?.count !== 0) ran.set(name, (ran.get(name) ?? 0) + 1)
    }
  }
}
session.disconnect()
await stopNodes()
// What runs only now and then is background work. The clock of the test kit is not part of a get.
console.log(JSON.stringify([...ran].filter(([name, times]) => times === GETS && !name.startsWith('integrations/')).map(([name]) => name).sort()))
