// HTTP servers of today and of the released version in one cluster: each reads what the other keeps.

import { expect } from 'chai'
import { gzipSync } from 'node:zlib'
import { bootstrap } from '../../src/index.js'
import { createSideDoor } from '../../src/integrations/http-server/index.js'
import { addressOf, startNode, stopNodes } from '../support/nodes.js'
import { buildReleased, hasReleased, importReleased } from '../support/released.js'
import { HttpOrigin, closeServers, events } from '../support/http-servers.js'
import { until } from '../support/until.js'
import type { Stream } from '@libp2p/interface'
import type { SideDoor } from '../../src/integrations/http-server/index.js'
import type { StandaloneGroupcache } from '../../src/index.js'
import type { ClusterSnapshot } from '../../src/integrations/http-server/dashboard/snapshot.js'

describe('HTTP servers of two versions', function () {
  this.timeout(300_000)
  const doors: SideDoor[] = []
  const others: StandaloneGroupcache[] = []
  before(function () { if (!hasReleased()) this.skip() })
  afterEach(async () => {
    await Promise.all(doors.splice(0).map(door => door.close()))
    await Promise.all([stopNodes(), ...others.splice(0).map(node => node.stop())])
    await closeServers()
  })

  async function openReleased (origin: HttpOrigin, seeds: string[]): Promise<{ url: string, node: StandaloneGroupcache }> {
    const released = await importReleased()
    const door = await import(new URL('dist/integrations/http-server/index.js', await buildReleased()).href) as { createSideDoor: typeof createSideDoor }
    const node = await released.createGroupcache({ cluster: 'doors', name: 'released', discovery: seeds.length === 0 ? [] : [released.bootstrap(seeds)], listen: ['/ip4/127.0.0.1/tcp/0'] })
    others.push(node)
    doors.push(await door.createSideDoor({ cache: node, port: 0, groups: { default: { origin: `${origin.url}/{key}` }, put: {} } }))
    return { url: doors.at(-1)?.url ?? '', node }
  }

  async function openToday (origin: HttpOrigin, seeds: string[]): Promise<{ url: string, node: StandaloneGroupcache }> {
    const node = await startNode({ cluster: 'doors', name: 'today', discovery: seeds.length === 0 ? [] : [bootstrap(seeds)] })
    doors.push(await createSideDoor({ cache: node, port: 0, groups: { default: { origin: `${origin.url}/{key}` }, put: {} } }))
    return { url: doors.at(-1)?.url ?? '', node }
  }

  /** Says whose answer it is, by how it may be kept. */
  const start = (): Promise<HttpOrigin> => HttpOrigin.start(({ url = '', headers }, response) => {
    const isGzip = headers['accept-encoding']?.includes('gzip') === true && url.startsWith('/varied')
    const kind = url.startsWith('/private') ? { 'cache-control': 'private' } : { 'cache-control': 'max-age=60', ...(url.startsWith('/varied') ? { vary: 'accept-encoding' } : {}) }
    const text = `${url} for ${url.startsWith('/private') ? headers.cookie ?? 'nobody' : 'all'}`
    response.writeHead(200, { ...kind, ...(isGzip ? { 'content-encoding': 'gzip' } : {}) }).end(isGzip ? gzipSync(text) : text)
  })
  const read = async (url: string, path: string, cookie = 'me'): Promise<string> => (await fetch(`${url}/v1/${path}`, { headers: { cookie } })).text()

  it('answer right, whoever owns a key, and remove it at both', async () => {
    const origin = await start()
    const released = await openReleased(origin, [])
    const today = await openToday(origin, [addressOf(released.node)])
    await Promise.all([released.node, today.node].map(node => node.ready({ members: 2, signal: AbortSignal.timeout(60_000) })))
    const keys = Array.from({ length: 4 }, (_, i) => i)
    for (const i of keys) {
      const inTurn = i % 2 === 0 ? [released, today, released] : [today, released, today]
      for (const { url } of inTurn) {
        for (const kind of ['plain', 'varied']) expect(await read(url, `default/${kind}${i}`)).to.equal(`/${kind}${i} for all`)
        expect(await read(url, `default/private${i}`)).to.equal(`/private${i} for me`)
      }
      for (const [to, from] of [[released, today], [today, released]] as const) {
        expect((await fetch(`${to.url}/v1/put/${i}`, { method: 'PUT', body: to.url })).status).to.equal(204)
        expect(await read(from.url, `put/${i}`)).to.equal(to.url)
        expect((await fetch(`${from.url}/v1/put/${i}`, { method: 'DELETE' })).status).to.equal(204)
        expect((await fetch(`${to.url}/v1/put/${i}`)).status).to.equal(404)
      }
    }
    expect(origin.asked.filter(path => path.startsWith('/plain'))).to.have.length(keys.length)
  })

  it('show each other on their pages with figures, and keep their streams', async () => {
    const origin = await start()
    const released = await openReleased(origin, [])
    const today = await openToday(origin, [addressOf(released.node)])
    await Promise.all([released.node, today.node].map(node => node.ready({ members: 2, signal: AbortSignal.timeout(60_000) })))
    const streams = (): Stream[] => today.node.libp2p.getConnections().flatMap(({ streams }) => streams.filter(({ protocol }) => protocol.includes('/rpc/')))
    await until(() => streams().length === 2)
    const before = streams()
    const membersOn = async (url: string): Promise<ClusterSnapshot['members']> => {
      const watched = events(`${url}/v1/cluster`)
      const { members } = await watched.next('look') as ClusterSnapshot
      watched.end()
      return members
    }
    for (const { url } of [today, released]) {
      expect((await membersOn(url)).map(({ name, figures }) => [name, figures !== undefined]))
        .to.deep.equal([['released', true], ['today', true]])
    }
    expect(before.map(({ status }) => status)).to.deep.equal(['open', 'open'])
  })
})
