// Discovery by asking a function again and again: Consul, the Kubernetes API, a database table. This file also has
// helpers that other sources share: reading a list, retrying after failures, and limiting how often a failure is
// logged.

import { durationOption, functionOption, optionsObject } from '../../api/validation.js'
import { LIST_TIMEOUT, MAX_LISTED_ADDRESSES } from '../../util/constants.js'
import { firstOf } from '../../util/abort-signal.js'
import { systemClock } from '../../util/clock.js'
import { messageOf, show } from '../../api/errors.js'
import { parseAddress } from '../../rpc/addresses.js'
import type { Clock, Timer } from '../../util/clock.js'
import type { Duration } from '../../api/types/group.js'
import type { Discovery, DiscoveryContext, DiscoverySource } from '../../api/types/groupcache.js'
import type { Multiaddr } from '@multiformats/multiaddr'

export type PullFunction = (options: {
  signal: AbortSignal
}) => Iterable<string | Multiaddr> | Promise<Iterable<string | Multiaddr>>

export interface PullInit {
  /** Time between two calls. @default 10_000 */
  interval?: Duration | undefined
  /** For tests. @default the process's own */
  clock?: Clock | undefined
}

/**
 * Calls `fn` at once and then every `interval`; it returns the addresses of all nodes, its own
 * included if that is easier. In manual mode they become the peers; otherwise those not connected
 * yet are dialled. If `fn` throws, or returns no addresses, the known addresses stay. After
 * 30 s without an answer its signal aborts, and it is called again. Of more than 1,000 addresses the
 * first 1,000 count.
 */
export function pull (fn: PullFunction, init: PullInit = {}): Discovery {
  functionOption('pull', fn)
  const known = optionsObject<PullInit>('pull options', init, ['interval', 'clock'])
  const interval = durationOption('pull interval', known.interval, 10_000)
  return context => new Polling(context, { what: 'pull', interval, ask: fn, clock: known.clock })
}

export interface PollingInit {
  /** Name of the source in the log. */
  what: string
  /** Milliseconds between an answer and the next question. */
  interval: number
  /**
   * `jitter`: the part of the interval by which pauses vary. `first`: milliseconds of the first pause while no address
   * is known. Absent = all pauses are the interval.
   */
  eager?: { jitter: number, first: number }
  ask: (options: { signal: AbortSignal }) => unknown
  clock?: Clock | undefined
  random?: (() => number) | undefined
}

/**
 * Asks for a list of addresses again and again. When that fails, the addresses known so far stay, and are handed on
 * again.
 */
export class Polling implements DiscoverySource {
  readonly #context: DiscoveryContext
  readonly #init: PollingInit
  readonly #clock: Clock
  readonly #random: () => number
  readonly #complaint = new Complaint()
  #timer: Timer | undefined
  #running: AbortController | undefined
  #known: readonly Multiaddr[] = []
  #failures = 0

  constructor (context: DiscoveryContext, init: PollingInit) {
    this.#context = context
    this.#init = init
    this.#clock = init.clock ?? systemClock
    this.#random = init.random ?? Math.random
  }

  start (): void {
    this.#running = new AbortController()
    void this.#turn(this.#running.signal)
  }

  stop (): void {
    this.#running?.abort()
    this.#clock.clearTimeout(this.#timer)
  }

  async #turn (signal: AbortSignal): Promise<void> {
    const asking = this.#list(signal)
    const list = await (this.#context.follow?.(asking) ?? asking)
    if (!signal.aborted && list.length > 0) {
      try {
        await this.#context.replace([...list])
      } catch (err) {
        if (!signal.aborted) this.#context.log.error('what %s has found could not be used - %e', this.#init.what, err)
      }
    }
    if (!signal.aborted) this.#timer = this.#clock.setTimeout(() => { void this.#turn(signal) }, this.#pause())
  }

