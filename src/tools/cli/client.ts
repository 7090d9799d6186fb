// Sends requests to the HTTP server of a running member, and turns each failure into a one-line error.

import { secretsIn } from '../../cache/model/config/secrets.ts'
import { CliError } from './cli-error.ts'
import { readEvents } from './event-stream.ts'
import { isObject } from '../../cache/runtime/data/objects.ts'
import type { HistoryColumns } from '../http/dashboard/history.ts'
import type { ClusterSnapshot, Status } from '../http/dashboard/snapshot.ts'
import type { Command, Parsed, Shell } from './command.ts'

const DEFAULT_URL = 'http://127.0.0.1:4580'

export const CLIENT_FLAGS: Command['flags'] = {
  url: { short: 'u', value: 'URL', help: `the member's HTTP server, or GROUPCACHE_URL; default ${DEFAULT_URL}` },
  'token-file': { value: 'FILE', help: 'a file with its token, or GROUPCACHE_TOKEN' },
  json: { help: 'print JSON' }
}

/** Milliseconds for a member's own status, and for requests that may wait for a load or for silent members. */
const STATUS_TIMEOUT = 10_000
const TIMEOUT = 60_000
/**
 * What fetch refuses in a header, with an error that may show the header. Other malformed tokens are sent: a server
 * without a token ignores them.
 */
const NOT_IN_HEADERS = /[^\t -~\x80-\xff]/

/** Also checks that the server is a member, because another server may accept any request. @throws CliError */
export async function clientOf ({ flags }: Parsed, { env, signal }: Shell): Promise<Client & { status: Status }> {
  const token = secretsIn('token', flags, env)[0]?.trim()
  const url = String(flags.url ?? env.GROUPCACHE_URL ?? DEFAULT_URL).trim()
  const parsed = URL.parse(url)
  if (parsed === null || !/^https?:$/.test(parsed.protocol)) {
    const masked = url.replace(/^(\w+:\/\/)?.*@/s, '$1…@')
    throw new CliError(`--url: expected a URL such as ${DEFAULT_URL}, got ${JSON.stringify(masked)}`)
  }
  if (parsed.username + parsed.password !== '') {
    throw new CliError('--url: expected a URL without a user or password: use --token-file or GROUPCACHE_TOKEN')
  }
  if (NOT_IN_HEADERS.test(token ?? '')) throw new CliError('token: expected letters, digits and -._~+/')
  const client = new Client(url.replace(/\/+$/, ''), token, signal)
  const status = await client.get<Status>('v1/status', STATUS_TIMEOUT)
  if (status.service !== 'groupcache') throw client.notAMember()
  return Object.assign(client, { status })
}

/** All requests throw CliError. */
export class Client {
  readonly url: string
  readonly #token: string | undefined
  readonly #signal: AbortSignal

  constructor (url: string, token: string | undefined, signal: AbortSignal) {
    this.url = url
    this.#token = token
    this.#signal = signal
  }

  async get<T> (path: string, timeout?: number): Promise<T> {
    const response = await this.request(path, {}, timeout)
    const body: unknown = await response.json().catch(() => undefined)
    if (!isObject(body)) throw this.notAMember(': its response is not JSON')
    return body as T
  }

  /**
   * Yields a snapshot of the cluster each second, until the command is interrupted.
   * @param timeout - for the whole stream
   * @param exitCode - for a member that has no figures
   */
  async * snapshots (
    timeout: number, exitCode: CliError['exitCode'], onHistory?: (history: HistoryColumns) => void
  ): AsyncGenerator<ClusterSnapshot> {
    const signal = this.#signalFor(timeout)
    const response = await this.request('v1/cluster', { signal }, timeout)
    let ending = new CliError(`${this.url} has closed the connection`, 1)
    try {
      for await (const [event, data] of readEvents(response)) {
        if (event === 'look') yield data as ClusterSnapshot
        if (event === 'history') onHistory?.(data as HistoryColumns)
        if (event === 'failed') {
          ending = new CliError(`${this.url} has no figures: ${String(data)}`, exitCode)
          break
        }
      }
    } catch (err) {
      ending = signal.aborted
        ? this.#describeFailure(signal.reason, timeout)
        : new CliError(`the connection to ${this.url} was lost: ${reasonOf(err, 0)}`, 1)
    }
    if (!this.#signal.aborted) throw ending
  }

  notAMember (reason = ''): CliError {
    return new CliError(`${this.url} is not the HTTP server of a groupcache member${reason}`)
  }

  #describeFailure (err: unknown, timeout: number): CliError {
    const reason = reasonOf(err, timeout)
    const hint = reason === 'ECONNREFUSED'
      ? '. A member listens only if it calls createHttpServer() of groupcache/http; for another address, pass --url'
      : ''
    return new CliError(`${this.url} cannot be reached: ${reason}${hint}`)
  }

  #signalFor (timeout: number): AbortSignal {
    return timeout === Infinity ? this.#signal : AbortSignal.any([this.#signal, AbortSignal.timeout(timeout)])
  }

  async request (path: string, init?: RequestInit, timeout = TIMEOUT): Promise<Response> {
    const headers = this.#token === undefined ? {} : { authorization: `Bearer ${this.#token}` }
    const response = await fetch(`${this.url}/${path}`, {
      signal: this.#signalFor(timeout), headers, redirect: 'manual', ...init
    }).catch((err: unknown) => {
      this.#signal.throwIfAborted()
      throw this.#describeFailure(err, timeout)
    })
    // a key's value may have any status, such as an origin's 404
    if (response.ok || (path.includes(':key?') && response.headers.has('cache-status'))) return response
    const { status } = response
    const body = await response.json().catch(() => undefined) as { error?: Partial<Error> } | undefined
    const { name, message } = body?.error ?? {}
    if (typeof name !== 'string' || typeof message !== 'string') throw this.notAMember(`: it responded with ${status}`)
    if (status !== 401) throw new CliError(`${name}: ${message}`, 1)
    throw new CliError(`${this.url} denied access: ${message}`)
  }
}

function reasonOf (err: unknown, timeout: number): string {
  const { name, message, cause } = err as Error
  if (name === 'TimeoutError') return `no response within ${timeout / 1_000} s`
  return (cause as NodeJS.ErrnoException | undefined)?.code ?? message
}
