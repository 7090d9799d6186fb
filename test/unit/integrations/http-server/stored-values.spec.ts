// Values of an HTTP server that another member stored, and no HTTP server would have.

import { expect } from 'chai'
import { createApp } from '../../../../src/integrations/http-server/app.js'
import { encodeEnvelope } from '../../../../src/integrations/http-server/envelope.js'
import { serverSettings } from '../../../../src/integrations/http-server/options.js'
import { startNode, stopNodes } from '../../../support/nodes.js'

describe('a value that another member stored in a group of the HTTP server', () => {
  afterEach(stopNodes)

  it('is answered with no greater age, nor time that is left, than a header may say', async () => {
    const app = createApp(serverSettings({ cache: await startNode(), groups: { g: {} } }))
    const answer = async (storedAt: number, fresh: number): Promise<Array<string | null>> => {
      await app.groups.get('g')?.set('k', encodeEnvelope({ status: 200, storedAt, fresh, staleWhileRevalidate: 0, staleIfError: 0, headers: {}, body: new Uint8Array(1) }))
      const { headers } = await app.fetch(new Request('http://127.0.0.1:4580/v1/g/k'), { incoming: { url: '/v1/g/k', headers: { host: '127.0.0.1:4580' }, socket: { remoteAddress: '127.0.0.1' } }, outgoing: {} })
      return [headers.get('age'), headers.get('cache-status')]
    }
    expect(await answer(-1e300, 1_000)).to.deep.equal(['2147483648', 'groupcache; hit; ttl=-2147483647'])
    expect(await answer(1e300, 1e300)).to.deep.equal(['0', 'groupcache; hit; ttl=2147483648'])
    app.close()
  })
})