  /** Returns the current list, or the previous one if asking fails. */
  async #list (signal: AbortSignal): Promise<ReadonlyArray<string | Multiaddr>> {
    const { log } = this.#context
    const { what } = this.#init
    try {
      const { addresses, fault } = readList(await this.#ask(signal))
      if (addresses.length === 0) throw new Error(fault ?? 'it has no address')
      if (signal.aborted) return []
      this.#failures = 0
      if (fault === undefined && this.#complaint.noteSuccess()) log('%s answers again', what)
      if (fault !== undefined && this.#complaint.noteFailure(fault)) {
        log.error('%s answers with what is no address - %s', what, fault)
      }
      // the part that cannot be read may have named any of the addresses known so far
      this.#known = fault === undefined ? addresses : readList([...addresses, ...this.#known]).addresses
    } catch (err) {
      this.#failures++
      if (!signal.aborted && this.#complaint.noteFailure(err)) {
        log.error('%s failed, what is known stays - %e', what, err)
      }
    }
    return this.#known
  }

  async #ask (signal: AbortSignal): Promise<unknown> {
    const silence = new AbortController()
    const late = Promise.withResolvers<never>()
    const timer = this.#clock.setTimeout(() => {
      const reason = new Error(`no answer within ${LIST_TIMEOUT} ms`)
      late.reject(reason)
      silence.abort(reason)
    }, LIST_TIMEOUT)
    // a node that stops does not wait for a registry
    const onStop = (): void => { this.#clock.clearTimeout(timer) }
    signal.addEventListener('abort', onStop)
    try {
      const asking = (async () => this.#init.ask({ signal: firstOf(signal, silence.signal) }))()
      return await Promise.race([asking, late.promise])
    } finally {
      onStop()
      signal.removeEventListener('abort', onStop)
    }
  }

  #pause (): number {
    const { interval, eager } = this.#init
    if (eager === undefined) return interval
    if (this.#known.length === 0) {
      return backoff(this.#failures, this.#random, { first: Math.min(eager.first, interval), max: interval })
    }
    return interval * (1 - eager.jitter + 2 * eager.jitter * this.#random())
  }
}

export interface FoundList {
  /** The addresses without duplicates, in the order given, at most MAX_LISTED_ADDRESSES. */
  addresses: Multiaddr[]
  /** What is wrong with the rest, in words; undefined = nothing. */
  fault: string | undefined
}

/**
 * Reads an address without the blanks, line ends and byte order mark that a file or a divided text leaves around it.
 * @throws InvalidParametersError
 */
export function listedAddress (item: string | Multiaddr): Multiaddr {
  return parseAddress(typeof item === 'string' ? item.trim() : item)
}

/**
 * Reads the addresses of a list. It may be endless, so it is read as far as the limit.
 *
 * @throws TypeError when it is no iterable, or a string; and whatever the list throws while it is read
 */
export function readList (list: unknown): FoundList {
  if (list === null || typeof list !== 'object' || !(Symbol.iterator in list)) {
    throw new TypeError(`expected an iterable of multiaddrs, got ${show(list)}`)
  }
  const addresses = new Map<string, Multiaddr>()
  const faults: string[] = []
  let read = 0
  for (const item of list as Iterable<unknown>) {
    if (++read > MAX_LISTED_ADDRESSES) {
      faults.push(`only the first ${MAX_LISTED_ADDRESSES} addresses are looked at`)
      break
    }
    try {
      const address = listedAddress(item as string)
      addresses.set(address.toString(), address)
    } catch (err) {
      // a single example is enough to find what is wrong
      if (faults.length === 0) faults.push(messageOf(err))
    }
  }
  return { addresses: [...addresses.values()], fault: faults.length === 0 ? undefined : faults.join('; ') }
}

/**
 * Full jitter over a doubling cap: members that lost the same peer do not come back in step.
 *
 * @param failures - attempts that have failed so far, from 1
 * @returns milliseconds: from half the cap to the cap, the cap being min(max, first × 2^(failures − 1))
 */
export function backoff (failures: number, random: () => number, { first = 250, max = 10_000 } = {}): number {
  const cap = Math.min(max, first * 2 ** Math.min(failures - 1, 30))
  return cap * (0.5 + 0.5 * random())
}

/**
 * Decides when the log tells of a failure that repeats: when it begins, when it becomes another failure, and when it is
 * over.
 */
export class Complaint {
  #last: string | undefined

  /** @returns whether the log is to tell of this failure */
  noteFailure (failure: unknown): boolean {
    const text = messageOf(failure)
    if (text === this.#last) return false
    this.#last = text
    return true
  }

  /** The work has succeeded. @returns whether it had failed before, so that the log is to tell that this is over */
  noteSuccess (): boolean {
    const was = this.#last !== undefined
    this.#last = undefined
    return was
  }
}
