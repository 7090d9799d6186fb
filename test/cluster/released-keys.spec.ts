// The last release has other keys for arguments whose JSON leaves something out. Removals hold all the same.

import { expect } from 'chai'
import { randomUUID } from 'node:crypto'
import { bootstrap } from '../../src/index.js'
import { startNode, stopNodes } from '../support/nodes.js'
import { hasReleased, importReleased } from '../support/released.js'
import { until } from '../support/until.js'
import type { Memoized, StandaloneGroupcache } from '../../src/index.js'

class Zoned {
  readonly zone = 'Asia/Tokyo'
  readonly json: unknown
  constructor (json: unknown) { this.json = json }
  toJSON (): object { return { json: this.json } }
}

const ARGUMENTS = {
  simple: new Zoned('2030-01-01'),
  nested: { range: [new Zoned([new Zoned('"]+>['), 'x'.repeat(43)]), new Zoned(1)] },
  long: new Zoned('x'.repeat(70_000))
}

describe('a memoized call that has another key in the last release', function () {
  this.timeout(300_000)
  type Fn = Memoized<[unknown], number>
  let node: StandaloneGroupcache, released: StandaloneGroupcache | undefined
  let fn: Fn
  let version = 0
  const query = (_argument: unknown): number => version

  before(function () { if (!hasReleased()) this.skip() })
  beforeEach(async () => {
    node = await startNode({ cluster: randomUUID(), name: 'new' })
    fn = node.memoize('fn', query)
  })
  afterEach(() => Promise.all([stopNodes(), released?.stop()]))

  async function startReleased (weight: number): Promise<Fn> {
    const { createGroupcache } = await importReleased()
    const discovery = [bootstrap(node.multiaddrs.map(String))]
    const old = await createGroupcache({ cluster: node.cluster, weight, discovery, listen: ['127.0.0.1:0'] })
    released = old
    const memoized = old.memoize('fn', query)
    await until(() => node.members.length === 2 && old.members.length === 2)
    return memoized
  }

  async function stopReleased (): Promise<void> {
    await released?.stop()
    await until(() => node.members.length === 1)
  }

  it('is not stale in either release after a removal in either', async () => {
    const old = await startReleased(1)
    for (const [kind, argument] of Object.entries(ARGUMENTS)) {
      expect(fn.key(argument)).not.to.equal(old.key(argument))
      const removals = [fn, old].flatMap(({ remove, group, key }) => [
        () => remove(argument),
        () => group.removeMany([key(argument)]),
        () => group.expire(key(argument)),
        () => group.set(key(argument), version)
      ])
      await Promise.all([fn(argument), old(argument)])
      for (const [i, remove] of removals.entries()) {
        version++
        await remove()
        expect([await fn(argument), await old(argument)], `${kind}, removal ${i}`).to.deep.equal([version, version])
      }
    }
  })

  it('is cached again when the old member has left, without the result that this member removed', async () => {
    const [before] = await Promise.all([fn(ARGUMENTS.simple), fn('plain')])
    const old = await startReleased(0)
    const written = ++version
    await old.remove(ARGUMENTS.simple)
    await stopReleased()
    expect(await fn(ARGUMENTS.simple)).to.equal(written)
    version++
    expect([await fn(ARGUMENTS.simple), await fn('plain')]).to.deep.equal([written, before])
  })

  it('stays removed after a rollback', async () => {
    await (await startReleased(0))(ARGUMENTS.simple)
    await stopReleased()
    version++
    await fn.remove(ARGUMENTS.simple)
    expect(await (await startReleased(0))(ARGUMENTS.simple)).to.equal(version)
  })
})
