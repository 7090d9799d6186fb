// Runs the discovery sources of a node, and isolates their failures: whatever one source does, the node starts and
// stops, the other sources go on, and the known peers stay. This file also dials the addresses that a source lists.

import { Concurrency, dropOldest } from '../../util/limits.js'
import { MAX_LIST_DIALS, MAX_MEMBERS, SOURCE_TIMEOUT } from '../../util/constants.js'
import { show, warningOf } from '../../api/errors.js'
import { AddressList } from './address-list.js'
import { Complaint, readList } from './pull.js'
import { within } from '../../util/clock.js'
import type { Whose } from './address-list.js'
import type { Clock, Timer } from '../../util/clock.js'
import type { Discovery, DiscoveryContext, DiscoverySource } from '../../api/types/groupcache.js'
import type { SignalOptions } from '../../api/types/group.js'
import type { AbortOptions, PeerId } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'

/** What the sources need of the cluster. */
interface Finds {
  /**
   * Whether the members are what the sources list: manual membership. Otherwise lists only say where members may be
   * found.
   */
  readonly isManual: boolean
  connect: (peer: string | Multiaddr, options?: AbortOptions) => Promise<PeerId>
  isSettled: (peer: PeerId) => boolean
  whose: (address: Multiaddr) => Whose | undefined
  /**
   * Makes `peers` the peers, and leaves those whose ids are in `keep`.
   * @throws AggregateError of those that could not be added
   */
  replace: (peers: readonly Multiaddr[], keep: ReadonlySet<string>) => Promise<void>
}

export interface SourcesInit {
  discovery: readonly Discovery[]
  context: Omit<DiscoveryContext, 'connect' | 'connected' | 'replace'>
  finds: Finds
  clock: Clock
  random: () => number
}

/** What one source has found; it outlives a restart of the node, as manual members do. */
interface Findings {
  /** The source's last list, in manual mode. */
  list: readonly Multiaddr[]
  /** Ids of the peers that the source connected to, in manual mode. At most MAX_MEMBERS. */
  readonly peers: Set<string>
  readonly badList: Complaint
}

/** An address that does not answer is tried again when its source lists it again, and then less and less often. */
const PATIENCE = { first: 1_000, max: 60_000 }

/** Milliseconds in which a member that can reach a listed address has connected to it. */
const ALONE_AFTER = 5_000

interface Running {
  readonly source: DiscoverySource
  readonly what: string
}

export class Sources {
  readonly #init: SourcesInit
  readonly #found: readonly Findings[]
  readonly #dials = new Concurrency(MAX_LIST_DIALS)
  readonly #unreached = new Complaint()
  #running: Running[] = []
  #lists: AddressList[] = []
  /** The replacement of manual peers that is under way, and whether a list has changed since it began. */
  #replacing: Promise<void> | undefined
  #isNews = false
  #versionCheck: Timer | undefined

  constructor (init: SourcesInit) {
    this.#init = init
    this.#found = init.discovery.map(() => ({ list: [], peers: new Set(), badList: new Complaint() }))
  }

