// Discovery by DNS: every record of a name is a member. A Kubernetes headless service, a compose service, Consul.

import { Resolver, lookup } from 'node:dns/promises'
import {
  durationOption,
  hostnameOption,
  methodOption,
  objectOption,
  optionsObject,
  portOption
} from '../../api/validation.js'
import { Complaint, Polling } from './pull.js'
import { searchNames } from './search-domains.js'
import { isIP } from 'node:net'
import { Concurrency } from '../../util/limits.js'
import { MAX_LISTED_ADDRESSES, MAX_LIST_DIALS, MAX_PORT } from '../../util/constants.js'
import { messageOf, show } from '../../api/errors.js'
import type { Clock } from '../../util/clock.js'
import type { Duration } from '../../api/types/group.js'
import type { Discovery } from '../../api/types/groupcache.js'

export interface DnsInit {
  /**
   * The name whose A and AAAA records list the members; or, in the form `_service._proto.name`, whose SRV records do.
   * The system's search domains apply, unless the name ends with a dot or a `resolver` is given.
   */
  hostname: string
  /**
   * The port on which the members listen. Required unless `hostname` is an SRV name; there it overrides the records'
   * ports.
   */
  port?: number | undefined
  /** Time between two look-ups, give or take a quarter. @default 10_000 */
  interval?: Duration | undefined
  /**
   * Resolves the names.
   * @default the system's name servers, and for what they do not know, the system itself (/etc/hosts)
   */
  resolver?: NameResolver | undefined
  /** For tests. @default the process's own */
  clock?: Clock | undefined
  /** For tests: numbers from 0 to 1. @default Math.random */
  random?: (() => number) | undefined
}

/** Milliseconds for one question to one name server, and how often it is asked. */
const QUERY = { timeout: 2_000, tries: 2 }
/** `first` is the first pause while no address was found: after a deploy, DNS records may appear a moment later. */
const EAGER = { jitter: 0.25, first: 500 }

/**
 * Resolves a name at once and then every `interval`, and connects to all addresses that it has. No peer
 * ids are needed, and this node's own address among them does no harm. In manual mode the nodes that answer
 * at the addresses become the peers; otherwise the addresses that are not connected yet are dialled. If the resolver
 * fails, or returns no address, the known addresses stay.
 *
 * @throws InvalidParametersError when an option is wrong, or the port is missing
 */
export function dns (init: DnsInit): Discovery {
  const known = optionsObject<DnsInit>('dns options', objectOption('dns options', init), [
    'hostname',
    'port',
    'interval',
    'resolver',
    'clock',
    'random'
  ])
  const hostname = hostnameOption('dns hostname', known.hostname)
  const isService = hostname.startsWith('_')
  const port = known.port === undefined && isService ? undefined : portOption('dns port', known.port)
  const interval = durationOption('dns interval', known.interval, 10_000)
  const resolver = known.resolver === undefined ? undefined : resolverOption(known.resolver)
  return context => {
    const records = new NameRecords(hostname, port)
    const complaint = new Complaint()
    return new Polling(context, {
      what: `dns ${hostname}`,
      interval,
      eager: EAGER,
      ask: async ({ signal }) => {
        // a new resolver each time, because the system's name servers may have changed
        const { addresses, failure } = await (resolver === undefined
          ? withSystemResolver(signal, system => records.addresses(system, searchNames(hostname)))
          : records.addresses(resolver))
        if (failure === undefined) complaint.noteSuccess()
        else if (complaint.noteFailure(failure)) {
          context.log.error('not every question was answered, what was answered before counts - %e', failure)
        }
        return addresses
      },
      clock: known.clock,
      random: known.random
    })
  }
}

/**
 * Runs `work` with a new resolver. Removes its abort listener afterwards: Node would keep the signal, and so the
 * resolver, alive as long as the listener is there.
 */
