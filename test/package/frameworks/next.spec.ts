// Two instances of a Next.js site as `next build` and `next start` make them, in a real browser.

import { expect } from 'chai'
import { CHROMIUM, openBrowser } from '../../support/browser.ts'
import { hasRegistry } from '../../support/installed.ts'
import { leaveOut } from '../../support/leave-out.ts'
import { NextSite, TIMES } from '../../support/next-site.ts'
import { until } from '../../support/until.ts'
import type { Instance } from '../../support/next-site.ts'
import type { Browser, Page } from 'playwright-core'

/** Of the versions that are maintained, and whether its pages have "use cache". */
const SITES: ReadonlyArray<[version: string, isCached: boolean]> = [['16', false], ['16', true], ['15', false]]
/** The last test of this file has this site. */
const EARLIER: [version: string, isCached: boolean] = ['~16.1', true]
const THINGS = ['1', '2', '3', '4']
/** Milliseconds more than at the instance where it failed first. */
const SLOWER = 2_000

/** By version and kind, sites that are being built or were. */
const builds = new Map<string, Promise<NextSite>>()

async function build (version: string, isCached: boolean): Promise<NextSite> {
  const site = await NextSite.install(version)
  await site.build(isCached).catch(async (err: unknown) => {
    await site.remove()
    throw err
  })
  return site
}

/**
 * Builds take most of the time. The first one runs beside other specs; with the second, all others run, and end before
 * a test measures time.
 */
async function built (version: string, isCached: boolean): Promise<NextSite> {
  for (const site of builds.size === 0 ? [[version, isCached] as const] : [...SITES, EARLIER]) {
    if (!builds.has(site.join())) builds.set(site.join(), build(site[0], site[1]))
  }
  await Promise.allSettled(builds.values())
  return builds.get([version, isCached].join()) as Promise<NextSite>
}

/** @returns what a function with "use cache" has made */
async function counted ({ url }: Instance, id: string): Promise<string> {
  // Next.js ends connections that were idle for 5 s
  return await (await fetch(`${url}/counted/${id}`, { headers: { connection: 'close' } })).text()
}

/** In Next.js 16.1 each request asks for itself. */
async function runOnce (site: NextSite, instances: readonly Instance[]): Promise<void> {
  const all = Array.from({ length: 10 }, () => instances).flat()
  await until(async () => new Set(await Promise.all(instances.map(instance => counted(instance, 'met')))).size === 1, {
    timeout: 60_000,
    what: 'the instances have one value'
  })
  const begin = performance.now()
  const made = new Set(await Promise.all(all.map(instance => counted(instance, 'once'))))
  expect([...made]).to.have.length(1)
  expect(await site.runs('once')).to.equal(1)
  await until(
    async () => (await Promise.all(all.map(instance => counted(instance, 'once')))).some(text => !made.has(text)),
    { timeout: 30_000 }
  )
  // a busy machine may take so long that the next one is old, too
  const lifetimes = Math.floor((performance.now() - begin) / (1_000 * TIMES.counted))
  expect(await site.runs('once')).to.be.within(2, 1 + lifetimes)
}

