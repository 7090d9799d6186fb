// UDP sockets that neither listen nor send: nothing reaches the network, and a test says what is heard.

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:dgram'

export class UnwiredSockets {
  /** What would have been sent. */
  readonly sent: Uint8Array[] = []
  /** While set, each `bind` fails as if another program had the port. */
  isPortTaken = false
  readonly #sockets: Socket[] = []

  readonly #onSocket = (message: unknown): void => {
    const { socket } = message as { socket: Socket }
    const bind = (...args: unknown[]): Socket => {
      const then = args.at(-1)
      if (this.isPortTaken) {
        process.nextTick(() => socket.emit('error', Object.assign(new Error('port in use'), { code: 'EADDRINUSE' })))
      } else if (typeof then === 'function') (then as () => void)()
      return socket
    }
    this.#sockets.push(Object.assign(socket, { bind, send: (bytes: Uint8Array) => { this.sent.push(bytes) } }))
  }

  /** All that are made from now on, by whomever. */
  constructor () {
    subscribe('udp.socket', this.#onSocket)
  }

  hear (packet: Uint8Array): void {
    for (const socket of this.#sockets) socket.emit('message', packet)
  }

  restore (): void {
    unsubscribe('udp.socket', this.#onSocket)
  }
}
