// `groupcache serve` in front of a real origin: what its clients see is what the origin says.

import { expect } from 'chai'
import { request } from 'node:http'
import { setTimeout as delay } from 'node:timers/promises'
import { gzipSync } from 'node:zlib'
import { endServed, serve } from '../support/cli.ts'
import { HttpOrigin, closeServers } from '../support/http-servers.ts'
import { until } from '../support/until.ts'
import type { Served } from '../support/cli.ts'
import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http'

interface Got { status: number, headers: IncomingHttpHeaders, body: Buffer }

describe('groupcache serve in front of an origin', function () {
  this.timeout(300_000)
  let origin: HttpOrigin
  let member: Served
  /** What the origin answers for a path. */
  const pages = new Map<string, (request: IncomingMessage, response: ServerResponse) => void>()
  let asked: string[] = []
  before(async () => {
    origin = await HttpOrigin.start((request, response) => {
      const path = request.url ?? ''
      asked.push(path)
      const page = pages.get(path.split('?')[0] ?? '')
      if (page === undefined) response.writeHead(404).end()
      else page(request, response)
    })
    member = await serve(
      'm0',
      [],
      [
        '--origin',
        `${origin.url}/{+key}`,
        '--group',
        'items=' + `${origin.url}/items/{key}`,
        '--group',
        'put',
        '--max-body-bytes',
        '1MB'
      ]
    )
  })
  after(async () => {
    await endServed()
    await closeServers()
  })
  beforeEach(() => { asked = [] })

  /** Without what `fetch` does by itself: it decodes bodies, follows redirects, and sends headers of its own. */
  function get (
    path: string,
    headers: Record<string, string> = {},
    { method = 'GET', body = '', group = 'default' } = {}
  ): Promise<Got> {
    return new Promise((resolve, reject) => {
      request(`${member.url}/v1/${group}/${path}`, { method, headers }, response => {
        const parts: Buffer[] = []
        response.on('data', part => parts.push(part as Buffer)).on('error', reject)
        response.on('end', () => {
          resolve({ status: response.statusCode ?? 0, headers: response.headers, body: Buffer.concat(parts) })
        })
      }).on('error', reject).end(body)
    })
  }
  const serves = (
    path: string,
    headers: Record<string, string | string[]>,
    body: string | Buffer = path,
    status = 200
  ): void => {
    pages.set(`/${path}`, (_request, response) => { response.writeHead(status, headers).end(body) })
  }

  it('forwards all headers except hop-by-hop ones, on a miss and on a hit', async () => {
    const headers = {
      'cache-control': 'max-age=60',
      link: '</next>; rel=next',
      'x-total-count': '7',
      'access-control-allow-origin': '*',
      'set-cookie': ['a=1', 'b=2'],
      vary: 'Origin',
      'x-frame-options': 'SAMEORIGIN',
      connection: 'x-hop',
      'x-hop': '1'
    }
    serves('headers', headers)
    for (const how of ['fwd=miss', 'hit']) {
      const got = await get('headers')
      expect(got.headers['cache-status']).to.match(new RegExp(`^groupcache; ${how}`))
      const { connection, 'x-hop': hop, ...others } = headers
      expect(got.headers).to.deep.include(others).and.not.have.property('x-hop')
      expect([connection, hop]).to.deep.equal(['x-hop', '1'])
    }
    expect(asked).to.deep.equal(['/headers'])
  })

  it('briefly caches a response without freshness headers, so that a burst reaches the origin once', async () => {
    // a Date has whole seconds, and so may make an answer a second old
    pages.set('/no-hint', (_request, response) => { Object.assign(response, { sendDate: false }).end('no-hint') })
    const rush = await Promise.all(Array.from({ length: 10 }, () => get('no-hint')))
    expect([new Set(rush.map(({ status }) => status)), (await get('no-hint')).headers['cache-status'], asked])
      .to.deep.equal([new Set([200]), 'groupcache; hit; ttl=2', ['/no-hint']])
    await until(async () => (await get('no-hint')).headers['cache-status']?.includes('hit') === false)
  })

  it('reuses connections to the origin, also after a 304', async () => {
    const ports = new Set<number | undefined>()
    pages.set('/unchanged', ({ headers, socket }, response) => {
      ports.add(socket.remotePort)
      if (headers['if-none-match'] === '"1"') {
        response.writeHead(304, { etag: '"1"', 'cache-control': 'no-cache' }).end()
      } else response.writeHead(200, { etag: '"1"', 'cache-control': 'no-cache' }).end('text')
    })
    for (let i = 0; i < 10; i++) expect(String((await get('unchanged')).body)).to.equal('text')
    expect(ports.size).to.be.at.most(2)
  })

  it('does not share a Set-Cookie, even from a 304, unless Cache-Control allows it', async () => {
    let id = 0
    const tomorrow = new Date(Date.now() + 86_400_000).toUTCString()
    const modified = 'Mon, 01 Jan 2024 00:00:00 GMT'
    for (const [name, own] of Object.entries({
      session: { 'last-modified': modified },
      login: { expires: tomorrow }
    })) {
      pages.set(`/${name}`, (_request, response) => {
        response.writeHead(200, { ...own, 'set-cookie': `id=${++id}` }).end()
      })
    }
    pages.set('/renewed', ({ headers }, response) => {
      if (headers['if-none-match'] === undefined) response.writeHead(200, { etag: '"1"', expires: '0' }).end('page')
      else response.writeHead(304, { etag: '"1"', expires: tomorrow, 'set-cookie': `id=${++id}` }).end()
    })
    expect((await get('renewed')).headers).to.not.have.property('set-cookie')
    const seen = new Set<string>()
    for (const name of ['session', 'login', 'renewed']) {
      for (let i = 0; i < 2; i++) {
        const { headers, body } = await get(name)
        seen.add(String(headers['set-cookie']))
        expect(String(body)).to.equal(name === 'renewed' ? 'page' : '')
      }
    }
    expect(seen.size).to.equal(6)
  })

  it('invalidates the Location of a response to a POST', async () => {
    let state = 'open'
    pages.set('/orders/5', (_request, response) => {
      response.writeHead(200, { 'cache-control': 'max-age=60' }).end(state)
    })
    pages.set('/orders/5/cancel', (_request, response) => {
      state = 'cancelled'
      response.writeHead(303, { location: '/orders/5' }).end()
    })
    expect(String((await get('orders/5')).body)).to.equal('open')
    expect((await get('orders/5/cancel', {}, { method: 'POST' })).headers.location).to.equal('/v1/default/orders/5')
    expect(String((await get('orders/5')).body)).to.equal('cancelled')
  })

  it('serves a compressed response only to clients that accept it, even if the origin omits Vary', async () => {
    pages.set('/gzip', ({ headers }, response) => {
      const isGzip = headers['accept-encoding']?.includes('gzip') === true
      response
        .writeHead(200, { 'cache-control': 'max-age=60', ...(isGzip ? { 'content-encoding': 'gzip' } : {}) })
        .end(isGzip ? gzipSync('text') : 'text')
    })
    expect((await get('gzip', { 'accept-encoding': 'gzip' })).body).to.deep.equal(gzipSync('text'))
    expect(String((await get('gzip')).body)).to.equal('text')
    expect((await get('gzip', { 'accept-encoding': 'gzip' })).headers['cache-status']).to.match(/^groupcache; hit/)
  })

  it('leaves an encoded body unchanged, and caches one variant per encoding and language', async () => {
    pages.set('/encoded', ({ headers }, response) => {
      const text = `in ${headers['accept-language'] ?? 'no language'}`
      const isGzip = headers['accept-encoding']?.includes('gzip') === true
      response
        .writeHead(200, {
          'cache-control': 'max-age=60',
          vary: 'Accept-Encoding, Accept-Language',
          ...(isGzip ? { 'content-encoding': 'gzip' } : {})
        })
        .end(isGzip ? gzipSync(text) : text)
    })
    for (let i = 0; i < 2; i++) {
      expect((await get('encoded', { 'accept-encoding': 'gzip, br', 'accept-language': 'de' })).body)
        .to.deep.equal(gzipSync('in de'))
      expect(String((await get('encoded', { 'accept-language': 'fr, en;q=0.5' })).body)).to.equal('in fr, en;q=0.5')
      expect(
        (await get('encoded', { 'accept-encoding': 'br,GZIP', 'accept-language': 'de' })).headers['content-encoding']
      ).to.equal('gzip')
      expect(String((await get('encoded')).body)).to.equal('in no language')
    }
    expect(asked).to.have.length(3)
  })

  it('fetches a private response separately for each client, even for concurrent requests', async () => {
    let count = 0
    pages.set('/private', ({ headers }, response) => {
      count++
      void delay(50).then(() => response.writeHead(200, { 'cache-control': 'private' }).end(headers.cookie))
    })
    const bodies = await Promise.all(
      ['a=1', 'a=2', 'a=3'].map(async cookie => String((await get('private', { cookie })).body))
    )
    expect([bodies, count]).to.deep.equal([['a=1', 'a=2', 'a=3'], 3])
    // nothing is said here, and a cookie was shown: it may be somebody's own
    pages.set('/silent', ({ headers }, response) => {
      response.writeHead(200, { 'last-modified': 'Sun, 06 Nov 1994 08:49:37 GMT' }).end(headers.cookie ?? 'nobody')
    })
    expect([
      String((await get('silent', { authorization: 'Basic a' })).body),
      String((await get('silent', { cookie: 'a=5' })).body)
    ]).to.deep.equal(['nobody', 'a=5'])
  })

  it('rewrites redirects within the origin to its own paths', async () => {
    serves('old', { location: '/new/page?a=b%26c#top' }, '', 302)
    serves('away', { location: 'https://other.example/' }, '', 302)
    serves('items/1', { location: '2' }, '', 301)
    pages.set('/new/page', ({ url }, response) => response.end(url))
    const { headers } = await get('old')
    expect(headers.location).to.equal('/v1/default/new/page%3Fa=b%2526c#top')
    expect(await (await fetch(member.url + String(headers.location))).text()).to.equal('/new/page?a=b%26c')
    expect((await get('away')).headers.location).to.equal('https://other.example/')
    expect((await get('1', {}, { group: 'items' })).headers.location).to.equal('/v1/items/2')
  })

  it('forwards a query string unchanged', async () => {
    pages.set('/search', ({ url }, response) => response.writeHead(200, { 'cache-control': 'max-age=60' }).end(url))
    expect(String((await get('search?q=a%26b&c=%C3%BC')).body)).to.equal('/search?q=a%26b&c=%C3%BC')
    expect((await get('search%3Fq=a%2526b&c=%25C3%25BC')).headers['cache-status']).to.include('hit')
    expect((await get('k?x=y', {}, { group: 'put' })).status).to.equal(400)
  })

  it('responds with 304 to a matching ETag or date, and with 206 to a range', async () => {
    serves(
      'tagged',
      { 'cache-control': 'max-age=60', etag: '"a,b"', 'last-modified': 'Sun, 06 Nov 1994 08:49:37 GMT' },
      '0123456789'
    )
    await get('tagged')
    const statuses = async (headers: Array<Record<string, string>>): Promise<number[]> =>
      Promise.all(headers.map(async each => (await get('tagged', each)).status))
    expect(
      await statuses([
        { 'if-none-match': '"x", W/"a,b"' },
        { 'if-none-match': '"a"' },
        { 'if-modified-since': 'Sun, 06 Nov 1994 08:49:37 GMT' },
        { 'if-modified-since': 'Sun, 06 Nov 1994 08:49:36 GMT' }
      ])
    ).to.deep.equal([304, 200, 304, 200])
    const part = await get('tagged', { range: 'bytes=2-4' })
    expect([part.status, part.headers['content-range'], String(part.body)]).to.deep.equal([206, 'bytes 2-4/10', '234'])
    expect(String((await get('tagged', { range: 'bytes=-2' })).body)).to.equal('89')
    expect(await statuses([{ range: 'bytes=10-' }, { range: 'bytes=2-4', 'if-range': '"other"' }]))
      .to.deep.equal([416, 200])
    expect(asked).to.have.length(1)
  })

  it('caches the whole body when a client requests the range bytes=0-', async () => {
    pages.set('/film', ({ headers }, response) => {
      if (headers.range === undefined) {
        response.writeHead(200, { 'cache-control': 'max-age=60', 'content-length': 10 }).end('0123456789')
      } else {
        response
          .writeHead(206, { 'cache-control': 'max-age=60', 'content-range': 'bytes 0-9/10' })
          .end('0123456789')
      }
    })
    for (const how of ['fwd=miss', 'hit']) {
      const { status, headers, body } = await get('film', { range: 'bytes=0-' })
      expect([status, headers['content-range'], String(body)]).to.deep.equal([206, 'bytes 0-9/10', '0123456789'])
      expect(headers['cache-status']).to.include(how)
    }
    expect([String((await get('film', { range: 'bytes=4-6' })).body), asked]).to.deep.equal(['456', ['/film']])
  })

  it('sends Via and X-Forwarded-* to the origin, and Via and Cache-Status to clients', async () => {
    const told = async (headers: Record<string, string> = {}): Promise<Array<string | undefined>> => {
      const got = JSON.parse(String((await get('told', headers)).body)) as Record<string, string>
      return ['via', 'x-forwarded-for', 'x-forwarded-proto', 'x-forwarded-host'].map(name => got[name])
    }
    pages.set('/told', ({ headers }, response) =>
      response.writeHead(200, { 'cache-control': 'no-store' }).end(JSON.stringify(headers))
    )
    const { host } = new URL(member.url)
    expect(await told()).to.deep.equal(['1.1 groupcache', '127.0.0.1', 'http', host])
    expect(
      await told({
        via: '1.0 front',
        'x-forwarded-for': '192.0.2.1',
        'x-forwarded-proto': 'https',
        'x-forwarded-host': 'shop.example'
      })
    ).to.deep.equal(['1.0 front, 1.1 groupcache', '192.0.2.1, 127.0.0.1', 'https', 'shop.example'])

    pages.set('/fresh', ({ headers }, response) =>
      Object.assign(response, { sendDate: false })
        .writeHead(headers['if-none-match'] === undefined ? 200 : 304, {
          'cache-control': 'max-age=1',
          etag: '"1"',
          via: '1.1 behind'
        })
        .end()
    )
    const seen = new Set<string>()
    await until(async () => {
      const { headers } = await get('fresh')
      expect(headers.via).to.equal('1.1 behind, 1.1 groupcache')
      const how = String(headers['cache-status']).replace(/; ttl=-?\d+/, '')
      // RFC 9111 §5.1: only of what the origin did not make or confirm for this request
      expect(headers.age !== undefined, how).to.equal(how.endsWith('hit'))
      return seen.add(how).size === 3
    })
    expect([...seen]).to.deep.equal([
      'groupcache; fwd=miss; stored',
      'groupcache; hit',
      'groupcache; fwd=stale; fwd-status=304; stored'
    ])
    expect((await get('told', {}, { method: 'POST' })).headers['cache-status']).to.match(/^groupcache; fwd=method/)
  })

  it('reports the HTTP version of the origin in Via', async () => {
    // as python3 -m http.server does
    pages.set('/old', ({ socket }) => { socket.end('HTTP/1.0 200 OK\r\nCache-Control: max-age=60\r\n\r\nold') })
    for (const how of ['fwd=miss', 'hit']) {
      const { headers, body } = await get('old')
      expect([headers.via, String(body)]).to.deep.equal(['1.0 groupcache', 'old'])
      expect(headers['cache-status']).to.include(how)
    }
  })

  it('rewrites redirects that the origin builds from X-Forwarded-Host', async () => {
    pages.set('/moved', ({ headers }, response) =>
      response.writeHead(302, { location: `http://${String(headers['x-forwarded-host'])}/new?a=b` }).end()
    )
    expect((await get('moved')).headers.location).to.equal('/v1/default/new%3Fa=b')
    pages.set('/slashes', ({ headers }, response) =>
      response.writeHead(302, { location: `http://${String(headers['x-forwarded-host'])}//a/b` }).end()
    )
    expect((await get('slashes')).headers.location).to.equal('/v1/default//a/b')
    expect((await get('moved', { 'x-forwarded-host': 'shop.example' })).headers.location)
      .to.equal('http://shop.example/new?a=b')
  })

  it('does not serve a partial response as the whole body', async () => {
    pages.set('/part', ({ headers }, response) => {
      if (headers.range === undefined) response.writeHead(200, { 'cache-control': 'max-age=60' }).end('whole')
      else response.writeHead(206, { 'cache-control': 'max-age=60', 'content-range': 'bytes 0-1/5' }).end('wh')
    })
    expect(
      [await get('part', { range: 'bytes=0-1' }), await get('part')].map(
        ({ status, body }) => `${status} ${String(body)}`
      )
    ).to.deep.equal(['206 wh', '200 whole'])
  })

  it('forwards OPTIONS and unsafe methods, and invalidates the target of an unsafe one', async () => {
    let text = 'old'
    pages.set('/thing', (request, response) => {
      if (request.method === 'GET') response.writeHead(200, { 'cache-control': 'max-age=60' }).end(text)
      else if (request.method === 'OPTIONS') response.writeHead(204, { 'access-control-allow-methods': 'POST' }).end()
      else {
        request
          .on('data', part => {
            text = String(part)
          })
          .on('end', () => response.writeHead(201, { location: '/thing' }).end())
      }
    })
    expect(String((await get('thing')).body)).to.equal('old')
    expect(
      (await get('thing', { origin: 'https://app.example' }, { method: 'OPTIONS' })).headers[
        'access-control-allow-methods'
      ]
    ).to.equal('POST')
    const posted = await get('thing', {}, { method: 'POST', body: 'new' })
    expect([posted.status, posted.headers.location, String((await get('thing')).body)])
      .to.deep.equal([201, '/v1/default/thing', 'new'])
    // whatever it does, it may have changed something
    expect((await get('thing', {}, { method: 'M-SEARCH', body: 'newer' })).status).to.equal(201)
    expect(String((await get('thing')).body)).to.equal('newer')
    expect((await get('k', {}, { method: 'POST', group: 'put' })).status).to.equal(405)
  })

  it('revalidates a response that is stale on arrival each time, however soon it is asked for again', async () => {
    pages.set('/confirmed', ({ headers }, response) => {
      if (headers['if-none-match'] === '"1"') {
        response.writeHead(304, { 'cache-control': 'no-cache', 'x-seen': String(asked.length) }).end()
      } else response.writeHead(200, { 'cache-control': 'no-cache', etag: '"1"', 'x-seen': '1' }).end('body')
    })
    for (let seen = 1; seen <= 300; seen++) {
      const { status, headers, body } = await get('confirmed')
      expect([status, headers['x-seen'], String(body)]).to.deep.equal([200, String(seen), 'body'])
    }
  })

  it('computes Age from the Date and Age headers of the origin', async () => {
    serves('dated', { 'cache-control': 'max-age=600', date: new Date(Date.now() - 100_000).toUTCString() })
    serves('aged', { 'cache-control': 'max-age=600', age: '50' })
    expect(Number((await get('dated')).headers.age)).to.be.within(100, 105)
    expect(Number((await get('aged')).headers.age)).to.be.within(50, 55)
  })

  it('forwards 5xx responses with their headers and body', async () => {
    for (const status of [500, 503, 599]) {
      serves(`failing/${status}`, { 'retry-after': '7' }, 'sorry', status)
      const got = await get(`failing/${status}`)
      expect([got.status, got.headers['retry-after'], String(got.body)]).to.deep.equal([status, '7', 'sorry'])
    }
  })

  it('streams a slow response that is too large to cache', async () => {
    const part = Buffer.alloc(1024 * 1024, 'x')
    let isRead = false
    pages.set('/large', (_request, response) => {
      response.writeHead(200, { 'cache-control': 'max-age=60' }).write('first')
      void until(() => isRead).then(() => { for (let i = 0; i < 3; i++) response.write(part); response.end() })
    })
    const response = await fetch(`${member.url}/v1/default/large`)
    let length = 0
    for await (const each of response.body as unknown as AsyncIterable<Uint8Array>) {
      isRead = true
      length += each.byteLength
    }
    expect(length).to.equal(3 * part.length + 5)
  })

  it('aborts and does not cache a response that the origin has truncated', async () => {
    pages.set('/broken', (_request, response) => {
      response.writeHead(200, { 'cache-control': 'max-age=60' }).write('first')
      void delay(50).then(() => response.destroy())
    })
    for (let i = 0; i < 2; i++) {
      expect(
        await get('broken').then(
          ({ body }) => String(body),
          (err: Error) => err.message
        ),
        'after the head, or before'
      ).to.be.oneOf(['aborted', 'socket hang up'])
    }
    expect(asked).to.have.length(2)
  })

  it('can use another groupcache server as its origin', async () => {
    serves('chained', { 'cache-control': 'max-age=60' }, 'from behind')
    const front = await serve('front', [], ['--cluster', 'front', '--origin', `${member.url}/v1/default/{+key}`])
    const response = await fetch(`${front.url}/v1/default/chained`)
    expect([response.status, await response.text()]).to.deep.equal([200, 'from behind'])
    expect(response.headers.get('cache-status')?.match(/groupcache/g)).to.have.length(2)
  })

  it('stores a whole PUT for its stated lifetime, and changes nothing if a condition fails', async () => {
    const put = async (headers: Record<string, string>, body = 'v'): Promise<number> =>
      (await get('k', headers, { method: 'PUT', body, group: 'put' })).status
    const read = (): Promise<Got> => get('k', {}, { group: 'put' })
    expect([
      await put({ 'cache-control': 'max-age=30s' }),
      await put({ 'content-range': 'bytes 0-0/5' }),
      (await read()).status
    ]).to.deep.equal([400, 400, 404])
    expect([
      await put({ 'if-match': '*' }),
      await put({ 'if-none-match': '*', 'content-encoding': 'gzip' }, 'one'),
      await put({ 'if-none-match': '*' }, 'two')
    ]).to.deep.equal([412, 204, 412])
    const { headers, body } = await read()
    expect([headers['content-encoding'], String(body)]).to.deep.equal(['gzip', 'one'])
    expect([await put({ 'if-match': '"other"' }), await put({ 'if-match': String(headers.etag) }, 'three')])
      .to.deep.equal([412, 204])
    const remove = async (tag: string): Promise<number> =>
      (await get('k', { 'if-match': tag }, { method: 'DELETE', group: 'put' })).status
    expect([await remove(String(headers.etag)), String((await read()).body), await remove('*'), (await read()).status])
      .to.deep.equal([412, 'three', 204, 404])
    expect([await put({ expires: new Date(Date.now() - 60_000).toUTCString() }), (await read()).status])
      .to.deep.equal([204, 404])
  })
})
