// What an operator does on the live page, in a real browser. The members have memoized functions, and the server has
// the manual's options: `groups: 'all'`, and no `showValues`.

import { bootstrap, type StandaloneGroupcache } from '../../src/index.ts'
import { createHttpServer, type HttpServer, type HttpServerOptions } from '../../src/tools/http/index.ts'
import { endServed, serve } from '../support/cli.ts'
import { useLivePage } from '../support/live-page.ts'
import { addressOf, startNode, stopNodes } from '../support/nodes.ts'
import { usePostgres } from '../support/postgres/servers.ts'
import { openShop } from '../support/postgres/shop.ts'
import { until } from '../support/until.ts'

const PHONE = { viewport: { width: 390, height: 844 }, isMobile: true, hasTouch: true }

async function startMember (name: string, other?: StandaloneGroupcache) {
  const discovery = other ? [bootstrap([addressOf(other)])] : []
  const cache = await startNode({ name, cluster: 'shop', log: false, discovery })
  await cache.ready({ members: other ? 2 : 1 })
  return {
    cache,
    product: cache.memoize('product', (id: number) => ({ id }), { version: '1', tags: (_, id) => [`product:${id}`] }),
    invoice: cache.memoize('invoice', (customer: string, year: number) => `${customer} ${year}`, { version: '1' }),
    pages: cache.group('pages', { load: path => `<p>${path}</p>` })
  }
}

