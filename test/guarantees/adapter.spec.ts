// The adapter of docs/adapters.md, while a member is silent. package/frameworks/adapters.spec.ts runs the whole guide.

import { expect } from 'chai'
import { runInThisContext } from 'node:vm'
import { readDocument } from '../support/documents.ts'
import { startCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { sleep } from '../support/virtual-time.ts'
import type { Group } from '../../src/index.ts'

type Adapter = Record<'get' | 'set' | 'delete' | 'clear', (key?: string, value?: unknown) => Promise<unknown>>

const GUIDE = readDocument('docs/adapters.md')
const [, code] = /^(function logged.*^export const adapter = .*?^})\n\nawait/ms.exec(GUIDE) ?? []
const adapterOf = runInThisContext(`(group, console) => { ${code?.replace('export const adapter =', 'return')} }`) as
  (group: Group<string>, console: { error: (err: Error) => void }) => Adapter

describe('the adapter in the manual', () => {
  useVirtualTime()

  for (const owner of ['b', 'c'] as const) {
    it(`lets no earlier set undo a delete, if the silent member is ${owner === 'c' ? 'the' : 'no'} owner`, async () => {
      const cluster = await startCluster(['a', 'b', 'c'], { maxWriteWait: 50 })
      const groups = await cluster.group({ load: undefined })
      const [a, b] = [adapterOf(groups.a, console), adapterOf(groups.b, console)]
      const key = cluster.key(owner)
      await a.set(key, 'first')
      expect(await groups.c.get(key)).to.equal('first')
      cluster.isolate('c')
      const sets = ['second', 'third'].map(value => a.set(key, value))
      await sleep(100)
      await b.delete(key)
      const atOnce = await b.get(key)
      await Promise.all(sets)
      expect([atOnce, await b.get(key)]).to.deep.equal([undefined, undefined])
    })
  }

  it('works if nobody awaits it, and logs a write that fails', async () => {
    const cluster = await startCluster(['a', 'b'], { maxWriteWait: 50 })
    const errors: string[] = []
    const a = adapterOf((await cluster.group({ load: undefined })).a, { error: ({ name }) => errors.push(name) })
    const key = cluster.key('b')
    void a.set(key, 'value')
    expect(await a.get(key)).to.equal('value')
    void a.clear()
    expect(await a.get(key)).to.equal(undefined)
    void a.set(key, () => {})
    await sleep()
    expect(errors).to.deep.equal(['CodecError'])
  })
})
