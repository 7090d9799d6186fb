// The handlers of two Next.js instances, called as Next.js calls them: a new CacheHandler for each request.

import { expect } from 'chai'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { mock } from 'node:test'
import { pause, systemClock } from '../../src/util/clock.js'
import { ReadFence } from '../../src/invalidation/read-fence.js'
import { cacheHandlerOf } from '../../src/integrations/next/cache-handler.js'
import { BuildSite } from '../../src/integrations/next/build-site.js'
import { Site } from '../../src/integrations/next/site.js'
import { useCacheHandlerOf } from '../../src/integrations/next/use-cache-handler.js'
import { createTestCluster, type TestCluster } from '../../src/integrations/testing/index.js'
import { patch } from '../support/patch.js'
import { until } from '../support/until.js'
import { warningsOf } from '../support/warnings.js'
import type { NextCacheHandler, CacheControl, FoundPage, UseCacheEntry, UseCacheHandler } from '../../src/integrations/next/types.js'

const PAGE = { kind: 'APP_PAGE', isFallback: false }
const FOR_EVER: CacheControl = { revalidate: false, expire: 31_536_000 }
const TAGS = 'x-next-cache-tags'

interface Instance {
  request (build?: string): NextCacheHandler
  use: UseCacheHandler
}

function instance (cache: TestCluster['nodes'][number]): Instance {
  const site = new Site(cache)
  const Handler = cacheHandlerOf(() => site)
  return { request: build => new Handler({ serverDistDir: build }), use: useCacheHandlerOf(() => site) }
}

function page (html: string, ...tags: string[]): { kind: string, html: string, rscData: Buffer, segmentData: Map<string, Buffer>, headers: Record<string, string> } {
  return { kind: 'APP_PAGE', html, rscData: Buffer.from(html), segmentData: new Map([['/_tree', Buffer.from('tree')]]), headers: { [TAGS]: tags.join(',') } }
}

const WEEK = 7 * 24 * 3_600_000

/** As Next.js reckons, by a clock that does not follow the system's. */
const nextNow = (): number => performance.timeOrigin + performance.now()
const isOld = (found: FoundPage | null): boolean => typeof found?.cacheControl?.revalidate === 'number' && found.lastModified + found.cacheControl.revalidate * 1_000 < nextNow()

function made (text: string, more: Partial<UseCacheEntry> = {}): UseCacheEntry {
  return { value: new Blob([text]).stream(), tags: [], stale: 300, timestamp: nextNow(), expire: 3_600, revalidate: 900, ...more }
}

async function textOf (found: UseCacheEntry | undefined): Promise<string | undefined> {
  return found === undefined ? undefined : await new Response(found.value).text()
}

const htmlOf = (found: FoundPage | null): unknown => (found?.value as { html?: string } | null | undefined)?.html