describe("the live page, in an operator's hands", function () {
  this.timeout(300_000)
  const live = useLivePage()
  const { shows, press } = live
  let web: Awaited<ReturnType<typeof startMember>>, jobs: typeof web
  let server: HttpServer
  let traffic: NodeJS.Timeout

  const listen = async (options?: Partial<HttpServerOptions>): Promise<void> => {
    server = await createHttpServer({ cache: web.cache, groups: 'all', port: server?.port ?? 0, ...options })
  }
  const confirm = async (selector: string, button: string): Promise<void> => {
    await press(selector, button)
    await live.page.press('#question-yes', 'Enter')
  }

  before(async () => {
    jobs = await startMember('jobs')
    web = await startMember('web', jobs.cache)
    await listen()
    traffic = setInterval(() => { void Promise.allSettled([web.product(1), web.pages.get('/home')]) }, 100)
  })
  after(async () => {
    clearInterval(traffic)
    await Promise.all([server?.close(), endServed()])
    await stopNodes()
  })

  it('says that private keys are hidden, and finds results by their arguments as one would type them', async () => {
    await Promise.all([web.product(7), web.invoice('Ada Lovelace', 2027)])
    await live.open(server.url)
    await shows('#hottest-card', 'These keys are hidden: those of product')
    for (const typed of ['Ada Lovelace, 2027', "'Ada Lovelace',2027"]) {
      await live.lookUp('invoice', typed)
      await shows('#found', /"Ada Lovelace",2027.*Expire ….*Remove …/)
    }
    await live.lookUp('product', '7')
    await shows('#found', /product:7.*Expire ….*Remove …/)
    await live.expectAccessible()
    await web.invoice.remove('Ada Lovelace', 2027)
    await live.lookUp('invoice', 'Ada Lovelace, 2027')
    await shows('#found', /removed .* ago by its key/)
  })

  it('says what a change of a tag has done, and shows it in the panel of a key', async () => {
    await Promise.all([web.product(8), web.product(9)])
    await live.open(server.url, { colorScheme: 'dark' })
    await live.lookUp('product', '8')
    await confirm('#found', 'Expire all')
    await shows('#notice .card', 'Expired the tag product:8')
    await shows('#marks', 'tag product:8 expired in product')
    await live.lookUp('product', '9')
    await confirm('#found', 'Remove all')
    await shows('#notice .card', 'Removed the tag product:9 in all groups')
    await shows('#found', /No member has it.*by the tag "product:9"/)
    await live.expectAccessible()
    await press('#look-form', 'Remove a tag')
    await live.page.keyboard.type('prodcut:9')
    await live.expectAccessible()
    await live.page.keyboard.press('Enter')
    await shows('#notice .card', 'Nothing had the tag prodcut:9')
    await shows('#marks', /prodcut:9 .*but nothing had this tag/)
  })

  it('offers the groups of all members, and clears the chosen one although others have been opened', async () => {
    await jobs.cache.memoize('report', (id: number) => id, { version: '1' })(3)
    await live.open(server.url)
    await live.lookUp('report', '3')
    await shows('#found', 'Remove …')
    web.cache.group('avatars', {})
    await live.page.locator('option', { hasText: 'avatars' }).waitFor({ state: 'attached' })
    await confirm('#look-form', 'Clear the group')
    await shows('#notice .card', 'Cleared the group report')
    await shows('#found', /No member has it.*by clear/)
  })

  it('opens the panel of a hot key in view on a phone, and lets a tap sort a table and pick a time', async () => {
    await live.open(server.url, PHONE)
    const { page } = live
    await page.locator('#groups-table').getByRole('button', { name: 'group' }).tap()
    await shows('#groups-table [aria-sort]', 'group')
    await page.locator('.plot').first().tap()
    await shows('[aria-label=Gets] .when', /\d\d:\d\d/)
    // on a slow connection, the panel asks again before its first look-up is answered
    await page.route(/:look\?/, async route => {
      await live.nextUpdate()
      await live.nextUpdate()
      await route.continue()
    })
    await page.locator('#hottest').getByRole('button', { name: '/home' }).tap()
    await shows('#found', 'Remove …')
    await until(async () => {
      const buttons = await page.locator('#found .buttons').boundingBox()
      return buttons !== null && buttons.y > 0 && buttons.y + buttons.height <= PHONE.viewport.height
    })
    await page.unrouteAll({ behavior: 'wait' })
    await live.expectAccessible()
  })

  it('works in more tabs than a browser has connections to one host', async () => {
    await live.open(server.url)
    for (let tabs = 1; tabs < 7; tabs++) {
      const tab = await live.page.context().newPage()
      await tab.goto(server.url)
      await tab.locator('#connection', { hasText: 'live' }).waitFor()
    }
    await live.lookUp('product', '1')
    await shows('#found', 'product:1')
  })

  it('shows the progress of a removal that waits for a frozen member, and keeps the focus on Dismiss', async () => {
    const worker = await serve('worker', [addressOf(jobs.cache)], ['--cluster', 'shop', '--group', 'notes'])
    await web.product(10)
    await live.open(server.url)
    await shows('#members', 'worker')
    await live.lookUp('product', '10')
    await press('#found', 'Remove …')
    // a frozen member delays a removal only for a moment, which a slow browser might miss
    const { promise: seen, resolve } = Promise.withResolvers<void>()
    await live.page.route(/:key\?/, route => seen.then(() => route.continue()))
    worker.signal('SIGSTOP')
    await live.page.press('#question-yes', 'Enter')
    await shows('#question', /cannot be cancelled.*Close/)
    await press('#question', 'Close')
    await shows('#notice .card', 'In progress')
    resolve()
    await shows('#notice .card', 'Removed 10 of product')

    await worker.kill()
    await live.page.getByRole('button', { name: 'Dismiss' }).focus()
    await live.nextUpdate()
    await live.expectAccessible()
    await live.page.keyboard.press('Enter')
    await live.page.press('#question-yes', 'Enter')
    await shows('#marks', 'worker was dismissed')
  })

  it('says that the token is wrong when it has changed, until the new one is entered', async () => {
    await live.open(server.url)
    await live.page.evaluate(() => { sessionStorage.setItem('token', 'the previous token') })
    await server.close()
    await listen({ token: 'n'.repeat(32) })
    await shows('#token-form', 'The token is wrong.')
    await live.page.fill('#token', 'n'.repeat(32))
    await live.page.keyboard.press('Enter')
    await live.page.locator('#token-form').waitFor({ state: 'detached' })
    await shows('#connection', 'live')
  })

  it("keeps the past in the charts when the page's member restarts gracefully", async () => {
    // a member records its totals every ten seconds, and only this one has had gets
    await until(() => web.product.group.stats().gets > 300, { timeout: 120_000 })
    clearInterval(traffic)
    await server.close()
    await web.cache.stop()
    web = await startMember('web', jobs.cache)
    await listen()
    await live.open(server.url)
    const chart = live.page.locator('[aria-label=Gets]')
    await until(async () => {
      await chart.locator('.plot').press('ArrowLeft')
      return Number(await chart.locator('.value b').innerText()) > 5
    }, { what: 'gets before the restart' })
  })

  it('works from the built package, and names the files of the manual that it does not serve', async () => {
    const built = await import(new URL('../../dist/http/index.js', import.meta.url).href) as
      { createHttpServer: typeof createHttpServer }
    await server.close()
    server = await built.createHttpServer({ cache: web.cache, groups: 'all', port: server.port })
    await live.open(server.url)
    await shows('#groups', 'product')
    await live.page.goto(`${server.url}/manual`)
    await shows('#manual', 'See “Graceful shutdown” in docs/deploying.md.')
    await live.expectAccessible()
  })

  describe('with PostgreSQL', () => {
    const postgres = usePostgres()

    it('shows the state and the lag of the feed, and what to do while it has lapsed', async () => {
      await openShop(web.cache, await postgres.create(), { maxLag: '3s' })
      await live.open(server.url)
      await shows('#feeds', /shop_\d+live.* m?sweb/)
      await postgres.main.restart(async () => {
        await shows('#feeds', /has lost the feed.*Check the database.*lapsed/)
        await shows('#verdict.bad', /has lost the feed.*Check the database/)
        await shows('#marks', /all results of the database shop_\d+ expired/)
      })
      await shows('#feeds', /shop_\d+live/)
    })

    it('names the database whose results the feed has removed', async () => {
      const database = await postgres.create()
      const { price } = await openShop(web.cache, database, { name: 'cost' })
      await price(1)
      await live.open(server.url)
      await live.lookUp('cost', '1')
      await shows('#found', 'Remove …')
      await database.run('ALTER TABLE items ADD COLUMN note text')
      await shows('#marks', /all results of the database shop_\d+ were removed/)
      await shows('#found', /removed .* ago with all results of the database shop_\d+/)
    })
  })
})
