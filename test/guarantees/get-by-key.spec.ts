// A get by key runs a memoized function without a `this`. That must never change what a real call returns.

import { expect } from 'chai'
import { sharedCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { sleep } from '../support/virtual-time.ts'

class Service {
  readonly role: string = 'admin'
  readonly #role = 'admin'

  async direct (): Promise<string> { await sleep(10); return this.role }
  async caught (): Promise<string> { await sleep(10); try { return this.role } catch { return 'guest' } }
  async hidden (): Promise<string> { await sleep(10); try { return this.#role } catch { return 'guest' } }
  async optional (this: Service | undefined): Promise<string> { await sleep(10); return this?.role ?? 'guest' }
  async tested (this: Service | undefined): Promise<string> { await sleep(10); return this ? this.role : 'guest' }
}

describe('a get by key', () => {
  useVirtualTime()
  const outcomes = { direct: 'LoadError', caught: 'guest', hidden: 'guest', optional: 'guest', tested: 'guest' }

  for (const [method, outcome] of Object.entries(outcomes)) {
    it(`gives no call a result that its missing \`this\` has caused (${method})`, async () => {
      const cluster = await sharedCluster('a', 'b')
      const fn = Reflect.get(Service.prototype, method) as (this: Service, id: number) => Promise<string>
      const roleOf = cluster.member('a').memoize('role', fn, { errorTtl: '1m' })
      await sleep()
      // at the member with the function, and at one that only names its group
      for (const [i, group] of [roleOf.group, cluster.member('b').group('role')].entries()) {
        const byKey = group.get(String(i)).catch((err: Error) => err.name)
        const during = sleep(5).then(() => roleOf.call(new Service(), i))
        // the other member asks a second time after an error, and then finds the call's result
        expect(await byKey).to.be.oneOf(i === 0 ? [outcome] : [outcome, 'admin'])
        expect([await during, await roleOf.call(new Service(), i)]).to.deep.equal(['admin', 'admin'])
      }
    })
  }

  it('runs a function that only tests for a `this`, also after it was called as a method', async () => {
    const cache = (await sharedCluster('a', 'b')).member('a')
    const price = cache.memoize('price', function (this: { log?: () => void } | undefined, id: number) {
      this?.log?.()
      return id * 10
    })
    expect([await price.group.get('1'), await price.call({}, 2), await price.group.get('3')]).to.eql([10, 20, 30])
  })

  it('caches the result of a function that cannot use the `this` of its call', async () => {
    const cache = (await sharedCluster('a', 'b')).member('a')
    const holder = { role: 'admin' as string | undefined, arrow () { return () => this.role?.trim() } }
    const plain = (): string => 'admin'
    const functions = [holder.arrow(), plain.bind(holder), function () { return plain() }]
    for (const [i, fn] of functions.entries()) {
      const { group } = cache.memoize(`role ${i}`, fn)
      expect([await group.get('1'), await group.has('1')]).to.deep.equal(['admin', true])
    }
  })
})
