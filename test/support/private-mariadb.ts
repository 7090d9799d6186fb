// A MariaDB server for as long as a test needs it: in a temporary folder, behind a socket there, no port; from the
// binary that is installed.

import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir, userInfo } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'

export interface PrivateMariadb {
  socketPath: string
  stop (): Promise<void>
}

/** @returns undefined where there is no `mariadbd` */
export async function startPrivateMariadb (): Promise<PrivateMariadb | undefined> {
  const env = { ...process.env, PATH: `${process.env['PATH'] ?? ''}:/usr/sbin` }
  if (spawnSync('mariadbd', ['--version'], { env }).status !== 0) return undefined
  const folder = mkdtempSync(join(tmpdir(), 'mariadb-'))
  const socketPath = join(folder, 'socket')
  const server = spawn(
    'mariadbd',
    [
      '--no-defaults',
      `--datadir=${folder}`,
      `--socket=${socketPath}`,
      '--skip-networking',
      '--skip-grant-tables',
      `--user=${userInfo().username}`
    ],
    { env, stdio: 'ignore' }
  )
  const exit = once(server, 'exit')
  const stop = async (): Promise<void> => {
    server.kill()
    await exit
    rmSync(folder, { recursive: true, force: true })
  }
  while (!existsSync(socketPath)) {
    if (server.exitCode !== null) throw new Error(`mariadbd ended with ${server.exitCode} while it was starting`)
    await pause(50)
  }
  return { socketPath, stop }
}
