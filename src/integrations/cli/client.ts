// Asks the side door of a running member, and says in a line what went wrong.

import { CliError, faultOfToken, secretsIn } from './command.js'
import { firstOf } from '../../util/abort-signal.js'
import type { Parsed, Shell, Flag } from './command.js'
import type { Status } from '../http-server/board.js'

export const CLIENT_FLAGS: Readonly<Record<string, Flag>> = {
  url: {
    type: 'string',
    short: 'u',
    value: 'URL',
    help: "the member's side door; GROUPCACHE_URL; default http://127.0.0.1:4580"
  },
  'token-file': { type: 'string', value: 'FILE', help: 'holds its token; or GROUPCACHE_TOKEN' },
  json: { type: 'boolean', help: 'print JSON' }
}

/** Also checks that the server is a member, since another one may say yes to anything. @throws CliError */
export async function clientOf (parsed: Parsed, shell: Shell): Promise<Client & { status: Status }> {
  const client = new Client(parsed, shell, (await secretsIn('token', parsed, shell))[0]?.trim())
  const status = await client.get<Status>('/v1/status')
  if (status.service !== 'groupcache') throw new CliError(`${client.url} is not the side door of a groupcache member`)
  return Object.assign(client, { status })
}

const DEFAULT_URL = 'http://127.0.0.1:4580'
/** Milliseconds. A removal may wait for members that do not answer. */
const READ_TIMEOUT = 10_000
const CHANGE_TIMEOUT = 60_000
/**
 * What fetch refuses in a header, with an error that may show the header. Other wrong tokens are sent: a side door
 * without a token ignores them.
 */
const NOT_IN_HEADERS = /[^\t -~\x80-\xff]/

class Client {
  readonly url: string
  readonly #token: string | undefined
  readonly #signal: AbortSignal

  constructor ({ flags }: Parsed, { env, signal }: Shell, token: string | undefined) {
    const url = String(flags.url ?? env.GROUPCACHE_URL ?? DEFAULT_URL).trim()
    if (!URL.canParse(url) || !/^https?:$/.test(new URL(url).protocol)) {
      throw new CliError(
        `--url: expected a URL such as ${DEFAULT_URL}, got ${JSON.stringify(url.replace(/^(\w+:\/\/)?.*@/s, '$1…@'))}`
      )
    }
    const { username, password } = new URL(url)
    if (username + password !== '') {
      throw new CliError(
        '--url: expected a URL without a user or password, got one with them: give a token with --token-file or GROUPCACHE_TOKEN'
      )
    }
    if (token !== undefined && NOT_IN_HEADERS.test(token)) {
      throw new CliError(`token: ${faultOfToken(token) as string}`)
    }
    this.url = url.replace(/\/+$/, '')
    this.#token = token
    this.#signal = signal
  }

  /** @throws CliError */
  async get<T> (path: string): Promise<T> {
    const response = await this.#request('GET', path, READ_TIMEOUT)
    const body: unknown = await response.json().catch(() => undefined)
    if (body === null || typeof body !== 'object') {
      throw new CliError(`${this.url} is not the side door of a groupcache member: it answered no JSON`)
    }
    return body as T
  }

  /** @throws CliError */
  async delete (path: string): Promise<void> {
    await this.#request('DELETE', path, CHANGE_TIMEOUT)
  }

  /**
   * Yields the name and data of each server-sent event, until the member goes or the command is told to end.
   * @param timeout - for the whole stream
   * @throws CliError
   */
  async * events (path: string, timeout = Infinity): AsyncGenerator<[string, unknown]> {
    const signal = this.#signalFor(timeout)
    const { body } = await this.#request('GET', path, timeout, signal)
    let text = ''
    const decoder = new TextDecoder()
    try {
      for await (const part of (body ?? []) as AsyncIterable<Uint8Array>) {
        const blocks = (text + decoder.decode(part, { stream: true })).split('\n\n')
        text = blocks.pop() ?? ''
        for (const block of blocks) {
          const [, event, data] = /^event: (.*)\ndata: ([\s\S]*)$/.exec(block) ?? []
          if (event !== undefined && data !== undefined) yield [event, JSON.parse(data) as unknown]
        }
      }
    } catch (err) {
      if (this.#signal.aborted) return
      if (signal.aborted) throw new CliError(`${this.url} cannot be reached: ${reasonOf(signal.reason, timeout)}`)
      throw new CliError(`${this.url} has gone: ${reasonOf(err, 0)}`, 1)
    }
    if (!this.#signal.aborted) throw new CliError(`${this.url} has closed the connection`, 1)
  }

  #signalFor (timeout: number): AbortSignal {
    return timeout === Infinity ? this.#signal : firstOf(this.#signal, AbortSignal.timeout(timeout))
  }

  async #request (method: string, path: string, timeout: number, signal = this.#signalFor(timeout)): Promise<Response> {
    let response
    try {
      response = await fetch(this.url + path, {
        method,
        signal,
        redirect: 'manual',
        headers: this.#token === undefined ? {} : { authorization: `Bearer ${this.#token}` }
      })
    } catch (err) {
      this.#signal.throwIfAborted()
      throw new CliError(`${this.url} cannot be reached: ${reasonOf(err, timeout)}`)
    }
    if (response.ok) return response
    throw await this.#refusal(response)
  }

  async #refusal (response: Response): Promise<CliError> {
    const { status } = response
    const error = (
      (await response.json().catch(() => undefined)) as { error?: { name?: unknown; message?: unknown } } | undefined
    )?.error
    if (typeof error?.name !== 'string' || typeof error.message !== 'string') {
      return new CliError(`${this.url} is not the side door of a groupcache member: it answered ${status}`)
    }
    if (status === 401) {
      const fault = faultOfToken(this.#token ?? '')
      return new CliError(`${this.url} does not let us in: ${error.message}${fault === undefined ? '' : `: ${fault}`}`)
    }
    return new CliError(`${error.name}: ${error.message}`, status === 404 ? 2 : 1)
  }
}

function reasonOf (err: unknown, timeout: number): string {
  const { name, message, cause } = err as Error
  if (name === 'TimeoutError') return `no answer within ${timeout / 1_000} s`
  const code = (cause as NodeJS.ErrnoException | undefined)?.code
  return code ?? message
}
