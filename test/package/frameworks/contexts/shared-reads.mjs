// Pages read cached rows through something that all requests share, and which makes one page's read in the async
// context of another.

import DataLoader from 'dataloader'
import { AsyncResource } from 'node:async_hooks'
import fastq from 'fastq'
import { IDS, NEW, cache, members, pool, priceOf, report, variant } from './shop.mjs'

const pages = members.map(member => {
  const price = member.memoize('price', id => priceOf(id), { tags: (_cents, id) => [`product:${id}`] })
  const newLoader = () => new DataLoader(ids => Promise.all(ids.map(id => price(id))), { cache: false })
  const queue = fastq.promise(task => task(), 4)
  return member.memoize('page', {
    fastq: id => queue.push(() => price(id)),
    'fastq, bound': id => queue.push(AsyncResource.bind(() => price(id))),
    'a DataLoader of its own': id => newLoader().load(id)
  }[variant])
})

const seen = { afterCommit: [], areOthersKept: [] }
for (const id of IDS) {
  // a hit may end before the load whose context it has, and then only a bound read is safe
  await (variant === 'fastq' ? cache : pages[0]).clear()
  await Promise.all(IDS.map(each => pages[0](each)))
  await cache.write(() => pool.query('update products set cents = $2 where id = $1', [id, NEW]), {
    tags: [`product:${id}`]
  })
  const kept = await Promise.all(IDS.map(each => pages[0].group.has(String(each))))
  seen.areOthersKept.push(kept.filter(Boolean).length === IDS.length - 1)
  seen.afterCommit.push(await pages[1](id))
}
await report({ ...seen, areOthersKept: [seen.areOthersKept.every(Boolean)] })
