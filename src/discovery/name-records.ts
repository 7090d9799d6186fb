// Resolves the addresses behind a DNS name: its A and AAAA records, or those of the targets of its SRV records.

import { isIP } from 'node:net'
import { messageOf, show } from '../base/errors.js'
import { isPort } from '../base/validation.js'
import { MAX_LISTED_ADDRESSES, MAX_LIST_DIALS } from '../util/constants.js'
import { Concurrency } from '../util/concurrency.js'

/** The part of node:dns/promises' `Resolver` that is used, so that one with other servers can be given. */
export interface NameResolver {
  resolve4 (hostname: string): Promise<string[]>
  resolve6 (hostname: string): Promise<string[]>
  resolveSrv (hostname: string): Promise<Array<{ name: string, port: number }>>
  /** Asked for a name that has neither A nor AAAA records. Optional. */
  lookup? (hostname: string, options: { all: true }): Promise<Array<{ address: string }>>
}

/** Error codes that say that there is no such name or record: an answer, and not a failure. */
const ABSENT: readonly unknown[] = ['ENOTFOUND', 'ENODATA']
/** The most failures that one message lists. */
const MAX_FAILURES = 4

interface Target { name: string, port: number }

export class NameRecords {
  readonly #hostname: string
  readonly #port: number | undefined
  /** The latest answer to each query of the last round. It is reused when that query fails. */
  #known = new Map<string, unknown[]>()

  constructor (hostname: string, port: number | undefined) {
    this.#hostname = hostname
    this.#port = port
  }

  /**
   * Returns the addresses as multiaddrs, sorted, because servers shuffle their records. A query that fails
   * reuses its last answer, and `failure` reports it.
   *
   * @param names - the forms of the host name to try, in order
   * @throws Error with the reason, if there is no address
   */
  async addresses (
    resolver: NameResolver,
    names = [this.#hostname]
  ): Promise<{ addresses: string[], failure: Error | undefined }> {
    const hostname = this.#hostname
    const known = this.#known
    /** Both by query, such as "A cache.internal". */
    const answers = new Map<string, unknown[]>()
    const failures = new Map<string, unknown>()

    async function ask<T> (
      query: string,
      send: () => unknown,
      isValid: (record: unknown) => record is T
    ): Promise<T[]> {
      let records = (known.get(query) ?? []) as T[]
      try {
        records = validRecords(query, await send(), isValid)
      } catch (err) {
        // the system's look-up also reports "not found" if it could not ask, for example without a free file descriptor
        const isAnswer = !query.startsWith('any') || records.length === 0
        if (isAnswer && ABSENT.includes((err as NodeJS.ErrnoException | undefined)?.code)) return []
        failures.set(query, err)
      }
      answers.set(query, records)
      return records
    }

    /** The records of the first name that has any. A failure ends the search: a later name may be somebody else's. */
    async function search<T> (names: string[], queries: (name: string) => Array<Promise<T[]>>): Promise<T[]> {
      for (const name of names) {
        const found = (await Promise.all(queries(name))).flat()
        if (found.length > 0 || failures.size > 0) return found
      }
      return []
    }

    /** Asks the name servers, which know all members; then the system, which may know other names, in /etc/hosts. */
    async function resolveHost (host: string, names: string[]): Promise<string[]> {
      if (isIP(host) !== 0) return [host]
      const found = await search(names, name => [
        ask(`A ${name}`, () => resolver.resolve4(name), isAddress(4)),
        ask(`AAAA ${name}`, () => resolver.resolve6(name), isAddress(6))
      ])
      if (found.length > 0 || resolver.lookup === undefined) return found
      const entries = await ask(`any ${host}`, () => resolver.lookup?.(host, { all: true }), isEntry)
      // the system knows the name, so it does not matter that the name servers did not answer
      if (entries.length > 0) {
        for (const name of names) for (const type of ['A', 'AAAA']) failures.delete(`${type} ${name}`)
      }
      return entries.map(({ address }) => address)
    }

    const isService = hostname.startsWith('_')
    const targets = isService
      ? await search(names, name => [ask(`SRV ${name}`, () => resolver.resolveSrv(name), isTarget)])
      : [{ name: hostname, port: 0 }]
    const first = targets.sort((a, b) => a.name < b.name ? -1 : 1).slice(0, MAX_LISTED_ADDRESSES)
    // new for each round, because a query that is never answered keeps its slot
    const lookups = new Concurrency(MAX_LIST_DIALS)
    const found = await Promise.all(first.map(({ name, port }) => lookups.run(async () => {
      const hosts = await resolveHost(name, isService ? [name] : names)
      return hosts.map(host => `/ip${isIP(host)}/${host}/tcp/${this.#port ?? port}`)
    })))
    this.#known = answers
    const addresses = [...new Set(found.flat())].sort()
    const failure = failures.size === 0 ? undefined : errorOf(hostname, [...failures.values()])
    if (addresses.length === 0) throw failure ?? new Error(`${hostname} has no address`)
    return { addresses, failure }
  }
}

function errorOf (hostname: string, failures: unknown[]): Error {
  const reasons = [...new Set(failures.map(messageOf))].sort().slice(0, MAX_FAILURES)
  return new Error(`${hostname} could not be resolved: ${reasons.join('; ')}`, { cause: failures[0] })
}

function validRecords<T> (query: string, answer: unknown, isValid: (record: unknown) => record is T): T[] {
  if (!Array.isArray(answer)) throw new TypeError(`${query}: expected an array of records, got ${show(answer)}`)
  const records = answer.filter(isValid)
  if (records.length > 0 || answer.length === 0) return records
  throw new TypeError(`${query}: expected records of that type, got ${answer.length} others`)
}

function isAddress (family: 4 | 6): (answer: unknown) => answer is string {
  return (answer): answer is string => typeof answer === 'string' && isIP(answer) === family && !answer.includes('%')
}

function isEntry (answer: unknown): answer is { address: string } {
  const address = (answer as { address?: unknown } | null | undefined)?.address
  return isAddress(4)(address) || isAddress(6)(address)
}

/** Whether an SRV record has a target: one without a name says that there is no such service. */
function isTarget (answer: unknown): answer is Target {
  const { name, port } = (answer ?? {}) as Partial<Target>
  return typeof name === 'string' && name !== '' && name !== '.' && isPort(port)
}
