// Joins the parts that touch the network to the rules: connections and news drive the membership,
// the membership drives the ring, the ring says which member a group asks.

import { PROTOCOL_VERSION } from '../util/constants.js'
import { PeerUnreachableError } from '../api/errors.js'
import { defined } from '../api/validation.js'
import { GossipLinks } from '../transport/gossipsub.js'
import { isPresent } from './membership/member-record.js'
import { TIMINGS } from './membership/detector.js'
import { TableExchange, newsTopicOf, NewsTopic } from '../rpc/member-news.js'
import { hostAndPort, memberAddresses, peerIdOf } from '../rpc/addresses.js'
import { Dialler } from '../rpc/dialler.js'
import { Passage } from '../rpc/passage.js'
import { requestProtocols } from '../rpc/wire/frames.js'
import { Admission, KeptAlive, KnownPeers, ManualMembers } from './admission.js'
import { CachesHere, RefusedPeers, isOutdated } from './applications.js'
import { RingCore } from './ring-core.js'
import { handOver, sayGoodbye } from '../transfer/leave.js'
import { Doorkeeper } from './doorkeeper.js'
import { tellGroups } from './group-holders.js'
import { thisMachine } from './machine.js'
import { NetworkWarnings } from './network-warnings.js'
import { OwnAddresses } from './own-addresses.js'
import { SharedAddresses } from './shared-addresses.js'
import { Membership } from './membership/membership.js'
import type { GroupcacheComponents, Timing } from '../api/types/groupcache.js'
import type { MemberRecord } from './membership/member-record.js'
import type { MembershipParts } from './membership/membership.js'
import type { NewsTopicInit } from '../rpc/member-news.js'
import type { Party } from './network-warnings.js'
import type { HandOverLimits } from '../transfer/replicator.js'
import type { RingCoreInit } from './ring-core.js'
import type { RosterInit } from './roster.js'
import type { View } from './view.js'
import type { Network } from '../rpc/network.js'
import type { Emit } from '../api/errors.js'
import type { Logger, PeerId } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'

/**
 * The share of the probe timeout for a probe on behalf of another member. That member asks after 0.4 of its timeout,
 * and must hear in time that there was no answer.
 */
const PROBE_SHARE = 0.4

/** The libp2p node that the member runs in, and the member's settings. */
export interface ClusterInit
  extends
  Omit<RosterInit, 'self' | 'isOther'>,
  Pick<RingCoreInit, 'onHandOver' | 'onNameChecked' | 'observer' | 'figures' | 'onDay' | 'onDismiss'> {
  components: GroupcacheComponents
  cluster: string
  /** The application that this process runs; undefined where the user named the cluster. */
  application: string | undefined
  /** This node has met a process of another application, and neither has a cluster name. */
  onOtherApplication: (application: string) => void
  /** Two caches of this process load a group in different ways. */
  onOtherLoader: (group: string) => void
  name: string
  /** Host and pid, if the user gave no `name`. */
  label: string | undefined
  weight: number
  /** The `zone` option. */
  zone: string | undefined
  /** When this process took its name; see {@link MemberRecord}. */
  since: number
  membership: 'manual' | Timing
  rpcTimeout: number
  random: () => number
  log: Logger
  /** @default warnings of Node */
  emitWarning?: Emit
}

export class Cluster {
  readonly view: View
  readonly admission: Admission
  readonly core: RingCore
  /** Tells discovery which peers it need not dial. */
  readonly known: KnownPeers
  readonly #init: ClusterInit
  readonly #dialler: Dialler
  readonly #exchange: TableExchange
  readonly #passage: Passage
  readonly #news: NewsTopic | undefined
  readonly #links: GossipLinks | undefined
  readonly #gossip: Membership | undefined
  readonly #manual: ManualMembers | undefined
  readonly #keptAlive: KeptAlive | undefined
  readonly #shared: SharedAddresses
  readonly #addresses: OwnAddresses
  readonly #doorkeeper: Doorkeeper
  readonly #warnings: NetworkWarnings
  readonly #refused: RefusedPeers
  /** Undefined where the user named the cluster, or its members. */
  readonly #cachesHere: CachesHere | undefined
  #topology: string | undefined
  #handingOver: Promise<void> | undefined
  #isStarted = false

