// UDP sockets that neither listen nor send: nothing reaches the network, and a test says what is heard.

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:dgram'

export class UnwiredSockets {
  /** What would have been sent. */
  readonly sent: Uint8Array[] = []
  /** While set, each `bind` fails as if another program had the port. */
  isPortTaken = false
  /** While set, each `send` fails as behind a firewall. */
  isBlocked = false
  readonly #sockets: Socket[] = []

  readonly #onSocket = (message: unknown): void => {
    const { socket } = message as { socket: Socket }
    const failure = (code: string): Error => Object.assign(new Error(code), { code })
    const ignore = (): void => {}
    this.#sockets.push(Object.assign(socket, {
      bind: () => this.isPortTaken ? socket.emit('error', failure('EADDRINUSE')) : socket.emit('listening'),
      send: (bytes: Uint8Array, _port: number, _group: string, onSent: (err: Error | null) => void) => {
        if (!this.isBlocked) this.sent.push(bytes)
        onSent(this.isBlocked ? failure('EPERM') : null)
      },
      addMembership: ignore,
      setMulticastInterface: ignore,
      setMulticastTTL: ignore
    }))
  }

  /** All that are made from now on, by whomever. */
  constructor () {
    subscribe('udp.socket', this.#onSocket)
  }

  hear (packet: Uint8Array): void {
    for (const socket of this.#sockets) socket.emit('message', packet, { address: '192.0.2.1' })
  }

  restore (): void {
    unsubscribe('udp.socket', this.#onSocket)
  }
}