for (const [version, isCached] of SITES) {
  describe(`two instances of a site of Next.js ${version}${isCached ? ' with "use cache"' : ''}`, function () {
    this.timeout(600_000)
    let site: NextSite | undefined
    let browser: Browser | undefined
    let a: Instance
    let b: Instance
    before(async function () {
      if (CHROMIUM === undefined) leaveOut(this, 'there is no Chromium here (apt-get install chromium)')
      if (!await hasRegistry()) leaveOut(this, 'there is no npm registry here')
      site = await built(version, isCached)
      browser = await openBrowser();
      [a, b] = await Promise.all([site.start(), site.start()])
      // a server that has never rendered takes longer for it than others wait
      for (const instance of [a, b]) await seen(instance, 'thing/0')
    })
    after(async () => {
      await browser?.close()
      await site?.remove()
    })

    /** A tab for each instance, with connections of its own. */
    const tabs = new Map<string, Promise<Page>>()
    async function shown (url: string, path: string): Promise<Page> {
      const opening = tabs.get(url) ?? (browser as Browser).newContext().then(context => context.newPage())
      tabs.set(url, opening)
      const page = await opening
      await page.goto(`${url}/${path}`, { waitUntil: 'domcontentloaded' })
      return page
    }
    const seen = async ({ url }: Instance, path = ''): Promise<string> => await (await shown(url, path)).innerText('p')
    async function renderAnew ({ url }: Instance): Promise<void> {
      const page = await shown(url, '')
      await Promise.all([page.waitForResponse(response => response.status() === 200), page.click('button')])
    }
    const restarted = async (instance: Instance, signal: NodeJS.Signals): Promise<Instance> => {
      // Next.js 15 waits for connections that a browser has made ahead and not used
      await (await tabs.get(instance.url))?.context().close()
      tabs.delete(instance.url)
      await instance.end(signal)
      return await (site as NextSite).start()
    }

    it('render an uncached page once if both get a request for it at the same time', async () => {
      for (const id of THINGS) {
        const [one, other] = await Promise.all([seen(a, `thing/${id}`), seen(b, `thing/${id}`)])
        expect(one).to.match(/^Rendered by process \d+ at /).and.to.equal(other)
      }
    })

    it('send the same Cache-Control, whichever has rendered the page', async () => {
      const [one, other] = await Promise.all(
        [a, b].map(async ({ url }) => (await fetch(`${url}/thing/1`)).headers.get('cache-control'))
      )
      expect(one).to.equal(other)
      if (!isCached) expect(one).to.include('s-maxage=3600')
    })

    it('run middleware, and routes of the edge runtime', async () => {
      const response = await fetch(`${a.url}/edge`)
      expect(response.headers.get('x-middleware')).to.equal('ran')
      if (!isCached) expect(await response.text()).to.equal('at the edge')
    })

    it('do not wait for a page that failed to render at the other instance', async () => {
      await site?.mark('down', true)
      const times: number[] = []
      for (const { url } of [a, b]) {
        const since = performance.now()
        expect(await (await fetch(`${url}/failing/1`)).text()).to.not.include('Rendered by')
        times.push(performance.now() - since)
      }
      await site?.mark('down', false)
      expect(times[1]).to.be.below(times[0] as number + SLOWER)
      expect(await seen(a, 'failing/1')).to.equal(await seen(b, 'failing/1'))
    })

    /**
     * Asks `a` for paths one after the other, and then `b`, which must not take much longer.
     *
     * @returns the status and the text of each answer
     */
    async function atBoth (paths: readonly string[]): Promise<Array<[number, string]>> {
      const answers: Array<[number, string]> = []
      const times: number[] = []
      for (const { url } of [a, b]) {
        const since = performance.now()
        for (const path of paths) {
          const response = await fetch(url + path, { headers: { connection: 'close' } })
          answers.push([response.status, await response.text()])
        }
        times.push(performance.now() - since)
      }
      expect(times[1]).to.be.below(times[0] as number + SLOWER)
      return answers
    }

    if (version === '16' && !isCached) {
      it('regenerate two pages from new data, if that has become stale with them', async () => {
        const both = (): Promise<string[]> => Promise.all([a, b].map(async ({ url }, i) =>
          /<p>(.*?)<\/p>/.exec(await (await fetch(`${url}/price/${i}`)).text())?.[1] ?? ''))
        const old = await both()
        const made = performance.now()
        await until(() => performance.now() > made + 1_000 * (TIMES.timed + 1), { what: 'all is stale' })
        let shown = old
        await until(async () => (shown = await both()).every(page => !old.includes(page)), { timeout: 30_000 })
        const priceOf = (page: string): unknown => page.split(';')[0]
        expect(shown.map(priceOf).filter(price => old.map(priceOf).includes(price))).to.deep.equal([])
      })

      it('do not wait for an image that the other has not found', async () => {
        for (const [status] of await atBoth(['/_next/image?url=%2Fabsent.png&w=64&q=75'])) {
          expect(status).to.be.within(400, 404)
        }
      })
    }

    if (isCached) {
      it('run a cached function once per expiry', async () => { await runOnce(site as NextSite, [a, b]) })
    } else {
      it('do not wait for a fetch that was answered with 404 at the other', async () => {
        for (const answer of await atBoth(THINGS.map(id => `/status?of=${a.url}/absent/${id}`))) {
          expect(answer).to.deep.equal([200, '404'])
        }
      })

      it('never revert to a stale page if one fails to re-render it after the other succeeded', async () => {
        const old = await seen(a, 'hanging')
        await site?.mark(`hangs for ${a.pid}`, true)
        await until(async () => await seen(a, 'hanging') === old && await site?.runs('hanging') === 1, {
          timeout: 30_000
        })
        // after 5 s the other one may as well
        await until(async () => await seen(b, 'hanging') !== old, { timeout: 30_000 })
        const newer = await seen(b, 'hanging')
        expect(newer).to.not.equal(old)
        await site?.mark(`hangs for ${a.pid}`, false)
        let next = newer
        await until(async () => (next = await seen(b, 'hanging')) !== newer, { timeout: 30_000 })
        expect(next).to.not.equal(old)
      })
    }

    it('both serve a re-rendered page after it has expired', async () => {
      const old = await seen(a, 'timed')
      await until(async () => await seen(a, 'timed') !== old, { timeout: 30_000 })
      const [one, other] = await Promise.all([seen(a, 'timed'), seen(b, 'timed')])
      expect([one, other]).to.not.include(old)
    })

    it('both serve the new page at once after either revalidates it', async () => {
      for (const instance of [a, b]) {
        const old = await seen(b)
        expect(await seen(a)).to.equal(old)
        await renderAnew(instance)
        const [one, other] = [await seen(a), await seen(b)]
        expect(one).to.equal(other).and.to.not.equal(old)
      }
    })

    it('re-render no page in a rolling restart', async () => {
      const all = async (): Promise<string[]> => {
        const texts: string[] = []
        for (const path of ['', ...THINGS.map(id => `thing/${id}`)]) {
          texts.push(...(await Promise.all([seen(a, path), seen(b, path)])))
        }
        return texts
      }
      const before = await all()
      a = await restarted(a, 'SIGTERM')
      b = await restarted(b, 'SIGTERM')
      expect(await all()).to.deep.equal(before)
    })

    it('serve no stale page after either is killed', async () => {
      const shown = new Set([await seen(a)])
      await renderAnew(a)
      a = await restarted(a, 'SIGKILL')
      for (const instance of [b, a]) expect([...shown]).to.not.include(await seen(instance))
      shown.add(await seen(a))
      await renderAnew(b)
      b = await restarted(b, 'SIGKILL')
      for (const instance of [a, b]) expect([...shown]).to.not.include(await seen(instance))
    })
  })
}

