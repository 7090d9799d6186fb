// How an HTTP server opens and closes.

import { expect } from 'chai'
import { Agent, get } from 'node:http'
import { createSideDoor } from '../../src/integrations/http-server/index.js'
import { stopClusters } from '../support/clusters.js'
import { HttpOrigin, closeServers, openServer } from '../support/http-servers.js'
import { rejection } from '../support/thrown.js'
import { until } from '../support/until.js'
import type { IncomingMessage } from 'node:http'

describe('an HTTP server that cannot be opened', () => {
  afterEach(async () => {
    await closeServers()
    await stopClusters()
  })

  it('leaves no group where it cannot listen, so that it may be opened elsewhere', async () => {
    const { port, cache } = await openServer()
    const options = { cache, groups: { pages: {} } }
    expect((await rejection(createSideDoor({ ...options, port })) as NodeJS.ErrnoException).code).to.equal('EADDRINUSE')
    const door = await createSideDoor({ ...options, port: 0 })
    expect(await (await fetch(`${door.url}/v1/pages/none`)).text()).to.equal('')
    await door.close()
  })

  it('listens no more where its groups are there already', async () => {
    const { cache } = await openServer({ groups: { pages: {} } })
    const other = await createSideDoor({ cache, groups: { others: {} }, port: 0 })
    await other.close()
    expect((await rejection(createSideDoor({ cache, groups: { more: {}, pages: {} }, port: other.port }))).name).to.equal('DuplicateGroupError')
    expect(Object.keys(cache.stats().groups)).to.include.members(['pages', 'others']).and.not.include('more')
    expect((await rejection(fetch(`${other.url}/healthz`))).name).to.equal('TypeError')
  })
})

describe('an open HTTP server', () => {
  afterEach(async () => {
    await closeServers()
    await stopClusters()
  })

  it('leaves the Request and the Response of the process as they are', async () => {
    const { url } = await openServer()
    expect((await fetch(`${url}/healthz`)).constructor).to.equal(Response)
    expect(Object.getPrototypeOf(Request.prototype)).to.equal(Object.prototype)
  })
})

describe('a connection to an HTTP server', () => {
  afterEach(async () => {
    await closeServers()
    await stopClusters()
  })

  it('stays open longer than load balancers keep theirs, or for as long as is wished', async () => {
    const keptFor = async (options: { keepAliveTimeout?: number }): Promise<string | null> => (await fetch(`${(await openServer(options)).url}/healthz`)).headers.get('keep-alive')
    expect([await keptFor({}), await keptFor({ keepAliveTimeout: 620_000 })]).to.deep.equal(['timeout=75', 'timeout=620'])
  })
})

describe('an HTTP server that is closed', () => {
  afterEach(async () => {
    await closeServers()
    await stopClusters()
  })

  it('answers what it was asked, and no more', async () => {
    const slow = Promise.withResolvers<void>()
    const origin = await HttpOrigin.start((_request, response) => { void slow.promise.then(() => response.end('late')) })
    const door = await openServer({ groups: { default: { origin: `${origin.url}/{key}` } } })
    const events = await fetch(`${door.url}/v1/events`)
    const answer = fetch(`${door.url}/v1/default/k`)
    await until(() => origin.asked.length > 0, { what: 'the origin is asked' })
    const closed = door.close()
    expect((await rejection(fetch(`${door.url}/healthz`, { headers: { connection: 'close' } }))).name).to.equal('TypeError')
    await events.text()
    slow.resolve()
    expect(await (await answer).text()).to.equal('late')
    await closed
  })
})

describe('an HTTP server that is closed while it answers', () => {
  afterEach(async () => {
    await closeServers()
    await stopClusters()
  })

  it('sends all of it, however slowly that is read', async () => {
    const size = 24 * 1024 * 1024
    const door = await openServer({ maxBodyBytes: size })
    const { url } = door
    expect((await fetch(`${url}/v1/default/large`, { method: 'PUT', body: new Uint8Array(size) })).status).to.equal(204)
    const answer = await new Promise<IncomingMessage>(resolve => { get(`${url}/v1/default/large`, { agent: new Agent({ keepAlive: true }) }, resolve) })
    const closed = door.close()
    let length = 0
    for await (const part of answer as AsyncIterable<Uint8Array>) {
      length += part.byteLength
      if (length < size / 2) await new Promise(resolve => { setTimeout(resolve, 1) })
    }
    expect(length).to.equal(size)
    await closed
  })
})

describe('the events of an HTTP server', () => {
  afterEach(async () => {
    await closeServers()
    await stopClusters()
  })

  it('open no stream for a HEAD request', async () => {
    const { url } = await openServer()
    const heads = await Promise.all(Array.from({ length: 65 }, () => fetch(`${url}/v1/events`, { method: 'HEAD' })))
    expect(new Set(heads.map(({ status, headers }) => `${status} ${headers.get('content-type')}`))).to.deep.equal(new Set(['200 text/event-stream']))
    const events = await fetch(`${url}/v1/events`)
    expect(events.status).to.equal(200)
    await events.body?.cancel()
  })
})
