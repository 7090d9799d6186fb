// `runPromise` of cls-hooked leaves its context active until its promise settles. One transaction imports the package,
// and another one is open while values are loaded.

import { createNamespace } from 'cls-hooked'
import { setTimeout as sleep } from 'node:timers/promises'

const space = createNamespace('shop')
const transaction = (name, work) => space.runPromise(async () => {
  space.set('transaction', name)
  return work()
})
const { IDS, members, report } = await transaction('imports', () => import('./shop.mjs'))

const transactions = []
async function query () {
  transactions.push(space.get('transaction') ?? 'none')
  await sleep(1)
  transactions.push(space.get('transaction') ?? 'none')
  return 'row'
}
const [reads] = members.map(member => {
  const [loaded, closures] = [member.group('loaded', { load: query }), member.group('closures', {})]
  const memoized = member.memoize('memoized', query)
  return [id => loaded.get(id), memoized, id => closures.getOrSet(id, query, { context: 'none' })]
})
const readAll = prefix => Promise.all(IDS.flatMap(id => reads.map(read => read(`${prefix} ${id}`))))

await transaction('reads', () => readAll('during'))
await readAll('after')
await report({ transactions })