describe('two instances of a site of Next.js 16.1 with "use cache"', function () {
  this.timeout(600_000)
  let site: NextSite | undefined
  before(async function () {
    if (!await hasRegistry()) leaveOut(this, 'there is no npm registry here')
    site = await built(...EARLIER)
  })
  after(() => site?.remove())

  it('run a cached function once per expiry, and not again when one instance stops', async () => {
    if (site === undefined) return
    const [a, b] = await Promise.all([site.start(), site.start()])
    await runOnce(site, [a, b])
    const shown = async ({ url }: Instance): Promise<unknown[]> => await Promise.all(THINGS.map(async id => {
      const response = await fetch(`${url}/thing/${id}`, { headers: { connection: 'close' } })
      return /Rendered by [^<]*/.exec(await response.text())?.[0]
    }))
    const before = await shown(a)
    // it hands over what it has
    await a.end('SIGTERM')
    expect(await shown(b)).to.deep.equal(before)
    await b.end('SIGTERM')
  })

  it('pass on the revalidation of a request that was in progress at SIGTERM', async () => {
    if (site === undefined) return
    const [a, b] = await Promise.all([site.start(), site.start()])
    const headers = { connection: 'close' }
    const shown = async ({ url }: Instance): Promise<unknown> =>
      /Rendered by [^<]*/.exec(await (await fetch(`${url}/thing/saved`, { headers })).text())?.[0]
    await until(async () => await shown(a) === await shown(b), { timeout: 60_000, what: 'the instances have one page' })
    const old = await shown(b)
    await site.mark(`hangs for ${a.pid}`, true)
    const saving = fetch(`${a.url}/save`, { method: 'POST', headers })
    await until(async () => await site?.runs('hanging') === 1, { timeout: 60_000 })
    const ended = a.end('SIGTERM')
    await until(() => fetch(a.url, { method: 'HEAD', headers }).then(() => false, () => true), { timeout: 60_000 })
    await site.mark(`hangs for ${a.pid}`, false)
    expect(await (await saving).text()).to.equal('saved')
    await ended
    expect(await shown(b)).to.be.a('string').and.not.equal(old)
  })
})