  /** Resolves when all have started, failed, or taken too long. */
  async start (): Promise<void> {
    const { discovery, context: { log } } = this.#init
    if (discovery.length === 0) log('there is no discovery source: nobody is looked for')
    await Promise.all(discovery.map(async (make, i) => {
      const what = `discovery source ${i + 1} of ${discovery.length}`
      try {
        const source = make(this.#contextOf(this.#found[i] as Findings)) as unknown
        if (!isSource(source)) throw new TypeError(`expected an object with start() and stop(), got ${show(source)}`)
        this.#running.push({ source, what })
        await this.#inTime(`${what} takes long to start; the node goes on`, async () => { await source.start() })
      } catch (err) {
        log.error(`${what} could not be started, the node goes on without it - %e`, err)
      }
    }))
  }

  /** Resolves when all have stopped, failed to, or taken too long. Those that could not be started are stopped, too. */
  async stop (): Promise<void> {
    const { log } = this.#init.context
    this.#init.clock.clearTimeout(this.#versionCheck)
    const running = this.#running.splice(0)
    for (const list of this.#lists.splice(0)) list.stop()
    await Promise.all(running.map(async ({ source, what }) => {
      try {
        await this.#inTime(`${what} takes long to stop; the node goes on`, async () => { await source.stop() })
      } catch (err) {
        log.error(`${what} could not be stopped - %e`, err)
      }
    }))
  }

  #contextOf (found: Findings): DiscoveryContext {
    const { context, finds, clock, random } = this.#init
    const list = new AddressList({ ...finds, dials: this.#dials, patience: PATIENCE, clock, random, log: context.log })
    this.#lists.push(list)
    return {
      ...context,
      connected: peer => finds.isSettled(peer),
      connect: (peer, options) => {
        const connecting = this.#connect(found, peer, options)
        // a source that ignores this promise must not end the process with an unhandled rejection
        connecting.catch(() => {})
        return connecting
      },
      replace: async peers => {
        const addresses = this.#read(found, peers)
        if (addresses === undefined) return
        this.#checkIpVersion(addresses)
        if (!finds.isManual) list.set(addresses)
        else {
          found.list = addresses
          await this.#replace()
        }
      }
    }
  }

  async #connect (found: Findings, peer: string | Multiaddr, { signal }: SignalOptions = {}): Promise<PeerId> {
    const { connect, isManual } = this.#init.finds
    const peerId = await connect(peer, signal === undefined ? {} : { signal })
    if (isManual) {
      found.peers.add(peerId.toString())
      dropOldest(found.peers, MAX_MEMBERS)
    }
    return peerId
  }

  /**
   * Warns once if this member stays alone while the listed addresses are all of an IP version that it does not listen
   * on.
   */
  #checkIpVersion (listed: readonly Multiaddr[]): void {
    const { clock, context } = this.#init
    const versions = [ipVersionOf(listed), ipVersionOf(context.addresses())]
    if (this.#versionCheck !== undefined || !versions.includes('4') || !versions.includes('6')) return
    this.#versionCheck = clock.setTimeout(() => {
      if (context.components.connectionManager.getConnections().length > 0) return
      const [theirs, own] = versions
      const message = `discovery lists only IPv${theirs} addresses, such as ${String(listed[0])}, but this member ` +
        `listens only on IPv${own} and has found no other: set \`listen\` to /ip${theirs}/${theirs === '6' ? '::' : '0.0.0.0'}/tcp/PORT`
      process.emitWarning(message, warningOf('GROUPCACHE_IP_VERSION'))
    }, ALONE_AFTER)
  }

  /** @returns undefined for a list without any address */
  #read (found: Findings, peers: unknown): readonly Multiaddr[] | undefined {
    const { log } = this.#init.context
    const { addresses, fault } = readList(peers)
    const complaint = fault ?? (addresses.length === 0 ? 'it is empty' : undefined)
    if (complaint === undefined) found.badList.noteSuccess()
    else if (found.badList.noteFailure(complaint)) {
      log.error('a list of addresses is not as it should be, what is known stays: %s', complaint)
    }
    if (addresses.length === 0) return undefined
    // the part that cannot be read may have named any of the peers known so far
    return fault === undefined ? addresses : readList([...addresses, ...found.list]).addresses
  }

  /**
   * Replacements run one after the other, the last one with all lists as they are by then: two at a time would undo
   * each other.
   */
  async #replace (): Promise<void> {
    this.#isNews = true
    this.#replacing ??= this.#replaceWhileNews().finally(() => { this.#replacing = undefined })
    await this.#replacing
  }

  async #replaceWhileNews (): Promise<void> {
    const { finds, context: { log } } = this.#init
    while (this.#isNews) {
      this.#isNews = false
      // a list does not remove the peers that another source has connected to
      const keep = new Set(this.#found.flatMap(({ peers }) => [...peers]))
      try {
        await finds.replace(this.#found.flatMap(({ list }) => list), keep)
        if (this.#unreached.noteSuccess()) log('all listed peers are reached')
      } catch (err) {
        if (this.#running.length > 0 && this.#unreached.noteFailure(err)) {
          log.error('not all listed peers are reached, they are tried again - %e', err)
        }
      }
    }
  }

  async #inTime (complaint: string, work: () => Promise<void>): Promise<void> {
    const { clock, context: { log } } = this.#init
    await within(clock, SOURCE_TIMEOUT, work(), () => { log.error(complaint) })
  }
}

/** Returns '4' or '6' if there are addresses, and all of them are of that IP version. */
function ipVersionOf (addresses: readonly Multiaddr[]): string | undefined {
  return ['4', '6'].find(
    version => addresses.length > 0 && addresses.every(each => String(each).startsWith(`/ip${version}`))
  )
}

function isSource (value: unknown): value is DiscoverySource {
  if (value === null || typeof value !== 'object') return false
  return 'start' in value && typeof value.start === 'function' && 'stop' in value && typeof value.stop === 'function'
}
