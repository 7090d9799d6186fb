// Counts TCP packets. The kernel has one counter for each network namespace, so the benchmark runs in a new one.

import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'

const MARK = 'GROUPCACHE_BENCH_NAMESPACE'
/** The arguments of `unshare` that come before a command. */
const WITH_LOOPBACK =
  ['--net', '--map-root-user', 'sh', '-c', 'PATH=$PATH:/usr/sbin ip link set lo up && exec "$@"', 'sh']

/**
 * Runs this program again in a namespace that has only a loopback interface, and takes over its exit code.
 * @returns false = this is that run, or the system allows no namespace
 */
export async function rerunInNamespace (): Promise<boolean> {
  if (MARK in process.env || spawnSync('unshare', [...WITH_LOOPBACK, 'true']).status !== 0) return false
  const command = [process.execPath, ...process.execArgv, ...process.argv.slice(1)]
  const env = { ...process.env, [MARK]: '' }
  const child = spawn('unshare', [...WITH_LOOPBACK, ...command], { stdio: 'inherit', env })
  process.on('exit', () => { child.kill() })
  const [code] = await once(child, 'exit') as [number | null]
  process.exitCode = code ?? 1
  return true
}

/** The packets with new data that were sent so far. NaN outside the namespace, where other programs would count. */
export function packetsSent (): number {
  if (!(MARK in process.env)) return NaN
  const [names = [], counts = []] = readFileSync('/proc/net/netstat', 'utf8').split('\n')
    .filter(line => line.startsWith('TcpExt:'))
    .map(line => line.split(' '))
  return Number(counts[names.indexOf('TCPOrigDataSent')])
}
