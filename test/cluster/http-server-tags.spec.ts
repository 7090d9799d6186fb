// Removals by tag over HTTP: after one that succeeds nothing is left that named the tag.

import { expect } from 'chai'
import { MAX_TAGS } from '../../src/util/constants.js'
import { stopClusters } from '../support/clusters.js'
import { HttpOrigin, closeServers, openServer } from '../support/http-servers.js'
import { until } from '../support/until.js'

/** As Node reads and writes headers: a character for each byte. */
const header = (text: string): string => Buffer.from(text).toString('latin1')
const TOO_MANY = Array.from({ length: MAX_TAGS + 1 }, (_, i) => `t${i}`)
const LAST = TOO_MANY.at(-1) as string

describe('tags of an HTTP server', () => {
  afterEach(async () => {
    await closeServers()
    await stopClusters()
  })

  async function removeByTag (url: string, tag: string, operation = 'removeByTag'): Promise<number> {
    return (await fetch(`${url}/v1/default:${operation}`, { method: 'POST', body: JSON.stringify({ tag }) })).status
  }

  it('are read as UTF-8, or as Latin-1 if they are not valid UTF-8', async () => {
    const { url } = await openServer()
    for (const [sent, tag] of [[header('café'), 'café'], ['caf\u00e9', 'café'], [header('日本'), '日本']] as const) {
      expect((await fetch(`${url}/v1/default/k`, { method: 'PUT', body: 'v', headers: { 'cache-tag': `other, ${sent}` } })).status).to.equal(204)
      expect(await removeByTag(url, tag)).to.equal(204)
      expect((await fetch(`${url}/v1/default/k`)).status, tag).to.equal(404)
    }
  })

  it('are refused where one that is put has more than it may', async () => {
    const { url } = await openServer()
    for (const tags of [TOO_MANY.join(), 'x'.repeat(256)]) {
      const put = await fetch(`${url}/v1/default/k`, { method: 'PUT', body: 'v', headers: { 'cache-tag': tags } })
      expect([put.status, (await fetch(`${url}/v1/default/k`)).status]).to.deep.equal([400, 404])
    }
  })

  it('keep an answer of the origin from being kept that has more than it may', async () => {
    let tags = TOO_MANY
    const origin = await HttpOrigin.start((_request, response) => { response.setHeader('surrogate-key', tags.join(' ')).end(`${origin.asked.length}`) })
    const { url } = await openServer({ groups: { default: { origin: `${origin.url}/{key}` } } })
    const get = async (): Promise<string> => (await fetch(`${url}/v1/default/k`)).text()
    expect([await get(), await get()]).to.deep.equal(['1', '2'])
    tags = TOO_MANY.slice(1)
    expect([await get(), await get()]).to.deep.equal(['3', '3'])
    expect(await removeByTag(url, LAST)).to.equal(204)
    expect(await get()).to.equal('4')
  })

  it('expire responses, which are served while they are revalidated if the origin allows it', async () => {
    const origin = await HttpOrigin.start((_request, response) => {
      response.setHeader('cache-tag', 'news').setHeader('cache-control', 'max-age=60, stale-while-revalidate=60').end(`${origin.asked.length}`)
    })
    const { url } = await openServer({ groups: { default: { origin: `${origin.url}/{key}` } } })
    const get = async (): Promise<string> => (await fetch(`${url}/v1/default/k`)).text()
    expect([await get(), await get()]).to.deep.equal(['1', '1'])
    expect(await removeByTag(url, 'news', 'expireByTag')).to.equal(204)
    expect(await get()).to.equal('1')
    await until(async () => await get() === '2')
    expect(await removeByTag(url, '', 'expireByTag')).to.equal(400)
  })
})
