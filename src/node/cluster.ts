// Connects the parts of a member that touch the network to its rules: connections and gossip drive the membership, the
// membership drives the ring, and the ring says which member a group asks.

import { PeerUnreachableError, show } from '../base/errors.js'
import { defined } from '../base/validation.js'
import { hostAndPort, memberAddresses, peerIdOf } from '../transport/addresses.js'
import { Dialler } from '../rpc/dialler.js'
import { TableExchange } from '../rpc/table-exchange.js'
import { NewsTopic, newsTopicOf } from '../rpc/news-topic.js'
import { PathProbe } from '../rpc/path-probe.js'
import { VERSIONS, requestProtocols } from '../rpc/wire/frames.js'
import { handOver, sayGoodbye } from './leave.js'
import { GossipLinks } from '../transport/gossip-links.js'
import { MAX_MEMBERS, PROTOCOL_VERSION } from '../util/constants.js'
import { putLast } from '../util/limits.js'
import { warnOnce, type Warn } from '../util/warnings.js'
import { Admission } from '../cluster/admission.js'
import { ConnectionGuard } from '../cluster/connection-guard.js'
import { encodeGroups } from '../cluster/group-terms.js'
import { LocalCaches } from '../cluster/local-caches.js'
import { thisMachine } from '../cluster/machine.js'
import { ManualMembership } from '../cluster/manual-membership.js'
import { TIMINGS } from '../membership/timings.js'
import { isPresent, type MemberRecord } from '../membership/member-record.js'
import { Membership } from '../membership/membership.js'
import { OwnAddresses } from '../cluster/own-addresses.js'
import { RingCore, type RingCoreInit } from './ring-core.js'
import { SharedAddresses } from '../cluster/shared-addresses.js'
import type { GroupcacheComponents, Timing } from '../base/types/groupcache.js'
import type { HandOverLimits } from '../transfer/hand-over.js'
import type { Whose } from '../discovery/address-list.js'
import type { View } from '../cluster/view.js'
import type { Logger, PeerId } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'

/**
 * The share of the probe timeout for a probe on behalf of another member. That member asks after 0.4 of its timeout,
 * and must hear in time that there was no answer.
 */
const PROBE_SHARE = 0.4

/** The libp2p node that the member runs in, and the member's settings. */
export interface ClusterInit extends Pick<
  RingCoreInit,
  'clock' | 'random' | 'groups' | 'observer' | 'mayJoin' | 'onMember' | 'onRing' | 'onGroups' | 'onHandOver' |
  'onNameChecked'
> {
  components: GroupcacheComponents
  /** The options of the node; see api/settings.ts. */
  settings: {
    cluster: string
    name: string | undefined
    weight: number
    zone: string | undefined
    store: boolean
    membership: 'manual' | Timing
    rpc: { timeout: number }
  }
  /** The application that this process runs; undefined if the user named the cluster. */
  application: string | undefined
  /** The `name` option, or else host and pid. */
  displayName: string
  log: Logger
  /** Writes a network problem to the operator's log, once for each subject. */
  warn: Warn
}

export class Cluster {
  readonly view: View
  readonly admission: Admission
  readonly core: RingCore
  readonly #init: ClusterInit
  readonly #dialler: Dialler
  readonly #exchange: TableExchange
  readonly #pathProbe: PathProbe
  readonly #membership: Membership | ManualMembership
  /** The same object as #membership, and its channels, unless the membership is manual. */
  readonly #gossip: Membership | undefined
  readonly #news: NewsTopic | undefined
  readonly #links: GossipLinks | undefined
  readonly #shared: SharedAddresses
  readonly #addresses: OwnAddresses
  readonly #guard: ConnectionGuard
  /** Peers of other applications, and of protocols before 1.3. At most MAX_MEMBERS. */
  readonly #refused = new Map<string, true>()
  /** Undefined if the user named the cluster, or its members. */
  readonly #localCaches: LocalCaches | undefined
  #topology: string | undefined
  #handingOver: Promise<void> | undefined
  #isStarted = false

