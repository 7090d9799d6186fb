// What a peer says first on a new stream is heard, however long libp2p takes from the choice of the protocol to its
// handler.

import { expect } from 'chai'
import { keyOwnedBy, startCluster, stopNodes } from '../support/nodes.ts'
import { until } from '../support/until.ts'
import type { Connection, Stream } from '@libp2p/interface'

interface Pinging { muxer: { ping: () => Promise<number> } }

describe('a new stream for requests', () => {
  afterEach(stopNodes)

  it('loses no GET that comes before its handler listens', async () => {
    const [owner, asker] = await startCluster(2) as [
      Awaited<ReturnType<typeof startCluster>>[0],
      Awaited<ReturnType<typeof startCluster>>[0]
    ]
    const load = async (key: string): Promise<string> => `value of ${key}`
    owner.group<string>('g', { load })
    const group = asker.group<string>('g', { load, hedge: false })
    const toOwner = (): Stream[] =>
      asker.libp2p
        .getConnections(owner.peerId)
        .flatMap((connection: Connection) => connection.streams)
        .filter(({ protocol, direction }) => protocol.includes('/rpc/') && direction === 'outbound')
    await until(() => toOwner().length > 0)

    // middleware runs between the choice of the protocol and its handler
    const released = Promise.withResolvers<void>()
    let isHeld = false
    owner.libp2p.use((toOwner()[0] as Stream).protocol, async (stream, connection, next) => {
      if (stream.direction === 'inbound') {
        isHeld = true
        await released.promise
      }
      next(stream, connection)
    })

    for (const stream of toOwner()) stream.abort(new Error('reset'))
    const value = group.get(keyOwnedBy('n0', group), { timeout: 3_000 })
    value.catch(() => {})
    await until(() => isHeld && toOwner().some(stream => stream.status === 'open'), {
      what: 'the stream is open at the asker'
    })
    // two answers on the same connections: the GET has been read before them
    for (let i = 0; i < 2; i++) {
      await Promise.all(
        asker.libp2p.getConnections(owner.peerId).map(connection => (connection as unknown as Pinging).muxer.ping())
      )
    }
    released.resolve()
    expect(await value).to.match(/^value of /)
  })
})
