// The live page of a real cluster, in a real browser.

import { expect } from 'chai'
import { CHROMIUM, openBrowser } from '../support/browser.js'
import { endServed, serve } from '../support/cli.js'
import { snapshotOf } from '../support/http-servers.js'
import { until } from '../support/until.js'
import { leaveOut } from '../support/leave-out.js'
import type { Served } from '../support/cli.js'
import type { Browser, Page } from 'playwright-core'

const HOSTILE = '<img src=x onerror="window.wasHurt=1">'
const GROUPS = ['default', ...Array.from({ length: 14 }, (_, i) => `pages of shop.example.com, part ${i + 1}`)]

describe('the live page', function () {
  this.timeout(300_000)
  let browser: Browser
  let members: Served[]

  before(async function () {
    if (CHROMIUM === undefined) leaveOut(this, 'there is no Chromium here (apt-get install chromium)')
    browser = await openBrowser()
  })
  after(async () => { if (CHROMIUM !== undefined) await browser.close() })
  beforeEach(async () => {
    const groups = GROUPS.flatMap(name => ['--group', name])
    const first = await serve('m0', [], ['--show-values', ...groups])
    members = [first, ...await Promise.all(['m1', 'm2'].map(name => serve(name, [first.address], groups)))]
    for (const { url } of members) await until(async () => ((await (await fetch(`${url}/v1/status`)).json()) as { members: number }).members === 3)
  })
  afterEach(endServed)

  async function open (): Promise<{ page: Page, faults: string[] }> {
    const page = await browser.newPage()
    const faults: string[] = []
    page.on('pageerror', err => { faults.push(err.message) })
    page.on('console', message => { if (message.type() === 'error') faults.push(message.text()) })
    page.on('request', request => { if (!request.url().startsWith((members[0] as Served).url) && !request.url().startsWith('data:')) faults.push(`a request to ${request.url()}`) })
    await page.goto((members[0] as Served).url)
    await page.waitForFunction(() => document.querySelectorAll('#members tr').length === 3)
    return { page, faults }
  }

  it('shows that the cache is healthy, and a member that is killed within 3 s, first and in words', async () => {
    const { page, faults } = await open()
    const names = async (): Promise<string[]> => page.locator('#members .name').allInnerTexts()
    expect(await names()).to.deep.equal(['m0', 'm1', 'm2'])
    await page.waitForFunction(() => document.querySelector('#verdict-title')?.textContent === 'The cache is healthy')
    await (members[2] as Served).kill()
    await page.waitForFunction(() => document.querySelector('#reasons')?.textContent.startsWith('m2 died') === true, undefined, { timeout: 3_000 })
    expect(await names()).to.deep.equal(['m2', 'm0', 'm1'])
    expect(await page.locator('#marks li').first().innerText()).to.match(/m2 died$/)
    expect(faults).to.deep.equal([])
    await page.close()
  })

  it('shows a member\'s details when its name is pressed', async () => {
    const { page } = await open()
    const dialog = page.getByRole('dialog')
    const told = async (): Promise<string> => {
      await page.getByRole('button', { name: 'm0', exact: true }).click()
      const [memory = ''] = /^memory\s+.*$/m.exec(await dialog.innerText()) ?? []
      await page.keyboard.press('Escape')
      return memory
    }
    const before = await told()
    for (let i = 0; i < 50; i++) await fetch(`${(members[0] as Served).url}/v1/default/${i}`, { method: 'PUT', body: 'x'.repeat(10_000) })
    await until(async () => await told() !== before, { what: `it says more than "${before}"` })
    await page.close()
  })

  it('finds a long key by as much of it as a table shows', async () => {
    const { page } = await open()
    const key = 'k'.repeat(300)
    await fetch(`${(members[0] as Served).url}/v1/default/${key}`, { method: 'PUT', body: 'x' })
    await page.locator('#largest').getByRole('button').click()
    await page.locator('#found').getByRole('button', { name: key }).waitFor()
    await page.close()
  })

  it('discards a mistyped token, and reads on without any', async () => {
    const { url } = await serve('guarded', [], ['--group', 'default'], { GROUPCACHE_TOKEN: 't'.repeat(32) })
    const page = await browser.newPage()
    await page.goto(url)
    const dialog = page.getByRole('dialog')
    await page.locator('#clear-group').click()
    await page.locator('#question-yes').click()
    await page.locator('#change-token').fill('“wrong”')
    await page.locator('#question-yes').click()
    await dialog.getByText('The token is wrong.').waitFor()
    await page.reload()
    await page.waitForFunction(() => document.querySelector('#connection')?.textContent === 'live')
    await page.close()
  })

  it('looks up a key and removes it after a confirmation, all by keyboard; what is hostile stays text', async () => {
    const { page, faults } = await open()
    const { url } = members[0] as Served
    const path = `${url}/v1/default/${encodeURIComponent(HOSTILE)}`
    await fetch(path, { method: 'PUT', body: HOSTILE, headers: { 'content-type': 'text/html' } })
    await page.getByLabel('Key or prefix').focus()
    await page.keyboard.type(HOSTILE.slice(0, 4))
    await page.keyboard.press('Enter')
    const found = page.locator('#found')
    await found.getByRole('button', { name: HOSTILE }).press('Enter')
    const { owner } = await (await fetch(`${url}/v1/default:owner?key=${encodeURIComponent(HOSTILE)}`)).json() as { owner: { name: string } }
    await found.locator('dt:text-is("owner") + dd').getByText(owner.name).waitFor()
    expect(await found.locator('pre').innerText()).to.equal(HOSTILE)
    await found.getByRole('button', { name: 'Remove …' }).press('Enter')
    await page.getByRole('dialog').getByText(`Remove ${HOSTILE} of default?`).waitFor()
    expect((await fetch(path)).status).to.equal(200)
    await page.getByRole('dialog').getByRole('button', { name: 'Remove' }).press('Enter')
    await found.getByText('No member has it in memory.').waitFor()
    expect((await fetch(path)).status).to.equal(404)
    expect(await page.locator('img').count()).to.equal(0)
    expect(await page.evaluate(() => 'wasHurt' in window)).to.equal(false)
    expect(faults).to.deep.equal([])
    await page.close()
  })

  it('says within five seconds that its member is frozen, or has gone, and where other pages are; and goes on when it is back', async () => {
    const { page } = await open()
    const [first, second] = members as [Served, Served]
    const port = new URL(first.url).port
    const isOld = async (): Promise<void> => {
      await page.waitForFunction(() => document.querySelector('#verdict')?.classList.contains('old') === true, undefined, { timeout: 5_000 })
      expect(await page.locator('#verdict').innerText()).to.match(/^No update since \d\d:\d\d:\d\d/).and.include('m0, which serves this page, does not answer')
      expect(await page.locator('#reasons a').first().getAttribute('href')).to.equal(`${second.url}/`)
    }
    await snapshotOf(first.url, ({ members }) => members.every(member => member.page !== null))
    first.signal('SIGSTOP')
    await isOld()
    first.signal('SIGCONT')
    await page.waitForFunction(() => document.querySelector('#verdict')?.classList.contains('old') === false)
    await first.kill()
    await isOld()
    await serve('m0', [second.address], ['--http-port', port])
    await page.waitForFunction(() => document.querySelector('#connection')?.textContent === 'live' && document.querySelectorAll('#members .dot.well').length === 3)
    await page.close()
  })

  it('fits a desktop, a tablet and a phone, light and dark, with fifteen groups and keys of 200 characters', async () => {
    const { page, faults } = await open()
    const { url } = members[0] as Served
    const key = encodeURIComponent(`https://shop.example.com/catalogue?${'filter=available&'.repeat(12)}`.slice(0, 200))
    const paths = GROUPS.map(group => `${url}/v1/${encodeURIComponent(group)}/${key}`)
    const ask = setInterval(() => { for (const path of paths) fetch(path).catch(() => {}) }, 200)
    try {
      for (const path of paths) await fetch(path, { method: 'PUT', body: 'x' })
      await page.waitForFunction(() => document.querySelectorAll('#hottest tr').length > 10)
      for (const [width, height] of [[1280, 900], [900, 900], [390, 844]] as const) {
        for (const colorScheme of ['light', 'dark'] as const) {
          await page.setViewportSize({ width, height })
          await page.emulateMedia({ colorScheme })
          const [across, down, cut] = await page.evaluate(() => {
            const { scrollWidth, clientWidth, scrollHeight } = document.documentElement
            return [scrollWidth - clientWidth, scrollHeight, [...document.querySelectorAll('td')].filter(cell => cell.scrollWidth > cell.clientWidth + 1).length] as const
          })
          expect([across, cut], `${width} ${colorScheme}`).to.deep.equal([0, 0])
          if (width === 1280) expect(down).to.be.below(3_000)
        }
      }
    } finally {
      clearInterval(ask)
    }
    expect(faults).to.deep.equal([])
    await page.close()
  })

  it('shows the last day in place of the last ten minutes', async () => {
    const { page, faults } = await open()
    await page.getByRole('button', { name: 'Last day' }).click()
    await page.getByRole('heading', { name: 'Events of the last day' }).waitFor()
    await page.getByRole('button', { name: 'Last ten minutes' }).click()
    await page.getByRole('heading', { name: 'Events of the last ten minutes' }).waitFor()
    expect(await page.locator('#span-error').innerText()).to.equal('')
    expect(faults).to.deep.equal([])
    await page.close()
  })
})
