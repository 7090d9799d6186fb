// Ports for the processes that the examples start. In production it is the same fixed port on every host.

import { createServer } from 'node:net'

/** Below those that systems give out by themselves: else another program may be given one before it is used. */
const FIRST = 20_000
const COUNT = 10_000

/** Ports that nobody uses at the moment. */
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
