// Members of weight 0 without an open port, such as serverless functions, next to stores.

import { expect } from 'chai'
import { rejection } from '../support/thrown.js'
import { startCluster, useVirtualTime } from '../support/virtual-cluster.js'
import { eventually } from '../support/virtual-time.js'
import type { MemberOptions } from '../support/virtual-cluster.js'

const byName = (name: string): MemberOptions => name.startsWith('store') ? { store: true } : { weight: 0, listen: [] }
const unlessStore = <T>(options: T) => (name: string): T | undefined => name.startsWith('store') ? undefined : options

describe('a client-only member', () => {
  useVirtualTime()

  describe('that reaches no store', () => {
    it('rejects every removal and set', async () => {
      const { web } = await (await startCluster(['web'], byName)).group()
      const calls = [
        web.remove('k'), web.removeMany(['k', 'l']), web.expire('k'), web.removeByTag('t'), web.clear(),
        web.set('k', 'new'), web.set('k', 'new', { wait: 'owner' })
      ]
      for (const failure of await Promise.all(calls.map(rejection))) {
        expect(failure).to.deep.include({ name: 'InvalidationIncompleteError', group: web.name, members: [] })
      }
    })

    it('rejects a removal that finds the store refusing connections', async () => {
      const cluster = await startCluster(['store', 'web'], name => ({
        membership: 'manual',
        weight: name === 'web' ? 0 : 1
      }))
      const { web } = await cluster.group()
      await cluster.kill('store')
      expect((await rejection(web.remove('k'))).name).to.equal('InvalidationIncompleteError')
    })

    it('passes a rejected removal on when the store is back', async () => {
      const cluster = await startCluster(['store', 'web'], byName)
      let version = 1
      const { web } = await cluster.group(unlessStore({ load: () => version }))
      await web.get('k')
      cluster.isolate('web')
      await eventually(() => cluster.member('web').members.length === 1)
      version++
      expect((await rejection(web.remove('k'))).name).to.equal('InvalidationIncompleteError')
      cluster.heal()
      await eventually(() => cluster.member('web').members.length === 2)
      expect(await web.get('k')).to.equal(2)
      await web.remove('k')
    })
  })
})
