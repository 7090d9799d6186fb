// Runs the installed MongoDB server for as long as a test needs it. It listens only on a socket in a temporary folder.

import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** The driver waits until the server listens. @returns undefined where there is no `mongod` */
export function startPrivateMongodb (): { url: string, stop (): Promise<void> } | undefined {
  if (spawnSync('mongod', ['--version']).status !== 0) return undefined
  const folder = mkdtempSync(join(tmpdir(), 'mongodb-'))
  const socket = join(folder, 'mongod.sock')
  const server = spawn('mongod', ['--dbpath', folder, '--bind_ip', socket, '--nounixsocket'], { stdio: 'ignore' })
  const exit = once(server, 'exit')
  return {
    url: `mongodb://${encodeURIComponent(socket)}/test`,
    async stop () {
      server.kill('SIGKILL')
      await exit
      rmSync(folder, { recursive: true, force: true })
    }
  }
}
