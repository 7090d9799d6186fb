// The tenant is in the context of cls-hooked, which no option explains, or in that of nestjs-cls, which a scope does.

import { createNamespace } from 'cls-hooked'
import { ClsServiceManager } from 'nestjs-cls'
import { report, start } from './shop.mjs'

const TENANTS = ['acme', 'bolt', 'acme', 'bolt']
const cls = ClsServiceManager.getClsService()
const namespace = createNamespace('request')
const scope = { getStore: () => cls.get('tenant'), run: (tenant, work) => cls.runWith({ tenant }, work) }
const caches = [await start([], {}), await start([], { scope })]
const unscoped = caches[0].memoize('unscoped', async () => namespace.get('tenant'))
const scoped = caches[1].memoize('scoped', async () => cls.get('tenant'))

const seen = { unscoped: [], scoped: [] }
for (const tenant of TENANTS) {
  seen.unscoped.push(await namespace.runAndReturn(() => {
    namespace.set('tenant', tenant)
    return unscoped()
  }))
  seen.scoped.push(await cls.runWith({ tenant, id: Math.random() }, scoped))
}
await report({ ...seen, loads: [unscoped, scoped].map(({ group }) => group.stats().loads) })