function withSystemResolver<T> (signal: AbortSignal, work: (resolver: NameResolver) => Promise<T>): Promise<T> {
  const resolver = new Resolver(QUERY)
  const cancel = (): void => { resolver.cancel() }
  signal.addEventListener('abort', cancel, { once: true })
  return work({
    resolve4: name => resolver.resolve4(name),
    resolve6: name => resolver.resolve6(name),
    resolveSrv: name => resolver.resolveSrv(name),
    lookup
  }).finally(() => { signal.removeEventListener('abort', cancel) })
}

function resolverOption (value: unknown): NameResolver {
  const resolver = objectOption('dns resolver', value) as Required<NameResolver>
  return {
    resolve4: methodOption(resolver, 'resolve4', 'dns resolver.resolve4'),
    resolve6: methodOption(resolver, 'resolve6', 'dns resolver.resolve6'),
    resolveSrv: methodOption(resolver, 'resolveSrv', 'dns resolver.resolveSrv'),
    ...((resolver as NameResolver).lookup === undefined
      ? {}
      : { lookup: methodOption(resolver, 'lookup', 'dns resolver.lookup') })
  }
}

/** The part of node:dns/promises' `Resolver` that is used, so that one with other servers can be given. */
export interface NameResolver {
  resolve4 (hostname: string): Promise<string[]>
  resolve6 (hostname: string): Promise<string[]>
  resolveSrv (hostname: string): Promise<Array<{ name: string, port: number }>>
  /** Asked for a name that has neither A nor AAAA records. Optional. */
  lookup? (hostname: string, options: { all: true }): Promise<Array<{ address: string }>>
}

/** Error codes that say that there is no such name or record: an answer, and not a failure. */
const ABSENT: ReadonlySet<unknown> = new Set(['ENOTFOUND', 'ENODATA'])

/** Texts of failures in one message. */
const MAX_FAILURES = 4

interface Target { name: string, port: number }

/** The addresses behind a name: its A and AAAA records, or those of the targets of its SRV records. */
export class NameRecords {
  readonly #hostname: string
  readonly #port: number | undefined
  /** The latest answer to each query of the last turn. It is reused when that query fails. */
  #known = new Map<string, readonly unknown[]>()

  constructor (hostname: string, port: number | undefined) {
    this.#hostname = hostname
    this.#port = port
  }

