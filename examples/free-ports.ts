// Finds ports for the processes that the examples start. In production, every host uses the same fixed port.

import { createServer } from 'node:net'

/** Below the ephemeral range, so that the system does not give the port to another program before it is used. */
const FIRST = 20_000
const COUNT = 10_000

/** Returns ports that are currently unused. */
export async function freePorts (count: number): Promise<number[]> {
  const ports = new Set<number>()
  while (ports.size < count) ports.add(await freePort())
  return [...ports]
}

export async function freePort (): Promise<number> {
  for (;;) {
    const port = FIRST + Math.floor(Math.random() * COUNT)
    if (await isFree(port)) return port
  }
}

function isFree (port: number): Promise<boolean> {
  const server = createServer()
  return new Promise(resolve => {
    server.once('error', () => { resolve(false) })
    server.listen(port, '127.0.0.1', () => { server.close(() => { resolve(true) }) })
  })
}