describe('groupcache/next', () => {
  let cluster: TestCluster
  let a: Instance
  let b: Instance
  let folder: string
  before(async () => {
    cluster = await createTestCluster(2);
    [a, b] = cluster.nodes.map(instance) as [Instance, Instance]
    folder = await mkdtemp(join(tmpdir(), 'groupcache-next-'))
  })
  after(async () => {
    await cluster.stop()
    await rm(folder, { recursive: true })
  })

  it('keeps for the pages of a build what one of them has fetched, or had of "use cache"', async () => {
    const site = new BuildSite()
    const Handler = cacheHandlerOf(() => site)
    const menu = { kind: 'FETCH', data: { body: 'menu' }, revalidate: 60 }
    await new Handler().set('menu', menu, { fetchCache: true })
    expect((await new Handler().get('menu', { kind: 'FETCH', tags: ['menu'] }))?.value).to.deep.equal(menu)
    await new Handler({ serverDistDir: await build('new') }).set('/page', page('old'), { cacheControl: FOR_EVER })
    expect(await new Handler({ serverDistDir: await build('new') }).get('/page', PAGE)).to.equal(null)
    const use = useCacheHandlerOf(() => site)
    await use.set('key', Promise.resolve({ value: new Blob(['made']).stream(), tags: [], stale: 0, timestamp: Date.now(), expire: 60, revalidate: 60 }))
    expect(await new Response((await use.get('key'))?.value).text()).to.equal('made')
  })

  async function build (id: string): Promise<string> {
    const server = join(folder, id, 'server')
    await mkdir(join(server, 'app'), { recursive: true })
    await writeFile(join(folder, id, 'BUILD_ID'), id)
    return server
  }

  async function render (at: Instance, key: string, html: string, tags: string[], cacheControl = FOR_EVER): Promise<void> {
    expect(await at.request().get(key, PAGE)).to.equal(null)
    await at.request().set(key, page(html, ...tags), { cacheControl })
  }

  it('has a page at each instance as Next.js stored it', async () => {
    await render(a, '/whole', 'whole', ['x'])
    const found = await b.request().get('/whole', PAGE)
    expect(found?.value).to.deep.equal(page('whole', 'x'))
    expect(found?.cacheControl).to.deep.equal(FOR_EVER)
    expect(Buffer.isBuffer((found?.value as { rscData?: unknown }).rscData)).to.equal(true)
    expect(found?.lastModified).to.be.closeTo(Date.now(), 5_000)
  })

  it('invalidates pages by tag and by path at both instances, however long their names and many their tags', async () => {
    const path = `_N_T_/${'p'.repeat(1_018)}`
    const many = Array.from({ length: 128 }, (_, i) => `${i}`.padEnd(256, 'é'))
    for (const tag of ['news', path, many[127] as string]) {
      const key = `/by-tag/${tag.slice(0, 10)}`
      await render(a, key, 'old', [tag, ...many])
      expect(htmlOf(await b.request().get(key, PAGE))).to.equal('old')
      await b.request().revalidateTag([tag])
      await render(a, key, 'new', [tag, ...many])
      expect(htmlOf(await b.request().get(key, PAGE))).to.equal('new')
    }
  })

  it('invalidates what was fetched by tags that are named when it is read', async () => {
    const context = { kind: 'FETCH', tags: ['api'], softTags: ['_N_T_/shop'], revalidate: 3_600 }
    const value = { kind: 'FETCH', data: { body: 'x' }, revalidate: 3_600 }
    await a.request().set('hash', value, { fetchCache: true })
    expect((await b.request().get('hash', context))?.value).to.deep.equal(value)
    await a.request().revalidateTag('_N_T_/shop')
    expect(await b.request().get('hash', context)).to.equal(null)
  })

  it('renders a cold page once', async () => {
    const first = await a.request().get('/cold', PAGE)
    const second = b.request().get('/cold', PAGE)
    expect(first).to.equal(null)
    await a.request().set('/cold', page('once'), { cacheControl: FOR_EVER })
    expect(htmlOf(await second)).to.equal('once')
  })

  it('does not keep a page that was begun before its tag was revalidated', async () => {
    expect(await a.request().get('/begun', PAGE)).to.equal(null)
    await b.request().revalidateTag('late')
    await a.request().set('/begun', page('old', 'late'), { cacheControl: FOR_EVER })
    expect(await b.request().get('/begun', PAGE)).to.equal(null)
  })

  it('serves the stale page once more after revalidateTag with a profile, and has one instance renew it', async () => {
    await render(a, '/max', 'old', ['soft'])
    await a.request().revalidateTag('soft', { expire: 3_600 })
    const found = [await b.request().get('/max', PAGE), await a.request().get('/max', PAGE)]
    expect(found.map(htmlOf)).to.deep.equal(['old', 'old'])
    expect(found.map(isOld)).to.deep.equal([true, false])
    await b.request().set('/max', page('new', 'soft'), { cacheControl: FOR_EVER })
    expect(htmlOf(await a.request().get('/max', PAGE))).to.equal('new')
  })

  it('keeps builds apart, and finds the pages of next build until they are revalidated', async () => {
    const [one, two] = [await build('one'), await build('two')]
    for (const server of [one, two]) {
      await writeFile(join(server, 'app', 'built.html'), server)
      await writeFile(join(server, 'app', 'built.rsc'), 'data')
      await writeFile(join(server, 'app', 'built.meta'), JSON.stringify({ headers: { [TAGS]: 'built' } }))
    }
    expect(htmlOf(await a.request(one).get('/built', PAGE))).to.equal(one)
    expect(htmlOf(await b.request(two).get('/route-cache/APP_PAGE/0a/$/built', PAGE))).to.equal(two)
    await a.request(one).revalidateTag('built')
    expect(await b.request(one).get('/built', PAGE)).to.equal(null)
    await b.request(one).set('/built', page('anew', 'built'), { cacheControl: FOR_EVER })
    expect(htmlOf(await a.request(one).get('/built', PAGE))).to.equal('anew')
    expect(await a.request(two).get('/built', PAGE)).to.equal(null)
    expect(await a.request(one).get('/../../one/BUILD_ID', PAGE)).to.equal(null)
  })

  describe('with deploymentId, which makes BUILD_ID a constant', () => {
    const BUILD_ID = 'build-TfctsWXpff2fKS'
    afterEach(() => { delete process.env.NEXT_DEPLOYMENT_ID })

    async function release (name: string, deploymentId: string): Promise<string> {
      const server = await build(name)
      await writeFile(join(server, '..', 'BUILD_ID'), BUILD_ID)
      await writeFile(join(server, '..', 'routes-manifest.json'), JSON.stringify({ deploymentId }))
      return server
    }

    it('shares pages within a release only, whether its id is set for the build or for the server', async () => {
      await a.request(await release('v1', 'v1')).set('/item', page('of v1'), { cacheControl: FOR_EVER })
      expect(htmlOf(await b.request(await release('copy of v1', 'v1')).get('/item', PAGE))).to.equal('of v1')
      expect(await b.request(await release('v2', 'v2')).get('/item', PAGE)).to.equal(null)
      process.env.NEXT_DEPLOYMENT_ID = 'v3'
      expect(await b.request(await release('v1 deployed as v3', 'v1')).get('/item', PAGE)).to.equal(null)
    })

    it('shares results of "use cache" within a release only', async () => {
      const key = JSON.stringify([BUILD_ID, 'function', []])
      process.env.NEXT_DEPLOYMENT_ID = 'v1'
      await a.use.set(key, Promise.resolve(made('of v1')))
      expect(await textOf(await b.use.get(key))).to.equal('of v1')
      process.env.NEXT_DEPLOYMENT_ID = 'v2'
      expect(await b.use.get(key)).to.equal(undefined)
    })
  })

  it('takes for new what is made right after a revalidation', async () => {
    for (let i = 0; i < 100; i++) {
      await a.request().revalidateTag('often')
      await a.request().set('/often', page(`version ${i}`, 'often'), { cacheControl: FOR_EVER })
      expect(htmlOf(await b.request().get('/often', PAGE))).to.equal(`version ${i}`)
    }
  })

  it('shares what "use cache" returns', async () => {
    expect(await a.use.get('f', [])).to.equal(undefined)
    const waiting = b.use.get('f', [])
    await a.use.set('f', Promise.resolve(made('one', { tags: ['used'] })))
    expect(await textOf(await waiting)).to.equal('one')
    expect(await textOf(await b.use.get('f', []))).to.equal('one')
    await b.use.updateTags(['used'], { expire: 60 })
    expect((await a.use.get('f', []))?.revalidate).to.equal(-1)
    await b.use.updateTags(['_N_T_/page'])
    expect(await a.use.get('f', ['_N_T_/page'])).to.equal(undefined)
  })

  it('waits for what fails at another instance no longer than it takes as a rule, and not a second time', async () => {
    const waits = async (get: () => Promise<unknown>): Promise<number> => {
      const begun = systemClock.now()
      expect(await get() ?? null).to.equal(null)
      return systemClock.now() - begun
    }
    const reads: Array<(at: Instance) => Promise<unknown>> = [
      async at => await at.request().get('/fails/1', PAGE),
      async at => await at.request().get('fails', { kind: 'FETCH', fetchUrl: 'http://localhost/fails' }),
      async at => {
        const found = await at.use.get('fails')
        await at.use.set('fails', Promise.resolve(made('', { value: new ReadableStream({ start (controller) { controller.error(new Error('the database is down')) } }) })))
        return found
      }
    ]
    for (const read of reads) {
      await read(a)
      expect(await waits(() => read(b))).to.be.below(1_500)
      for (const at of [a, b]) expect(await waits(() => read(at))).to.be.below(450)
    }
  })

  it('waits longer for a page where others of its route have taken longer', async () => {
    const slow = async (key: string): Promise<[FoundPage | null, FoundPage | null]> => {
      const first = a.request().get(key, PAGE)
      await first
      const second = b.request().get(key, PAGE)
      await pause(systemClock, 1_000)
      await a.request().set(key, page(key), { cacheControl: FOR_EVER })
      return [await first, await second]
    }
    expect((await slow('/slow/1')).map(htmlOf)).to.deep.equal([undefined, undefined])
    expect(htmlOf(await b.request().get('/slow/1', PAGE))).to.equal('/slow/1')
    expect((await slow('/slow/2')).map(htmlOf)).to.deep.equal([undefined, '/slow/2'])
  })

  it('does not replace a page by what was begun before it, or by the one before it', async () => {
    await render(a, '/kept', 'old', [], { revalidate: 0.001 })
    let previous: FoundPage | null = null
    await until(async () => isOld(previous = await a.request().get('/kept', PAGE)))
    await b.request().set('/kept', page('new'), { cacheControl: FOR_EVER })
    // where a page cannot be made anew, Next.js does this
    await a.request().set('/kept', (previous as FoundPage | null)?.value ?? null, { cacheControl: { revalidate: 3 } })
    expect(htmlOf(await b.request().get('/kept', PAGE))).to.equal('new')
    expect(await a.request().get('/late', PAGE)).to.equal(null)
    const begun = Date.now()
    await until(() => Date.now() > begun)
    await b.request().set('/late', page('later'), { cacheControl: FOR_EVER })
    await a.request().set('/late', page('earlier'), { cacheControl: FOR_EVER })
    expect(htmlOf(await b.request().get('/late', PAGE))).to.equal('later')
  })

  it('judges freshness correctly when the clock of the system was set', async () => {
    const { now } = Date
    try {
      for (const [id, shift] of [['ahead', WEEK], ['back', 0], ['far back', -WEEK]] as Array<[string, number]>) {
        Date.now = () => now() + shift
        await a.request().revalidateTag('clock')
        expect(await a.use.get(id)).to.equal(undefined)
        await a.use.set(id, Promise.resolve(made(id, { tags: ['clock'] })))
        const found = await b.use.get(id)
        expect(await textOf(found)).to.equal(id)
        expect(found?.timestamp).to.be.closeTo(nextNow(), 10_000)
        await render(a, `/${id}`, id, ['clock'])
        expect(htmlOf(await b.request().get(`/${id}`, PAGE))).to.equal(id)
        await b.request().revalidateTag('clock')
        expect([await a.use.get(id), await a.request().get(`/${id}`, PAGE)]).to.deep.equal([undefined, null])
      }
    } finally {
      Date.now = now
    }
  })

  it('has a function with "use cache" run once for all that want it at once, and once more when it is stale', async () => {
    const all = Array.from({ length: 10 }, () => [a, b]).flat()
    let runs = 0
    const call = async (at: Instance): Promise<string | undefined> => {
      const found = await at.use.get('once')
      if (found !== undefined && found.timestamp + found.revalidate * 1_000 >= nextNow()) return await textOf(found)
      const text = `run ${++runs}`
      const timestamp = nextNow()
      await new Promise(resolve => setTimeout(resolve, 50))
      await at.use.set('once', Promise.resolve(made(text, { timestamp, tags: ['once'] })))
      return await textOf(found) ?? text
    }
    expect(new Set(await Promise.all(all.map(call)))).to.deep.equal(new Set(['run 1']))
    await a.use.updateTags(['once'], { expire: 60 })
    await until(async () => (await Promise.all(all.map(call))).includes('run 2'))
    expect(runs).to.equal(2)
  })

  it('waits for what the same process is storing', async () => {
    let finish = (_entry: UseCacheEntry): void => {}
    const setting = a.use.set('pending', new Promise(resolve => { finish = resolve }))
    const getting = a.use.get('pending')
    finish(made('stored'))
    await setting
    expect(await textOf(await getting)).to.equal('stored')
  })

  it('treats a page as stale that was made from a stale entry, which another instance was renewing', async () => {
    await a.use.set('part', Promise.resolve(made('old', { tags: ['part'] })))
    await a.use.updateTags(['part'], { expire: 60 })
    expect(await b.request().get('/of-parts', PAGE)).to.equal(null)
    expect((await a.use.get('part'))?.revalidate).to.equal(-1)
    const lent = await b.use.get('part')
    expect(lent?.revalidate).to.equal(900)
    await b.request().set('/of-parts', page(`of ${await textOf(lent)}`, 'part'), { cacheControl: FOR_EVER })
    expect(isOld(await b.request().get('/of-parts', PAGE))).to.equal(true)
  })

  it('notifies client-only instances of a revalidation, and does not wait for their store', async () => {
    const own = await createTestCluster(3, { member: index => index === 0 ? { store: true } : { weight: 0 } })
    try {
      const [first, second] = own.nodes.slice(1).map(node => new Site(node).revalidations) as [Site['revalidations'], Site['revalidations']]
      const warnings = await warningsOf('GROUPCACHE_NEXT', () => first.revalidate(['gone']))
      expect([second.isExpired(['gone'], Date.now() - 60_000), warnings]).to.deep.equal([true, []])
    } finally {
      await own.stop()
    }
  })

  describe('an instance that was declared dead, and so not notified of a revalidation', () => {
    let own: TestCluster
    let sites: [Site, Site]
    let fences: ReadFence[]
    beforeEach(async () => {
      fences = []
      const undo = patch(ReadFence, 'start', start => function (this: ReadFence) {
        fences.push(this)
        start.call(this)
      })
      own = await createTestCluster(2).finally(undo)
      // its own ring stays as it was
      for (const node of own.nodes) node.addEventListener('ring:change', event => { event.stopImmediatePropagation() })
      sites = own.nodes.map(node => new Site(node)) as [Site, Site]
    })
    afterEach(() => own.stop())

    async function revalidateUntold (tag: string): Promise<void> {
      const { mock: members } = mock.getter(own.nodes[0]!, 'members', () => [])
      const revalidating = sites[0].revalidations.revalidate([tag])
      members.restore()
      await revalidating
      expect(sites[1].revalidations.isExpired([tag], 1)).to.equal(false)
    }
    /** Closes each fence until it is resynced, as a freeze does. */
    function freeze (): void {
      for (const fence of fences) {
        const { lapses } = fence
        fence.isOpen = now => fence.lapses > lapses && ReadFence.prototype.isOpen.call(fence, now)
      }
    }

    it('serves the stale page to nobody when it wakes', async () => {
      const handler = new (cacheHandlerOf(() => sites[1]))()
      await handler.set('/frozen', page('old', 'missed'), { cacheControl: FOR_EVER })
      expect(htmlOf(await handler.get('/frozen', PAGE))).to.equal('old')
      await revalidateUntold('missed')
      freeze()
      expect(await handler.get('/frozen', PAGE)).to.equal(null)
    })

    it('nor what "use cache" had returned', async () => {
      const use = useCacheHandlerOf(() => sites[1])
      await use.set('frozen', Promise.resolve(made('old', { tags: ['missed'] })))
      expect(await textOf(await use.get('frozen'))).to.equal('old')
      await revalidateUntold('missed')
      freeze()
      expect(await use.get('frozen')).to.equal(undefined)
    })

    it('learns of it though the clock of the other one was set back since it was last asked', async () => {
      await sites[1].revalidations.pull()
      const { now } = Date
      Date.now = () => now() - 60_000
      await revalidateUntold('missed').finally(() => { Date.now = now })
      await sites[1].revalidations.pull()
      expect(sites[1].revalidations.isExpired(['missed'], 1)).to.equal(true)
    })

    it('learns of it when the other one accepts it as a member again', async () => {
      await revalidateUntold('missed')
      const [first] = own.nodes
      first?.dispatchEvent(new CustomEvent('member:join', { detail: first.members.find(member => !member.self) }))
      await until(() => sites[1].revalidations.isExpired(['missed'], 1), { what: 'the revalidation at the other instance' })
      expect(sites[1].revalidations.isExpired(['other'], 1)).to.equal(false)
    })
  })

  it('knows what was revalidated when the process that did it is killed, and in one that joins', async () => {
    const own = await createTestCluster(2)
    try {
      const [first, second] = own.nodes.map(instance) as [Instance, Instance]
      const server = await build('kill')
      for (const [suffix, text] of Object.entries({ html: 'old', rsc: 'data', meta: JSON.stringify({ headers: { [TAGS]: 'gone' } }) })) await writeFile(join(server, 'app', `killed.${suffix}`), text)
      expect(htmlOf(await second.request(server).get('/killed', PAGE))).to.equal('old')
      await first.request(server).revalidateTag('gone')
      await own.kill(0)
      expect(await second.request(server).get('/killed', PAGE)).to.equal(null)
      const node = await own.add()
      const site = new Site(node)
      await site.revalidations.pull()
      expect(site.revalidations.isExpired(['gone'], Date.now() - 60_000)).to.equal(true)
      expect(site.revalidations.isExpired(['other'], Date.now() - 60_000)).to.equal(false)
    } finally {
      await own.stop()
    }
  })
})