  /**
   * Returns the addresses as multiaddrs, sorted, because servers shuffle their records. A query that fails
   * reuses its last answer, and `failure` reports it.
   *
   * @param names - the forms of the host name to try, in order
   * @throws Error with the reason, when there is no address
   */
  async addresses (
    resolver: NameResolver,
    names = [this.#hostname]
  ): Promise<{ addresses: string[]; failure: Error | undefined }> {
    const turn = new Turn(resolver, this.#known)
    const isService = this.#hostname.startsWith('_')
    const targets = isService
      ? await this.#targets(turn, names)
      : [{ name: this.#hostname, port: this.#port as number }]
    // new for each turn, because a question that is never answered keeps its place
    const lookups = new Concurrency(MAX_LIST_DIALS)
    const found = await Promise.all(targets.map(({ name, port }) => lookups.run(async () => {
      const hosts = await turn.hosts(name, isService ? [name] : names)
      return hosts.map(host => `/ip${isIP(host)}/${host}/tcp/${port}`)
    })))
    this.#known = turn.answers
    const addresses = [...new Set(found.flat())].sort()
    const failure = turn.failure(this.#hostname)
    if (addresses.length === 0) throw failure ?? new Error(`${this.#hostname} has no address`)
    return { addresses, failure }
  }

  async #targets (turn: Turn, names: string[]): Promise<Target[]> {
    const targets = (await turn.services(names)).map(({ name, port }) => ({ name, port: this.#port ?? port }))
    return targets.sort((a, b) => a.name < b.name ? -1 : 1).slice(0, MAX_LISTED_ADDRESSES)
  }
}

/** The questions of one turn. */
class Turn {
  readonly answers = new Map<string, readonly unknown[]>()
  readonly #resolver: NameResolver
  readonly #before: ReadonlyMap<string, readonly unknown[]>
  /** By question. */
  readonly #failures = new Map<string, unknown>()

  constructor (resolver: NameResolver, before: ReadonlyMap<string, readonly unknown[]>) {
    this.#resolver = resolver
    this.#before = before
  }

  async services (names: string[]): Promise<Target[]> {
    return this.#search(names, name => [this.#ask(`SRV ${name}`, () => this.#resolver.resolveSrv(name), isTarget)])
  }

  /** Asks the name servers, which know all members; then the system, which may know other names, in /etc/hosts. */
  async hosts (host: string, names: string[]): Promise<string[]> {
    if (isIP(host) !== 0) return [host]
    const found = await this.#search(names, name => [
      this.#ask(`A ${name}`, () => this.#resolver.resolve4(name), isAddress(4)),
      this.#ask(`AAAA ${name}`, () => this.#resolver.resolve6(name), isAddress(6))
    ])
    if (found.length > 0 || this.#resolver.lookup === undefined) return found
    const lookup = async (): Promise<unknown> => this.#resolver.lookup?.(host, { all: true })
    const entries = await this.#ask(`any ${host}`, lookup, isEntry, 'of the system')
    // the system knows the name, so it does not matter that the name servers did not answer
    if (entries.length > 0) {
      for (const name of names) for (const type of ['A', 'AAAA']) this.#failures.delete(`${type} ${name}`)
    }
    return entries.map(({ address }) => address)
  }

  /**
   * Returns the records of the first name that has any. A failure ends the search: a later name may be a stranger's.
   */
  async #search<T> (names: string[], ask: (name: string) => Array<Promise<T[]>>): Promise<T[]> {
    for (const name of names) {
      const found = (await Promise.all(ask(name))).flat()
      if (found.length > 0 || this.#failures.size > 0) return found
    }
    return []
  }

  /** An error with the failures of this turn, each text once; undefined = all questions were answered. */
  failure (hostname: string): Error | undefined {
    const failures = [...this.#failures.values()]
    if (failures.length === 0) return undefined
    const texts = [...new Set(failures.map(messageOf))].sort().slice(0, MAX_FAILURES)
    return new Error(`${hostname} could not be resolved: ${texts.join('; ')}`, { cause: failures[0] })
  }

  async #ask<T>(
    question: string,
    ask: () => Promise<unknown>,
    isOne: (answer: unknown) => answer is T,
    whose?: 'of the system'
  ): Promise<T[]> {
    const before = (this.#before.get(question) ?? []) as T[]
    let answers: T[]
    try {
      answers = usable(question, await ask(), isOne)
    } catch (err) {
      // the system's look-up also reports "not found" when it could not ask, for example without a free file descriptor
      const isAnswer = whose === undefined || before.length === 0
      if (isAnswer && ABSENT.has((err as NodeJS.ErrnoException | undefined)?.code)) return []
      this.#failures.set(question, err)
      answers = before
    }
    this.answers.set(question, answers)
    return answers
  }
}

function usable<T> (question: string, answer: unknown, isOne: (answer: unknown) => answer is T): T[] {
  if (!Array.isArray(answer)) throw new TypeError(`${question}: expected an array of records, got ${show(answer)}`)
  const answers = answer.filter(isOne)
  if (answers.length < answer.length && answers.length === 0) {
    throw new TypeError(`${question}: expected records of that type, got ${answer.length} others`)
  }
  return answers
}

function isAddress (family: 4 | 6): (answer: unknown) => answer is string {
  return (answer): answer is string => typeof answer === 'string' && isIP(answer) === family && !answer.includes('%')
}

function isEntry (answer: unknown): answer is { address: string } {
  const address = (answer as { address?: unknown } | null | undefined)?.address
  return isAddress(4)(address) || isAddress(6)(address)
}

/** Whether an SRV record has a target: without a name it says that there is no such service. */
function isTarget (answer: unknown): answer is Target {
  const { name, port } = (answer ?? {}) as Partial<Target>
  return (
    typeof name === 'string' &&
    name !== '' &&
    name !== '.' &&
    Number.isInteger(port) &&
    (port as number) > 0 &&
    (port as number) <= MAX_PORT
  )
}