  constructor (init: ClusterInit) {
    const { components, settings, displayName, clock, random, log, warn } = init
    const { cluster, name, weight, zone, store: isStore } = settings
    const self = components.peerId.toString()
    const isManual = settings.membership === 'manual'
    // a peer that the user names becomes a member, whatever it runs
    const app = isManual ? undefined : init.application
    const record: MemberRecord = {
      id: self,
      name: name ?? self,
      weight,
      state: 'alive',
      incarnation: 0,
      since: Date.now(),
      addresses: [],
      machine: thisMachine(),
      lease: 'held',
      protocol: VERSIONS[0],
      ...defined({
        groups: isManual || isStore ? undefined : '',
        app,
        zone,
        label: name === undefined ? displayName : undefined
      })
    }
    this.#init = init
    if (app !== undefined) this.#localCaches = new LocalCaches(self, () => { view.groupsChanged() })
    this.#addresses = new OwnAddresses(components, log)
    const prefix = `/groupcache/${encodeURIComponent(cluster)}`
    const dialler = this.#dialler = new Dialler({
      self,
      connectionManager: components.connectionManager,
      events: components.events,
      addressesOf: peer => {
        const id = peer.toString()
        return this.view.get(id)?.multiaddrs ?? memberAddresses(this.#gossip?.addressesOf(id) ?? [], id)
      },
      isMember: id => this.view.has(id),
      log
    })
    const timing = settings.membership === 'manual' ? TIMINGS.lan : settings.membership
    this.core = new RingCore({
      ...init,
      self: record,
      isStore,
      mayJoin: id => !this.#refused.has(id) && init.mayJoin?.(id) !== false,
      isOther: (id, group) => this.#localCaches?.isOther(id, group) === true,
      probeTimeout: timing.probeTimeout * PROBE_SHARE,
      takePosition:
        isManual || name !== undefined || weight === 0 || isStore
          ? undefined
          : position => this.#gossip?.take(position) ?? Promise.resolve(),
      membership: () => this.#membership,
      network: {
        protocols: requestProtocols(prefix),
        relayProtocol: `${prefix}/relay/1.2.0`,
        timeout: settings.rpc.timeout,
        nameOf: this.#nameOf,
        dialler,
        registrar: components.registrar,
        log,
        onSilent: peer => { void this.#pathProbe.check(peer) },
        onApart: (id, via) => { this.#warnOfApart(id, via) }
      }
    })
    const { view, network, roster } = this.core
    this.#guard = new ConnectionGuard(components, network)
    this.#pathProbe = new PathProbe({
      protocol: `${prefix}/passage/1.2.0`,
      dialler,
      registrar: components.registrar,
      network,
      onLargeLost: id => {
        warn(
          'GROUPCACHE_LARGE_PACKETS_LOST',
          `large packets between ${displayName} and ${this.#describe(id)} are lost, though small ones arrive: check ` +
            'the MTU of your overlay network or VPN. Until it is fixed, each loads the values of the other itself',
          this.#nameOf(id)
        )
      },
      clock,
      log
    })
    this.view = view
    const exchange = this.#exchange = new TableExchange({
      protocol: `${prefix}/members/${PROTOCOL_VERSION}`,
      dialler,
      registrar: components.registrar,
      records: () => this.#membership.records(),
      beforeSending: peer => this.core.succession.meet(peer.toString()),
      onRecords: (peer, records) => {
        if (this.#refusalOf(records[0] as MemberRecord) === undefined) this.#gossip?.learn(peer.toString(), records)
      },
      network,
      log
    })
    this.admission = new Admission({
      cluster,
      view,
      dialler,
      exchange,
      network,
      ownAddresses: () => components.addressManager.getAddresses(),
      refusal: record => this.#refusalOf(record),
      admit: (record, byUser) => { this.#admit(record, byUser) },
      expel: id => { this.#expel(id) },
      // with manual membership, a list of addresses says who the members are
      onForeignAddress: (address, id) => { if (!isManual) this.#shared.note(address, id) }
    })
    this.#shared = new SharedAddresses({
      dial: address => this.admission.redial(address),
      view,
      onShared: (address, members) => {
        warn(
          'GROUPCACHE_SHARED_ADDRESS',
          `${hostAndPort(address)} leads to several members, such as ${members.map(this.#nameOf).join(' and ')}, ` +
            'so they find each other only by chance: discover members by their own addresses, in Kubernetes with a ' +
            'headless service (`clusterIP: None`), in Docker Swarm with `tasks.NAME`',
          hostAndPort(address)
        )
      },
      clock,
      random
    })
    if (isManual) {
      this.#membership = new ManualMembership(record, {
        clock,
        ping: (id, timeout) => view.has(id) && network.ping(id, timeout),
        onChange: change => { roster.apply(change) }
      })
      return
    }
    const news = this.#news = new NewsTopic({
      pubsub: components.pubsub,
      topic: newsTopicOf(cluster),
      log,
      onNews: (author, record) => {
        const isRefused = record.id === author ? this.#refusalOf(record) !== undefined : this.#refused.has(author)
        if (!isRefused) this.#gossip?.hear(author, record)
      }
    })
    this.#membership = this.#gossip = new Membership({
      self: record,
      timing,
      clock,
      random,
      transport: {
        publish: record => { if (this.core.succession.mayBeAnnounced) news.publish(record) },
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
      },
      onDeclaredDead: () => { this.core.onDeclaredDead() },
      onChange: change => {
        roster.apply(change)
        // the connection is useless now, and would be mistaken for a live one if the member came back
        if (change.kind === 'fail') this.#disconnect(change.member.id, 'it no longer answers')
      }
    })
    this.#links = new GossipLinks(init)
  }

  async start (): Promise<void> {
    const { components } = this.#init
    this.#isStarted = true
    await Promise.all([this.core.network.start(), this.#exchange.start(), this.#pathProbe.start()])
    components.events.addEventListener('peer:disconnect', this.#onDisconnect)
    this.#guard.start()
    this.#topology = await components.registrar.register(this.#exchange.init.protocol, {
      // one side of a connection is enough to start the exchange
      onConnect: (peer, { direction }) => {
        this.core.network.peer(peer).connected()
        if (direction === 'outbound') this.#gossip?.exchange(peer.toString())
      }
    })
  }

  /** This node has created a group, which is among its `groups` already. */
  begin (group: string, load: ((...args: never[]) => unknown) | undefined): void {
    this.core.begin(group)
    this.announceGroups()
    this.#localCaches?.setLoader(group, load)
  }

  /** A group of this node has new settings. @param load - its first loader, if it had none until now */
  reconfigured (group: string, load?: (...args: never[]) => unknown): void {
    if (load !== undefined) this.#localCaches?.setLoader(group, load)
    this.view.groupsChanged()
    this.announceGroups()
  }

  /** Announces this node's groups and their current settings. */
  announceGroups (): void {
    const { groups, settings } = this.#init
    // a store announces no groups, so all members assume that it has every group
    if (!settings.store) this.#gossip?.setGroups(encodeGroups(groups))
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
    this.#localCaches?.start()
    this.#news?.start()
    this.#links?.start()
    this.#membership.start(this.#addresses.current())
    this.view.put(this.#membership.self)
    this.#addresses.watch(this.#init.clock, addresses => { this.#membership.readdress(addresses) })
    return true
  }

  /** See {@link handOver}. Runs at most once after each join. */
  async handOver (limits: HandOverLimits): Promise<void> {
    if (!this.view.isOpen || this.#gossip === undefined) return
    this.#handingOver ??= handOver({ membership: this.#gossip, core: this.core, clock: this.#init.clock }, limits)
    await this.#handingOver
  }

  /** Hands over what this node has, and notifies the others that it leaves. */
  async leave (limits: HandOverLimits): Promise<void> {
    if (!this.view.isOpen || this.#gossip === undefined) return
    await this.handOver(limits)
    await sayGoodbye({ membership: this.#gossip, core: this.core, clock: this.#init.clock })
    // gets are answered until stop(); only gossip about other members no longer matters
    this.#withdraw()
  }

  /** Leaves without notifying the other members. */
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
    this.#localCaches?.stop()
    this.#isStarted = false
    this.#addresses.stop()
    if (this.#gossip === undefined) this.#membership.stop()
    this.#shared.stop()
    components.events.removeEventListener('peer:disconnect', this.#onDisconnect)
    this.#guard.stop()
    if (this.#topology !== undefined) components.registrar.unregister(this.#topology)
    await Promise.all([this.core.network.stop(), this.#exchange.stop(), this.#pathProbe.stop()])
    // manual members stay: it was the user who named them
    if (this.#gossip !== undefined) this.view.clear()
  }

  /** How many other members this node is connected to. */
  get connections (): number {
    return this.view.members.filter(({ peerId }) => this.#dialler.isConnected(peerId)).length
  }

  /**
   * Whether discovery can ignore a peer: it is a member, or the user removed it. With gossip the membership connects to
   * members at its own pace; fifty nodes that each dialled all others at once would drown in handshakes.
   */
  isSettled (peer: PeerId): boolean {
    const id = peer.toString()
    return this.core.roster.isExcluded(id) ||
      (this.view.has(id) && (this.#gossip !== undefined || this.#dialler.isConnected(peer)))
  }

  /** Why discovery need not dial an address; undefined = it should. */
  whose (address: Multiaddr): Whose | undefined {
    const id = this.admission.idOf(address)
    if (id === this.view.self) return 'own'
    return id !== undefined && (this.view.has(id) || this.core.roster.isExcluded(id)) ? 'known' : undefined
  }

  /** Puts a peer that this node has reached on the ring. */
  #admit (record: MemberRecord, byUser: boolean): void {
    const { roster } = this.core
    if (byUser) roster.include(record.id)
    if (roster.isExcluded(record.id)) return
    if (this.#membership instanceof ManualMembership) this.#membership.add(record)
    const known = this.#gossip?.get(record.id)
    if (isPresent(known)) roster.apply({ kind: 'join', member: known })
  }

  #expel (id: string): void {
    const { network, roster } = this.core
    network.peer(id).endStreams(new PeerUnreachableError(id, 'it was removed'))
    roster.exclude(id)
    if (this.#membership instanceof ManualMembership) this.#membership.remove(id)
    else roster.drop(id, 'leave')
  }

  /**
   * Checks a peer's own record. A refused peer causes a warning, and is never a member here, even if another member
   * lists it.
   *
   * @returns why the peer is refused; undefined = it may be a member
   */
  #refusalOf ({ id, name, app, lease }: MemberRecord): string | undefined {
    const own = this.#membership.self.app
    // since protocol 1.3, every member announces whether it holds a lease
    const isOutdated = lease === undefined
    if (!isOutdated && (own === undefined || app === undefined || app === own)) {
      this.#refused.delete(id)
      return undefined
    }
    putLast(this.#refused, id, true, MAX_MEMBERS)
    if (isOutdated) {
      this.#init.warn(
        'GROUPCACHE_MEMBER_TOO_OLD',
        `${this.#init.displayName} refuses ${name}, whose release of groupcache is too old: ` +
          'upgrade all members one release at a time; this version works with 0.2.0 (commit 372fcf3b)'
      )
      // such a peer would take this node for a member as soon as it got a table or gossip from it
      this.#disconnect(id, 'its release is too old')
    } else {
      warnOnce(
        'GROUPCACHE_OTHER_APPLICATION',
        `this application, ${show(own)}, found a cache of another application, ${show(app)}, and does not join it: ` +
          'give each application its own `cluster` name, or both the same one if they should share their values'
      )
    }
    if (this.view.has(id)) {
      this.core.network.peer(id).endStreams(new PeerUnreachableError(id, 'it is refused'))
      this.core.roster.drop(id, 'leave')
    }
    return isOutdated
      ? 'it runs a release that is too old'
      : `it belongs to another application, ${show(app)}, and neither has a \`cluster\` name`
  }

  #disconnect (id: string, reason: string): void {
    this.#dialler.abort(peerIdOf(id), new PeerUnreachableError(id, reason))
  }

  /** This node cannot reach a member, though `via` can. */
  #warnOfApart (id: string, via: string): void {
    const { warn, displayName } = this.#init
    const relay = this.#nameOf(via)
    // this node is not meant to reach a peer that listens nowhere, or that is not a member here
    if ((this.view.get(id)?.multiaddrs.length ?? 0) === 0) return
    warn(
      'GROUPCACHE_MEMBERS_APART',
      `${displayName} cannot reach ${this.#describe(id)}, though ${relay} can: check the firewalls, proxies and ` +
        `routes between the two. Until then, ${relay} relays their requests`,
      this.#nameOf(id)
    )
  }

  readonly #nameOf = (id: string): string => this.view.get(id)?.displayName ?? id

  /** A member's name, and the address at which it was dialled. */
  #describe (id: string): string {
    const address = this.#dialler.triedAt(peerIdOf(id))
    return this.#nameOf(id) + (address === undefined ? '' : ` at ${address}`)
  }

  readonly #onDisconnect = (event: CustomEvent<PeerId>): void => {
    const id = event.detail.toString()
    this.core.network.peer(id).disconnected(new PeerUnreachableError(id, 'the connection was lost'))
    this.admission.disconnected(id)
    this.#gossip?.disconnected(id)
  }
}
