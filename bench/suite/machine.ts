// Describes the machine and the versions with which the figures were measured.

import { execFile } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { cpus, loadavg, release, type } from 'node:os'
import { promisify } from 'node:util'

export interface Machine {
  readonly cpu: string
  readonly cores: number
  readonly system: string
  /** The load average of the minute before the benchmark. Other programs affect even the ratios. */
  readonly load: number
  readonly node: string
  readonly ioredis: string
  readonly 'lru-cache': string
  /** null: not installed. */
  readonly redis: string | null
}

export async function describeMachine (): Promise<Machine> {
  const processors = cpus()
  return {
    cpu: processors[0]?.model ?? 'unknown processor',
    cores: processors.length,
    system: `${type()} ${release()}`,
    load: Math.round((loadavg()[0] ?? 0) * 10) / 10,
    node: process.versions.node,
    ioredis: await packageVersion('ioredis'),
    'lru-cache': await packageVersion('lru-cache'),
    redis: await programVersion('redis-server', '--version', /v=(\S+)/)
  }
}

export function machineLine (machine: Machine): string {
  const { cpu, cores, node, redis, ioredis, load } = machine
  return `${cpu} × ${cores}, load ${load}, Node ${node}, Redis ${redis ?? 'none'}, ioredis ${ioredis}, ` +
    `lru-cache ${machine['lru-cache']}`
}

async function packageVersion (name: string): Promise<string> {
  const { version } = JSON.parse(
    await readFile(new URL(`../../node_modules/${name}/package.json`, import.meta.url), 'utf8')
  ) as { version: string }
  return version
}

async function programVersion (program: string, argument: string, pattern: RegExp): Promise<string | null> {
  try {
    const { stdout } = await promisify(execFile)(program, [argument])
    return pattern.exec(stdout)?.[1] ?? stdout.trim()
  } catch {
    return null
  }
}
