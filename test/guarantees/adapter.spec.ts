// The recipes of docs/adapters.md as they are printed, while a member is silent. The specs in package/frameworks/ run
// them with their frameworks.

import { expect } from 'chai'
import { runInThisContext } from 'node:vm'
import { codeBlocks, readDocument } from '../support/documents.ts'
import { startCluster, useVirtualTime, type MemberOptions } from '../support/virtual-cluster.ts'
import { duration, sleep } from '../support/virtual-time.ts'
import type { Groupcache, GroupcacheOptions } from '../../src/index.ts'

type Adapter = Record<'get' | 'set' | 'delete' | 'clear', (key?: string, value?: unknown) => Promise<unknown>>

const KEYS = Array.from({ length: 20 }, (_, i) => `key ${i}`)

/** Runs a file of the guide, with `imports` in place of its own. @returns the export that is named like the file */
function evaluate (name: string, imports: Record<string, unknown>): Promise<Adapter> {
  const block = codeBlocks(readDocument('docs/adapters.md')).find(({ code }) => code.startsWith(`// ${name}.js`))
  const body = block?.code.replace(/^import .*|^export /gm, '')
  const run = runInThisContext(`async ({ ${Object.keys(imports).join()} }) => { ${body}; return ${name} }`) as
    (imports: object) => Promise<Adapter>
  return run(imports)
}

/** Three members with the options that the guide gives its cache, apart from those of the network. */
async function setUp (name: 'adapter' | 'responses') {
  const errors: string[] = []
  const options = await new Promise<MemberOptions>(resolve => {
    const createGroupcache = (given: GroupcacheOptions): Promise<never> => new Promise(() => {
      const { cluster: _cluster, discovery: _discovery, listen: _listen, ...rest } = given
      resolve(rest)
    })
    void evaluate('adapter', { host: () => {}, createGroupcache })
  })
  const cluster = await startCluster(['a', 'b', 'c'], options)
  const adapterAt = (cache: Groupcache): Promise<Adapter> => evaluate(name, {
    ...name === 'adapter' ? { host: () => {}, createGroupcache: () => cache } : { cache, sleep },
    console: { error: ({ name }: Error) => errors.push(name) },
    // in virtual time
    AbortSignal: {
      timeout (ms: number) {
        const controller = new AbortController()
        void sleep(ms).then(() => { controller.abort(new DOMException('too late', 'TimeoutError')) })
        return controller.signal
      }
    }
  })
  const [a, b, c] = await Promise.all(cluster.names.map(name => adapterAt(cluster.member(name))))
  // no key has a previous owner any more
  await sleep(30_000)
  return { cluster, errors, a: a as Adapter, b: b as Adapter, c: c as Adapter }
}

describe('the adapter in the manual', () => {
  useVirtualTime()

  it('neither misses nor loses a value while a member is silent for a moment', async () => {
    const { cluster, a, b } = await setUp('adapter')
    await Promise.all(KEYS.map(key => a.set(key, 'first')))
    cluster.isolate('c')
    const gets = Promise.all(KEYS.map(key => b.get(key)))
    const sets = Promise.all(KEYS.map(key => a.set(`other ${key}`, 'second')))
    await sleep(1_500)
    cluster.heal()
    await sets
    expect([await gets, await Promise.all(KEYS.map(key => b.get(`other ${key}`)))])
      .to.deep.equal([KEYS.map(() => 'first'), KEYS.map(() => 'second')])
  })

  it('works if nobody awaits it, and logs a write that fails', async () => {
    const { cluster, errors, a } = await setUp('adapter')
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

describe('the cache of responses in the manual', () => {
  useVirtualTime()

  it('waits for no lost machine', async () => {
    const { cluster, errors, a } = await setUp('responses')
    await Promise.all(KEYS.map(key => a.get(`earlier ${key}`)))
    cluster.isolate('c')
    for (const call of ['get', 'set', 'delete'] as const) {
      expect(await duration(Promise.all(KEYS.map(key => a[call](key, 'page')))), call).to.be.below(300)
    }
    expect(errors).to.deep.equal([])
  })

  for (const owner of ['b', 'c'] as const) {
    it(`lets no earlier set undo a delete, if the silent member is ${owner === 'c' ? 'the' : 'no'} owner`, async () => {
      const { cluster, a, b, c } = await setUp('responses')
      const key = cluster.key(owner)
      await a.set(key, 'first')
      expect(await c.get(key)).to.equal('first')
      cluster.isolate('c')
      await Promise.all(['second', 'third'].map(value => a.set(key, value)))
      await b.delete(key)
      const atOnce = await b.get(key)
      cluster.heal()
      await sleep(10_000)
      expect([atOnce, await b.get(key)]).to.deep.equal([undefined, undefined])
    })
  }
})
