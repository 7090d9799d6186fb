// The in-memory network of a generated program. It delays each message by a seeded time, and can disturb one of them.

import type { MemoryNetwork } from '../../../src/adapters/testing/memory-network.ts'
import type { MemoryHost, MemorySocket } from '../../../src/adapters/testing/memory-socket.ts'
import type { Build } from './build.ts'

/**
 * Called for each write to a connection.
 *
 * @param isFirstAnswer - it is the first message to the dialler, whose handshake waits for it
 * @returns milliseconds for which the message is held back
 */
export type OnMessage = (from: MemoryHost, to: MemoryHost, isFirstAnswer: boolean) => number

export function delayingNetwork (build: Build, onMessage: OnMessage): MemoryNetwork {
  const network = new build.MemoryNetwork()
  const dial = network.dial.bind(network)
  network.dial = async (...args) => {
    const dialler = await dial(...args)
    delayArrivals(dialler, onMessage)
    delayArrivals(dialler.peer, onMessage)
    return dialler
  }
  return network
}

/** As with TCP, a message that is held back also holds back those behind it. */
function delayArrivals (socket: MemorySocket, onMessage: OnMessage): void {
  const arrive = socket.arrive.bind(socket)
  const queue: Array<{ delivery: Parameters<typeof arrive>[0], isDue: boolean }> = []
  let isFirstAnswer = socket.direction === 'outbound'
  socket.arrive = delivery => {
    const message = { delivery, isDue: false }
    queue.push(message)
    setTimeout(() => {
      message.isDue = true
      for (let next = queue[0]; next?.isDue === true; next = queue[0]) {
        queue.shift()
        arrive(next.delivery)
      }
    }, onMessage(socket.peer.host, socket.host, isFirstAnswer))
    isFirstAnswer = false
  }
}
