// A TCP proxy on loopback that stands for a network.

import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import type { AddressInfo } from 'node:net'

/**
 * Delays what goes towards `port`, so that each round trip is delayed once, whichever side begins it.
 *
 * @returns the port of the proxy, which runs until this process ends
 */
export async function delayed (port: number, milliseconds: number): Promise<number> {
  const proxy = createServer({ noDelay: true }, client => {
    const server = connect({ port, host: '127.0.0.1', noDelay: true })
    const close = (): void => {
      client.destroy()
      server.destroy()
    }
    for (const socket of [client, server]) socket.on('error', close).on('close', close)
    client.on('data', chunk => setTimeout(() => server.write(chunk), milliseconds))
    server.pipe(client)
  })
  await once(proxy.listen(0, '127.0.0.1').unref(), 'listening')
  return (proxy.address() as AddressInfo).port
}