  constructor (init: ClusterInit) {
    const { components, clock, log } = init
    this.#init = init
    this.#warnings = new NetworkWarnings(init.label ?? init.name, init.emitWarning)
    const self = components.peerId.toString()
    const isManual = init.membership === 'manual'
    // a peer that the user names becomes a member, whatever it runs
    const application = isManual ? undefined : init.application
    const record: MemberRecord = {
      id: self,
      name: init.name,
      weight: init.weight,
      state: 'alive',
      incarnation: 0,
      since: init.since,
      addresses: [],
      machine: thisMachine(),
      lease: 'held',
      ...defined({
        groups: isManual || init.isStore === true ? undefined : '',
        app: application,
        zone: init.zone,
        label: init.label
      })
    }
    this.#refused = new RefusedPeers(application, other => {
      this.#refuse(other)
    })
    this.#cachesHere =
      application === undefined
        ? undefined
        : new CachesHere(self, group => {
          init.onOtherLoader(group)
          this.core.roster.groupsDiffer()
        })
    this.#addresses = new OwnAddresses(init, addresses => {
      this.#members.readdress(addresses)
    })
    const prefix = `/groupcache/${encodeURIComponent(init.cluster)}`
    this.#dialler = new Dialler({
      self,
      connectionManager: components.connectionManager,
      events: components.events,
      addressesOf: peer => this.#addressesOf(peer.toString()),
      isMember: id => this.view.has(id),
      log
    })
    const timing = init.membership === 'manual' ? TIMINGS.lan : init.membership
    this.core = new RingCore({
      ...init,
      self: record,
      mayJoin: id => !this.#refused.has(id) && init.mayJoin?.(id) !== false,
      isOther: (id, group) => this.#cachesHere?.isOther(id, group) === true,
      probeTimeout: timing.probeTimeout * PROBE_SHARE,
      takePlace:
        isManual || init.label === undefined || init.weight === 0 || init.isStore === true
          ? undefined
          : place => this.#gossip?.take(place) ?? Promise.resolve(),
      membership: () => this.#members,
      network: {
        protocols: requestProtocols(prefix),
        relayProtocol: `${prefix}/relay/1.2.0`,
        timeout: init.rpcTimeout,
        dialler: this.#dialler,
        registrar: components.registrar,
        log,
        onSilent: peer => { void this.#passage.look(peer) },
        onApart: (id, via) => { this.#warnOfApart(id, via) }
      }
    })
    const { view, network, roster } = this.core
    this.#doorkeeper = new Doorkeeper({
      connectionManager: components.connectionManager,
      events: components.events,
      registrar: components.registrar,
      upgrader: components.upgrader,
      network
    })
    this.#passage = new Passage({
      protocol: `${prefix}/passage/1.2.0`,
      dialler: this.#dialler,
      registrar: components.registrar,
      network,
      onLargeLost: id => { this.#warnings.largeLost(this.#party(id)) },
      clock,
      log
    })
    this.view = view
    this.#exchange = new TableExchange({
      protocol: `${prefix}/members/${PROTOCOL_VERSION}`,
      dialler: this.#dialler,
      registrar: components.registrar,
      records: () => this.#members.records(),
      beforeTelling: peer => this.core.succession.meet(peer.toString()),
      onRecords: (peer, records) => {
        if (this.#refused.check(records[0] as MemberRecord) === undefined) {
          this.#gossip?.learn(peer.toString(), records)
        }
      },
      network,
      log
    })
    this.admission = new Admission({
      cluster: init.cluster,
      self: components.peerId,
      view,
      dialler: this.#dialler,
      exchange: this.#exchange,
      network,
      ownAddresses: () => components.addressManager.getAddresses(),
      isOpen: () => this.view.isOpen,
      refusal: record => this.#refused.check(record),
      admit: (record, byUser) => { this.#admit(record, byUser) },
      expel: id => { this.#expel(id) },
      // with manual membership, a list of addresses says who the members are
      onElsewhere: isManual ? undefined : (address, id) => { this.#shared.note(address, id) }
    })
    this.#shared = new SharedAddresses({
      dial: address => this.admission.lookAgain(address),
      isOpen: () => this.view.isOpen,
      isMember: id => view.has(id),
      onShared: (address, members) => {
        this.#warnings.shared(
          hostAndPort(address),
          members.map(id => this.#party(id))
        )
      },
      clock,
      random: init.random
    })
    this.known = new KnownPeers({
      view,
      roster,
      admission: this.admission,
      isManual: init.membership === 'manual',
      isConnected: peer => this.isConnected(peer)
    })
    if (init.membership === 'manual') {
      this.#manual = new ManualMembers(record, change => {
        roster.apply(change)
      })
      this.#keptAlive = new KeptAlive({
        members: () => view.others(),
        ping: (id, timeout) => network.ping(id, timeout),
        clock
      })
      return
    }
    const gossip = createGossip({
      pubsub: components.pubsub,
      topic: newsTopicOf(init.cluster),
      self: record,
      timing,
      clock,
      random: init.random,
      log,
      dialler: this.#dialler,
      network,
      view,
      exchange: this.#exchange,
      mayPublish: () => this.core.succession.mayBeAnnounced,
      isHeard: (author, news) =>
        !(news.id === author ? this.#refused.check(news) !== undefined : this.#refused.has(author)),
      onGivenUp: () => {
        this.core.givenUp()
      },
      onChange: change => {
        roster.apply(change)
        // the connection is useless now, and would be mistaken for a live one if the member came back
        if (change.kind === 'fail') this.#hangUp(change.member.id, 'it does not answer any more')
      }
    })
    this.#gossip = gossip.membership
    this.#news = gossip.news
    this.#links = new GossipLinks(init)
  }

  async start (): Promise<void> {
    const { components } = this.#init
    this.#isStarted = true
    await Promise.all([this.core.network.start(), this.#exchange.start(), this.#passage.start()])
    components.events.addEventListener('peer:disconnect', this.#onDisconnect)
    this.#doorkeeper.start()
    this.#topology = await components.registrar.register(this.#exchange.protocol, {
      // one side of a connection is enough to start the exchange
      onConnect: (peer, { direction }) => {
        this.core.network.peer(peer).connected()
        if (direction === 'outbound') this.#gossip?.connected(peer.toString())
      }
    })
  }

  /** This node begins a group, which is among its `groups` already. */
  begin (group: string, load: ((...args: never[]) => unknown) | undefined): void {
    this.core.begin(group)
    this.announceGroups()
    this.#cachesHere?.begin(group, load)
  }

  /** A group of this node has other settings now. @param load - its first loader, if it had none until now */
  reconfigured (group: string, load?: (...args: never[]) => unknown): void {
    if (load !== undefined) this.#cachesHere?.begin(group, load)
    this.core.roster.groupsDiffer()
    this.announceGroups()
  }

  /** Announces this node's groups and their terms, as they are now. */
  announceGroups (): void {
    const { groups, isStore } = this.#init
    // a store announces no groups, so all members take it to have every group
    if (isStore !== true) this.#gossip?.setGroups(tellGroups(groups.keys(), name => groups.get(name)?.terms))
    void this.core.updateLease()
  }

  /**
   * Joins the cluster once this node knows where it listens.
   * @returns whether it takes part now; false = it was stopped meanwhile
   */
  async join (): Promise<boolean> {
    await this.#addresses.known()
    if (!this.#isStarted) return false
    this.#handingOver = undefined
    this.core.open()
    this.#cachesHere?.start()
    this.#news?.start()
    this.#links?.start()
    this.#members.start(this.#addresses.current())
    this.view.put(this.#members.self)
    this.#addresses.start()
    this.#keptAlive?.start()
    return true
  }

  /** See {@link handOver}. Runs at most once after each join. */
  async handOver (limits: HandOverLimits): Promise<void> {
    if (!this.view.isOpen || this.#gossip === undefined) return
    this.#handingOver ??= handOver({ membership: this.#gossip, core: this.core, clock: this.#init.clock }, limits)
    await this.#handingOver
  }

  /** Hands over what this node has, and tells the others that it goes. */
  async leave (limits: HandOverLimits): Promise<void> {
    if (!this.view.isOpen || this.#gossip === undefined) return
    await this.handOver(limits)
    await sayGoodbye({ membership: this.#gossip, core: this.core, clock: this.#init.clock })
    // gets are answered until stop(); only news of other members no longer matters
    this.#withdraw()
  }

  /** Leaves without telling the other members. */
  abandon (): void {
    this.core.close()
    this.#withdraw()
  }

  #withdraw (): void {
    this.#shared.stop()
    this.#gossip?.stop()
    this.#news?.stop()
    this.#links?.stop()
  }

  async stop (): Promise<void> {
    const { components } = this.#init
    this.core.close()
    this.#cachesHere?.stop()
    this.#isStarted = false
    this.#addresses.stop()
    this.#keptAlive?.stop()
    this.#shared.stop()
    components.events.removeEventListener('peer:disconnect', this.#onDisconnect)
    this.#doorkeeper.stop()
    if (this.#topology !== undefined) components.registrar.unregister(this.#topology)
    await Promise.all([this.core.network.stop(), this.#exchange.stop(), this.#passage.stop()])
    // manual members stay: it was the user who named them
    if (this.#gossip !== undefined) this.view.clear()
  }

  isConnected (peer: PeerId): boolean {
    return this.view.get(peer.toString()) !== undefined && this.#dialler.isConnected(peer)
  }

  /** Whether a member may run version 0.1. */
  isOld (id: string): boolean {
    return this.#members.all().some(record => record.id === id && record.lease === undefined)
  }

  get #members (): Membership | ManualMembers {
    return (this.#gossip ?? this.#manual) as Membership | ManualMembers
  }

  /** Puts a peer that this node has reached on the ring. */
  #admit (record: MemberRecord, byUser: boolean): void {
    if (byUser) this.core.roster.include(record.id)
    if (this.core.roster.isExcluded(record.id)) return
    this.#manual?.add(record)
    const known = this.#gossip?.get(record.id)
    if (known !== undefined && isPresent(known)) this.core.roster.apply({ kind: 'join', member: known })
  }

  #expel (id: string): void {
    this.core.network.peer(id).endStreams(new PeerUnreachableError(id, 'it was removed'))
    this.core.roster.exclude(id)
    if (this.#gossip !== undefined) this.core.roster.drop(id, 'leave')
    this.#manual?.remove(id)
  }

  /** Warns of a refused peer, and drops it if this node has heard of it from a member that accepts it. */
  #refuse (record: MemberRecord): void {
    const { id, name, app = '' } = record
    if (isOutdated(record)) {
      this.#warnings.outdated(name)
      // such a peer would take this node for a member as soon as it got a table or news from it
      this.#hangUp(id, 'its release is too old')
    } else this.#init.onOtherApplication(app)
    if (this.view.get(id) === undefined) return
    this.core.network.peer(id).endStreams(new PeerUnreachableError(id, 'it is refused'))
    this.core.roster.drop(id, 'leave')
  }

  #hangUp (id: string, reason: string): void {
    this.#dialler.abort(peerIdOf(id), new PeerUnreachableError(id, reason))
  }

  #warnOfApart (id: string, via: string): void {
    // this node is not meant to reach a peer that listens nowhere, or that is no member here
    if ((this.view.get(id)?.multiaddrs.length ?? 0) === 0) return
    this.#warnings.apart(this.#party(id), this.#party(via))
  }

  /** A member as warnings name it. */
  #party (id: string): Party {
    return { name: this.view.get(id)?.displayName ?? id, address: this.#dialler.triedAt(peerIdOf(id)) }
  }

  #addressesOf (id: string): readonly Multiaddr[] {
    return this.view.get(id)?.multiaddrs ?? memberAddresses(this.#gossip?.addressesOf(id) ?? [], id)
  }

  readonly #onDisconnect = (event: CustomEvent<PeerId>): void => {
    const id = event.detail.toString()
    this.core.network.peer(id).disconnected(new PeerUnreachableError(id, 'the connection was lost'))
    this.admission.disconnected(id)
    this.#gossip?.disconnected(id)
  }
}

// Gives the membership rules their network: gossipsub for news, streams for tables, connections for evidence.

export interface GossipInit
  extends Omit<MembershipParts, 'transport'>, Pick<NewsTopicInit, 'pubsub' | 'topic' | 'log'> {
  dialler: Dialler
  network: Network
  view: View
  exchange: TableExchange
  /** Whether this node may publish news yet. */
  mayPublish: () => boolean
  /** Whether this node accepts a piece of news from its author. */
  isHeard: (author: string, news: MemberRecord) => boolean
}

function createGossip ({
  dialler,
  network,
  view,
  exchange,
  pubsub,
  topic,
  mayPublish,
  isHeard,
  log,
  ...init
}: GossipInit): { membership: Membership; news: NewsTopic } {
  const news: NewsTopic = new NewsTopic({
    pubsub,
    topic,
    log,
    onNews: (author, record) => { if (isHeard(author, record)) membership.hear(author, record) }
  })
  const membership: Membership = new Membership({
    ...init,
    transport: {
      publish: record => { if (mayPublish()) news.publish(record) },
      exchange: async id => {
        try {
          await exchange.swap(view.peerId(id))
        } catch (err) {
          log('table exchange with %s failed - %e', id, err)
          throw err
        }
      },
      connect: id => dialler.tryConnect(view.peerId(id)),
      isConnected: id => dialler.isConnected(view.peerId(id)),
      isCrowded: () => dialler.isCrowded,
      unreached: id => network.reach.unreached(id),
      ping: (id, timeout) => network.ping(id, timeout),
      pingBy: (via, id, timeout) => network.pingBy(via, id, timeout)
    }
  })
  return { membership, news }
}
