// Discovery from a list of addresses, for clouds and for tests.

import { lookup } from 'node:dns/promises'
import { systemClock } from '../../util/clock.js'
import { Concurrency } from '../../util/limits.js'
import { MAX_LISTED_ADDRESSES, MAX_LIST_DIALS } from '../../util/constants.js'
import { optionsObject, refuse } from '../../api/validation.js'
import { AddressList, isOwn } from './address-list.js'
import { listedAddress } from './pull.js'
import type { Clock } from '../../util/clock.js'
import type { Discovery, DiscoveryContext, DiscoverySource } from '../../api/types/groupcache.js'
import type { PeerId } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'

export interface BootstrapInit {
  /** For tests. @default the process's own */
  clock?: Clock | undefined
  /** For tests: numbers from 0 to 1. @default Math.random */
  random?: (() => number) | undefined
  /** For tests: all addresses of a name. @default the system's */
  lookup?:
    | ((
      hostname: string,
      options: { all: true; family: 0 | 4 | 6 }
    ) => Promise<Array<{ address: string; family: number }>>)
    | undefined
}

/**
 * The name at the beginning of a multiaddr. An address with a peer id is not looked up, because it leads to that peer
 * alone.
 */
const NAME = /^\/(dns[46]?)\/([^/]+)(?!.*\/p2p\/)/
const FAMILIES: Record<string, 4 | 6> = { dns4: 4, dns6: 6 }
/** Milliseconds. A seed that is away is redialled for ever; a connected seed is checked at the interval `every`. */
const PATIENCE = { first: 250, max: 10_000, every: 1_000 }
/** Milliseconds after which the other addresses of a name are tried, too. */
const LATE = 1_000

/**
 * Dials each address, and keeps it connected for ever: a seed that is away is redialled with jittered
 * backoff of up to 10 s. Addresses need no peer id: `cache-0.internal:4001` is enough.
 * This node's own address among them does nothing. A name may resolve to several members, this node
 * among them, and the system always returns the same one first, so all of them are dialled. Only the first 1,000
 * addresses count.
 *
 * libp2p's own bootstrap module dials once and drops addresses without a peer id, hence this one.
 *
 * @throws InvalidParametersError when an address is neither `host:port` nor a multiaddr, or an option is wrong
 */
export function bootstrap (addresses: ReadonlyArray<string | Multiaddr>, init: BootstrapInit = {}): Discovery {
  if (!Array.isArray(addresses)) refuse('bootstrap', 'an array of multiaddrs or of host:port', addresses)
  const known = optionsObject<BootstrapInit>('bootstrap options', init, ['clock', 'random', 'lookup'])
  // an address that is listed twice is dialled once
  const seeds = [
    ...new Map(
      Array.from(addresses as ReadonlyArray<string | Multiaddr>, listedAddress).map(seed => [seed.toString(), seed])
    ).values()
  ]
  return context =>
    new Bootstrap(context, seeds.slice(0, MAX_LISTED_ADDRESSES), seeds.length > MAX_LISTED_ADDRESSES, known)
}

class Bootstrap implements DiscoverySource {
  readonly #context: DiscoveryContext
  readonly #seeds: readonly Multiaddr[]
  readonly #isCut: boolean
  readonly #clock: Clock
  readonly #random: () => number
  readonly #lookup: NonNullable<BootstrapInit['lookup']>
  /** By seed with a name: the peer that answered at each of the name's addresses. */
  readonly #behind = new Map<Multiaddr, ReadonlyMap<string, PeerId>>()
  readonly #waits = new Set<() => void>()
  /** Limits concurrent dials to the addresses that names resolve to. */
  readonly #dials = new Concurrency(MAX_LIST_DIALS)
  #list: AddressList | undefined

  constructor (
    context: DiscoveryContext,
    seeds: readonly Multiaddr[],
    isCut: boolean,
    { clock = systemClock, random = Math.random, lookup: find = lookup }: BootstrapInit
  ) {
    this.#context = context
    this.#seeds = seeds
    this.#isCut = isCut
    this.#clock = clock
    this.#random = random
    this.#lookup = find
  }

  start (): void {
    const { log } = this.#context
    if (this.#isCut) log.error('only the first %d seeds are dialled', this.#seeds.length)
    if (this.#seeds.length === 0) log('the list of seeds is empty: nobody is looked for')
    this.#list = new AddressList({
      connect: (seed, { signal }) => this.#reach(seed, signal),
      isSettled: peer => this.#context.connected(peer),
      whose: () => undefined,
      dials: new Concurrency(MAX_LIST_DIALS),
      patience: PATIENCE,
      clock: this.#clock,
      random: this.#random,
      log
    })
    this.#list.set(this.#seeds)
  }

  stop (): void {
    this.#list?.stop()
    for (const finish of this.#waits) finish()
  }

  /**
   * Connects to the peer at an address. All addresses of a name are tried: the first may be silent, or of another
   * cluster.
   * @returns a peer that answered
   */
  async #reach (seed: Multiaddr, signal: AbortSignal): Promise<PeerId> {
    const reached = this.#context.connect(seed, { signal })
    if (!NAME.test(seed.toString())) return reached
    await this.#answeredOrLate(reached)
    await this.#findOthers(seed, signal)
    try {
      return await reached
    } catch (err) {
      const other = [...this.#behind.get(seed)?.values() ?? []].find(peer => this.#context.connected(peer))
      if (other === undefined) throw err
      return other
    }
  }

  /** Resolves when a dial has ended, or takes so long that the other addresses are to be tried as well. */
  #answeredOrLate (dial: Promise<unknown>): Promise<void> {
    return new Promise(resolve => {
      const finish = (): void => {
        this.#clock.clearTimeout(timer)
        this.#waits.delete(finish)
        resolve()
      }
      const timer = this.#clock.setTimeout(finish, LATE)
      this.#waits.add(finish)
      dial.then(finish, finish)
    })
  }

  /**
   * Connects to all addresses of a name. 1. A name leads to all members of a service; 2. each member that dials the
   * name reaches a single one of them, perhaps itself.
   */
  async #findOthers (seed: Multiaddr, signal: AbortSignal): Promise<void> {
    const [, family, hostname = ''] = NAME.exec(seed.toString()) ?? []
    if (family === undefined) return
    const before = this.#behind.get(seed)
    const now = new Map<string, PeerId>()
    this.#behind.set(seed, now)
    try {
      const found = await this.#lookup(hostname, { all: true, family: FAMILIES[family] ?? 0 })
      if (found.length > 1) {
        await Promise.all(
          found.map(({ address, family }) =>
            this.#connectOnce(seed.toString().replace(NAME, `/ip${family}/${address}`), before, now, signal)
          )
        )
      }
    } catch (err) {
      if (!signal.aborted) this.#context.log('the other addresses of %a are not known - %e', seed, err)
    }
  }

  async #connectOnce (
    address: string,
    before: ReadonlyMap<string, PeerId> | undefined,
    now: Map<string, PeerId>,
    signal: AbortSignal
  ): Promise<void> {
    try {
      const known = before?.get(address)
      now.set(
        address,
        known !== undefined && this.#context.connected(known)
          ? known
          : await this.#dials.run(() => this.#context.connect(address, { signal }))
      )
    } catch (err) {
      // a member that starts later finds this node by the same name
      if (!signal.aborted && !isOwn(err)) this.#context.log('nobody at %s yet - %e', address, err)
    }
  }
}
