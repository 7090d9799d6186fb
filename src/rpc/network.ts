// The other processes that this node deals with: one Peer object each, kept for as long as anything known about it
// matters.

import { AbortError } from '@libp2p/interface'
import { BRIEF_FALLBACK, FEW_TAGS, LEASE, MAX_MEMBERS, MAX_PEER_STREAMS } from '../util/constants.js'
import { ConnectionLostError, PeerUnreachableError, ProtocolViolationError } from '../api/errors.js'
import { peerIdOf } from './addresses.js'
import { Rooms } from './wire/rooms.js'
import { FairTurns } from './fair-turns.js'
import { Lane } from './lane.js'
import { within } from '../util/clock.js'
import { Cancellation } from '../util/abort-signal.js'
import { sendShortly } from '../transport/short-cut.js'
import { saveWindowUpdates } from '../transport/yamux.js'
import { PING, PROBE } from './messages/cluster.js'
import { RemoteFailure } from './wire/remote-failure.js'
import { Link } from './link.js'
import { Relay } from './relay.js'
import { LargePacketsLostError } from './port.js'
import { Ways } from './ways.js'
import { Reach } from '../cluster/membership/reach.js'
import { ValueRequest } from './requester.js'
import { Responder } from './responder.js'
import type { LinkSettings } from './link.js'
import type { Dialler } from './dialler.js'
import type { ReachInit } from '../cluster/membership/reach.js'
import type { Lanes } from './lane.js'
import type { Others, CallOptions, FetchOptions, Other, Receiver } from './port.js'
import type { Lease } from '../store/lease.js'
import type { Ask, Value } from './wire/ask.js'
import type { Message } from './messages/message.js'
import type { Probed } from './messages/cluster.js'
import type { Answerers } from './responder.js'
import type { Requester, OrFailure } from './requester.js'
import type { PeerId, StreamHandler, Stream } from '@libp2p/interface'
import type { Registrar } from '@libp2p/interface-internal'

export interface NetworkInit
  extends
  Omit<LinkSettings, 'rooms' | 'isStarted' | 'ways'>,
  Pick<PeerSettings, 'answers' | 'onPeer' | 'dialler' | 'onSilent'>,
  Pick<ReachInit, 'others' | 'random' | 'onApart'> {
  /**
   * Protocol names, the newest first. They contain cluster and version, so a peer with others is refused by name. See
   * rpc/wire/frames.ts.
   */
  protocols: string[]
  /** The protocol by which members relay streams for each other. @default no relaying */
  relayProtocol?: string | undefined
  /** Whether this node talks to a peer that comes through another member. */
  isWelcome: (id: string) => boolean
  registrar: Pick<Registrar, 'handle' | 'unhandle'>
}

/** A peer needs one stream to us; a few more are taken while an old one is being closed. */
const STREAM_LIMITS = { maxInboundStreams: 8, maxOutboundStreams: 8 }
/** Below this number of peers, none is forgotten. */
const FEW = 64

export class Network implements Others {
  readonly #turns = new FairTurns()
  readonly reach: Reach
  readonly #relay: Relay | undefined
  readonly #init: NetworkInit
  readonly #peers = new Map<string, Peer>()
  /** Peers that have a stream to or from this node, or a lease that it granted. Some may have neither any more. */
  readonly #inTouch = new Set<Peer>()
  readonly #settings: PeerSettings
  /** The number of peers at which #forget runs next. */
  #limit = FEW
  #isStarted = false

  constructor (init: NetworkInit) {
    this.#init = init
    const { clock, log, dialler, protocols } = init
    this.reach = this.#newReach()
    this.#relay = this.#newRelay()
    const isStarted = (): boolean => this.#isStarted
    this.#settings = {
      ...init,
      ways: new Ways({
        protocols,
        dialler,
        reach: this.reach,
        relay: this.#relay,
        peerId: id => this.peer(id).peerId,
        clock,
        log
      }),
      rooms: new Rooms(),
      turns: this.#turns,
      onConnected: id => { this.reach.forget(id) },
      onStream: peer => { this.#inTouch.add(peer) },
      get isStarted () { return isStarted() }
    }
  }

  get waiting (): number {
    return this.#turns.waiting
  }

  async start (): Promise<void> {
    this.#isStarted = true
    const { protocols, registrar } = this.#init
    await Promise.all([
      ...protocols.map(protocol => registrar.handle(protocol, this.#onStream, STREAM_LIMITS)),
      this.#relay?.start()
    ])
  }

  /** Rejects all pending requests. */
  async stop (): Promise<void> {
    this.#isStarted = false
    const reason = new ConnectionLostError('this node was stopped')
    for (const peer of this.#peers.values()) peer.stop(reason)
    const { protocols, registrar } = this.#init
    this.reach.clear()
    await Promise.all([...protocols.map(protocol => registrar.unhandle(protocol)), this.#relay?.stop()])
  }

  /**
   * Returns the process with this id: the same object for as long as this node remembers it.
   * @throws InvalidParametersError for an invalid peer id
   */
  peer (who: string | PeerId): Peer {
    const id = who.toString()
    return this.#peers.get(id) ?? this.#add(id, who)
  }

  /** Whether this node remembers that it has reached a process, or was reached by it. */
  hasMet (id: string): boolean {
    return this.#peers.get(id)?.wasMet === true
  }

  /**
   * Whether a peer answers within `timeout` milliseconds on the stream for requests, which is the one that matters. A
   * peer that this node has given up for a while is pinged all the same: 1. several members cut it off, for a removal
   * that it did not confirm; 2. it is well, and connected; 3. if none of them asked it, all would take it for silent,
   * and the first word of its death would be believed.
   */
  ping (id: string, timeout: number): Promise<boolean> {
    return this.peer(id).call(PING, undefined, { timeout, evenIfGivenUp: true }).then(() => true, () => false)
  }

  /** Has the peer `via` ping another one. 'unheard' = `via` itself did not answer. */
  pingBy (via: string, id: string, timeout: number): Promise<Probed | 'unheard'> {
    return this.peer(via).call(PROBE, id, { timeout }).catch(() => 'unheard')
  }

  /**
   * Whether this node hears a member directly, not through others. Another member asks this when it does not hear that
   * member.
   */
  async hears (id: string, timeout: number): Promise<Probed> {
    const { dialler, clock } = this.#init
    const { peerId } = this.peer(id)
    if (dialler.isConnected(peerId)) {
      if (await this.ping(id, timeout)) return 'answers'
      if (dialler.isConnected(peerId)) return 'silent'
    }
    // the member may have just died, and its connection with it
    const outcome = await within(clock, timeout, dialler.tryConnect(peerId), () => 'failed')
    if (outcome !== 'connected') return outcome === 'refused' ? 'gone' : 'silent'
    return await this.ping(id, timeout) ? 'answers' : 'silent'
  }

  #newReach (): Reach {
    const { clock, dialler, random, others, onApart } = this.#init
    return new Reach({
      clock,
      random,
      others,
      onApart,
      hasMet: id => this.hasMet(id),
      transport: {
        connect: id => dialler.tryConnect(this.peer(id).peerId),
        isConnected: id => dialler.isConnected(this.peer(id).peerId),
        isCrowded: () => dialler.isCrowded,
        pingBy: (via, id, timeout) => this.peer(via).probe(id, timeout)
      }
    })
  }

  #newRelay (): Relay | undefined {
    const { relayProtocol, dialler, registrar, clock, log, isWelcome } = this.#init
    if (relayProtocol === undefined) return undefined
    return new Relay({
      protocol: relayProtocol,
      dialler,
      registrar,
      clock,
      log,
      isWelcome,
      accept: (peer, stream, via) => {
        this.reach.lead(peer.toString(), via)
        this.peer(peer).accept(stream)
      }
    })
  }

  /** Peers that this node has a stream to. */
  asked (): Peer[] {
    return this.#lately().filter(({ isAsked }) => isAsked)
  }

  /** Peers that count on being told of removals, by id, each with the latest {@link Clock.now} until which it does. */
  holders (): Map<string, number> {
    const now = this.#init.clock.now()
    const holders = new Map<string, number>()
    for (const { id, notifiedUntil } of this.#lately()) if (notifiedUntil > now) holders.set(id, notifiedUntil)
    return holders
  }

  /** Ends every lease that this node has granted. The peers then open new streams. */
  endLeases (reason: Error): void {
    for (const peer of this.#lately()) peer.endLeases(reason)
  }

  #add (id: string, who: string | PeerId): Peer {
    if (this.#peers.size >= this.#limit) this.#forget()
    const peer = new Peer(id, typeof who === 'string' ? peerIdOf(who) : who, this.#settings)
    this.#peers.set(id, peer)
    return peer
  }

  #lately (): Peer[] {
    for (const peer of this.#inTouch) if (peer.silentSince !== undefined) this.#inTouch.delete(peer)
    return [...this.#inTouch]
  }

  /**
   * Forgets peers that have no stream or lease. Of those that were ever heard, the MAX_MEMBERS heard last stay: when
   * one of them comes back, this node has to know for how long it may have missed removals.
   */
  #forget (): void {
    // this call drops silent peers from #inTouch; otherwise only a removal does, and there may never be one
    this.#lately()
    const heard: Array<{ id: string, at: number }> = []
    for (const { id, silentSince: at } of this.#peers.values()) {
      if (at === -Infinity) this.#peers.delete(id)
      else if (at !== undefined) heard.push({ id, at })
    }
    heard.sort((a, b) => b.at - a.at)
    for (const { id } of heard.slice(MAX_MEMBERS)) this.#peers.delete(id)
    // doubled, so that this does not run for each newcomer when most peers stay
    this.#limit = Math.max(FEW, 2 * this.#peers.size)
  }

  readonly #onStream: StreamHandler = (stream, { remotePeer }) => {
    this.peer(remotePeer).accept(stream)
  }
}

// One other process: the streams between it and this node, and the contact that they prove. The only way to talk to it.

/** Milliseconds within which a member that stops usually closes its connections, once it has ended its streams. */
const CLOSING_TIME = 200

/** What all peers of a node have in common. */
export interface PeerSettings extends LinkSettings {
  dialler: Pick<Dialler, 'openStream' | 'abort' | 'isConnected' | 'tryConnect' | 'isCrowded'>
  answers: Answerers
  /**
   * A peer has opened a stream; until the promise resolves it gets no values, and when it rejects the stream is
   * aborted.
   */
  onPeer: (id: string) => Promise<void>
  /** Divides this node's time among the requests of all peers. */
  turns: FairTurns
  /** Called when a connection to a peer has opened. */
  onConnected: (id: string) => void
  /** Called when a stream from or to the peer has opened. */
  onStream: (peer: Peer) => void
  /** Called when a peer has been silent for a second on a direct connection. @default nobody is told */
  onSilent?: ((peer: Peer) => void) | undefined
}

export class Peer implements Other {
  readonly id: string
  readonly peerId: PeerId
  /** There was a connection to the peer, or a stream. */
  wasMet = false
  readonly #settings: PeerSettings
  readonly #link: Link
  /** The streams on which the peer asks this node, the oldest first. */
  readonly #responders = new Set<Responder>()
  readonly #lanes: Lanes = { requests: new Lane(), removals: new Lane() }
  /** Calls of {@link touch} that wait for an answer. */
  #touches = 0
  /** {@link Clock.now} when the peer was last heard on streams that have ended. */
  #heardAt = -Infinity
  /**
   * When the peer was last active, or caught up, on an inbound stream that has ended. For LEASE after that it counts on
   * being told of removals.
   */
  #countedAt = -Infinity
  /** {@link Clock.now} when the last failed attempt to open a stream began, or when the peer was reached after that. */
  #triedAt = -Infinity
  /** Whether the peer's host refused that attempt. */
  #wasRefused = false
  /** Set from the peer's goodbye until a moment after it has {@link ended}, which resolves it. */
  #leaving: PromiseWithResolvers<void> | undefined
  /** Until this time, the peer is asked for nothing that may be large; 0 = no restriction. */
  #largeAgainAt = 0

  constructor (id: string, peerId: PeerId, settings: PeerSettings) {
    this.id = id
    this.peerId = peerId
    this.#settings = settings
    this.#link = new Link(peerId, settings, {
      onOpen: () => {
        this.wasMet = true
        this.#tried(settings.clock.now(), false)
        settings.onStream(this)
      },
      onFailed: (since, isRefused) => { this.#tried(since, isRefused) },
      onUnserved: err => { if (this.#leaving !== undefined) this.ended(err) },
      onEnd: (reason, contactAt) => {
        // see lastContact
        if (contactAt !== undefined && this.#activeAt !== -Infinity) this.#heard(contactAt)
        this.logViolation(reason)
      },
      onSilence: err => { this.cutOff(err) },
      onSilent: () => { settings.onSilent?.(this) }
    })
  }

  // ---- asking the peer ----

  /** Asks for a value without creating a promise. */
  ask (group: string, key: string, ask: Ask, receiver: Receiver): void {
    const request = new ValueRequest({ peer: this.peerId, group, key, ask, receiver, onLost: this.#askAgain })
    const { open } = this.#link
    if (open === undefined || this.#largeAgainAt > 0) this.#askOnNewStream(request)
    else open.ask(request)
  }

  /** Like {@link ask}, but returns a promise. See {@link Other.fetch}. */
  fetch (
    group: string,
    key: string,
    ask: Ask,
    { timeout, caller, waits = timeout === undefined ? undefined : 'briefly' }: FetchOptions = {}
  ): Promise<Value | undefined> {
    const cancellation = new Cancellation()
    caller?.whenAborted(reason => { cancellation.abort(reason) })
    const answer = new Promise<Value | undefined>((resolve, reject) => {
      this.ask(group, key, ask, {
        answered: resolve,
        failed: reject,
        whenAborted: callback => {
          cancellation.whenAborted(callback)
        },
        waits
      })
    })
    return this.#within(timeout, answer, cancellation)
  }

  /**
   * Sends any request but a get. A request whose stream was lost is sent once more (see ValueRequest.reject in
   * requester.ts); every kind may be repeated.
   *
   * @throws the peer's error, or the reason why the peer could not be asked
   */
  call<Q, A>(
    message: Message<Q, A>,
    question: Q,
    { timeout, evenIfGivenUp = message.reachesGivenUp }: CallOptions = {}
  ): Promise<A> {
    const requester = async (): Promise<Requester> => {
      if (message.mayBeLarge?.(question) === true) this.#checkLarge()
      return evenIfGivenUp === true ? this.#link.reach() : this.#link.requester()
    }
    const read = (answer: OrFailure<A>): A => {
      if (!(answer instanceof RemoteFailure)) return answer
      const { group = '', key = '' } = message.subject?.(question) ?? {}
      throw answer.toError(group, key, this.peerId)
    }
    const onceMore = async (err: unknown): Promise<A> => {
      try {
        if (!this.#settings.isStarted || !(err instanceof ConnectionLostError)) throw err
        return read(await (await requester()).call(message, question))
      } catch (failure) {
        // a peer that stops ends its streams a moment before its connections. The caller then finds it gone, and need
        // not pause and ask again
        if (this.#leaving !== undefined) {
          await within(this.#settings.clock, CLOSING_TIME, this.#leaving.promise, () => {})
        }
        throw failure
      }
    }
    const { open } = this.#link
    const answer =
      open === undefined || this.#largeAgainAt > 0
        ? requester().then(requester => requester.call(message, question))
        : open.call(message, question)
    return this.#within(timeout, answer.then(read, onceMore))
  }

  /**
   * Asks the peer whether it hears another member. A request on an open stream is not repeated on a new one: the peer
   * may have died with that member. 'unheard' = the peer does not answer.
   */
  async probe (member: string, timeout: number): Promise<Probed | 'unheard'> {
    const { open } = this.#link
    const asking = open === undefined ? this.call(PROBE, member) : open.call(PROBE, member)
    return within(
      this.#settings.clock,
      timeout,
      asking.then(
        answer => (answer instanceof RemoteFailure ? 'unheard' : answer),
        () => 'unheard' as const
      ),
      () => 'unheard' as const
    )
  }

  /** See {@link Other.touch}. */
  async touch (): Promise<Lease | 'dead' | 'lost'> {
    const known = this.lease ?? (this.isGone ? 'dead' : this.isSilent ? 'lost' : undefined)
    if (known !== undefined) return known
    this.#touches++
    const err = await this.#ping()
    // a stream breaks when a process dies, and only a new one finds that nobody is there
    if (err instanceof ConnectionLostError && !this.isGone) await this.#ping()
    this.#touches--
    return this.lease ?? (this.isGone ? 'dead' : 'lost')
  }

  get isSought (): boolean {
    return this.#touches > 0
  }

  /** @returns why the peer did not answer; undefined = it did */
  #ping (): Promise<unknown> {
    return this.call(PING, undefined).then(() => undefined, (err: unknown) => err)
  }

  /** Opens the stream, so that the first request does not wait for it. @throws PeerUnreachableError */
  async connect (): Promise<void> {
    await this.#link.requester()
  }

  readonly #askAgain = (request: ValueRequest, err: ConnectionLostError): void => {
    if (this.#settings.isStarted) this.#askOnNewStream(request)
    else request.reject(err)
  }

  #askOnNewStream (request: ValueRequest): void {
    try {
      if (request.receiver.isOnlyThere !== true) this.#checkLarge()
    } catch (err) {
      request.reject(err as Error)
      return
    }
    this.#link.requester().then(
      requester => {
        requester.ask(request)
      },
      (err: unknown) => {
        request.reject(err as Error)
      }
    )
  }

  /**
   * For at least `ms` milliseconds, sends no request whose question or answer may be large: the network may lose it.
   */
  avoidLarge (ms: number): void {
    this.#largeAgainAt = Math.max(this.#largeAgainAt, this.#settings.clock.now() + ms)
  }

  /** @throws LargePacketsLostError; PeerUnreachableError while that is not known */
  #checkLarge (): void {
    const left = this.#largeAgainAt - this.#settings.clock.now()
    if (left > BRIEF_FALLBACK) throw new LargePacketsLostError(this.id, 'large packets between the two are lost')
    if (left > 0) throw new PeerUnreachableError(this.id, 'its connection has just been replaced')
    this.#largeAgainAt = 0
  }

  #within<T> (timeout: number | undefined, answer: Promise<T>, cancellation?: Cancellation): Promise<T> {
    if (timeout === undefined) return answer
    return within(this.#settings.clock, timeout, answer, () => {
      const reason = new AbortError(`no answer within ${timeout} ms`)
      cancellation?.abort(reason)
      throw reason
    })
  }

  // ---- the state of contact ----

  get maxTags (): number {
    return this.#link.open?.maxTags ?? FEW_TAGS
  }

  /**
   * The lease that contact with the peer gives. While it runs, this node may answer from copies of the peer's values.
   */
  get lease (): Lease | undefined {
    const lease = this.#link.open?.provenLease
    return lease?.isRunning(this.#settings.clock.now()) === true ? lease : undefined
  }

  /**
   * The time up to which this node has certainly received all that the peer announced; undefined = never, or too
   * long ago to know. Answers to our own requests count only while the peer has a stream to us, because when that opens
   * we ask what we have missed. Otherwise: 1. we were apart, and missed a removal;
   * 2. a ping of ours is answered; 3. the peer opens its stream. What we have missed is from before 2.
   */
  get lastContact (): number | undefined {
    const inboundAt = this.#activeAt
    const at = inboundAt === -Infinity ? this.#heardAt : Math.max(inboundAt, this.#link.open?.contactAt ?? -Infinity)
    return at === -Infinity ? undefined : at
  }

  /** The peer has {@link ended}, or its host refused the last attempt to reach it; and it has not been heard since. */
  get isGone (): boolean {
    return this.#wasRefused && this.#triedAt >= (this.lastContact ?? -Infinity)
  }

  /** Records the outcome of an attempt, unless the peer was reached, or tried again, after that attempt began. */
  #tried (since: number, isRefused: boolean): void {
    if (since < this.#triedAt) return
    this.#triedAt = since
    this.#wasRefused = isRefused
  }

  /** The peer has not answered on a direct connection for a second or more. */
  get isSilent (): boolean {
    return this.#link.isSilent
  }

  /** There is a stream to the peer. */
  get isAsked (): boolean {
    return this.#link.open !== undefined
  }

  /** {@link Clock.now} when the oldest stream to or from the peer was opened; Infinity = there is none. */
  get openSince (): number {
    const [oldest] = this.#responders
    return Math.min(this.#link.openSince, oldest?.openedAt ?? Infinity)
  }

  /**
   * {@link Clock.now} until when the peer counts on being told of removals: it may hold a lease from this node, or has
   * just caught up. May be in the past.
   */
  get notifiedUntil (): number {
    let at = this.#countedAt
    for (const { activeAt, caughtUpAt } of this.#responders) at = Math.max(at, activeAt, caughtUpAt)
    return at + LEASE
  }

  /** When the peer was last active on an inbound stream that is still open; −Infinity = never. */
  get #activeAt (): number {
    let at = -Infinity
    for (const { activeAt } of this.#responders) at = Math.max(at, activeAt)
    return at
  }

  #heard (at: number): void {
    this.#heardAt = Math.max(this.#heardAt, at)
  }

  // ---- ending and resuming contact ----

  /** The peer is connected again, or said to be well: it may be asked again, whatever failed before. */
  reached (): void {
    this.#tried(this.#settings.clock.now(), false)
    this.#link.retry()
  }

  /** Called when a connection to the peer has opened. */
  connected (): void {
    this.wasMet = true
    this.#settings.onConnected(this.id)
    this.reached()
    this.#link.goStraight()
  }

  /**
   * The last connection was lost: closes the stream to the peer, unless it is relayed. A stream that is still opening
   * is on a new connection.
   */
  disconnected (reason: Error): void {
    this.wasMet = true
    if (this.#leaving !== undefined) this.ended(reason)
    else if (this.#link.via === undefined) this.#link.open?.close(reason)
  }

  /**
   * Notes that the peer has said goodbye, or is a member again. A peer that leaves is told of removals until it closes
   * its connections, or takes no streams any more.
   */
  setLeaving (isLeaving: boolean): void {
    this.#leaving = isLeaving ? Promise.withResolvers() : undefined
  }

  /**
   * The peer has stopped for certain, and its copies are gone with it. So its lease ends now. Otherwise each removal of
   * the next seconds would dial it, and ask all members about it; and where its address has vanished, as that of a
   * container does, each removal would wait for the end of the lease.
   */
  ended (reason: Error): void {
    const leaving = this.#leaving
    leaving?.resolve()
    // a process that stops may connect once more. Whoever comes later under its id has not said goodbye
    if (leaving !== undefined) {
      this.#settings.clock.setTimeout(() => {
        if (this.#leaving === leaving) this.#leaving = undefined
      }, CLOSING_TIME)
    }
    this.#link.ended(reason)
    this.#endOwn(reason)
    this.#countedAt = -Infinity
    this.#tried(this.#settings.clock.now(), true)
  }

  /**
   * Ends the streams in both directions. Each side may open new ones, which begin by catching up on missed removals.
   */
  endStreams (reason: Error): void {
    this.#link.end(reason)
    this.#endOwn(reason)
  }

  /**
   * Ends all contact at once: nothing is answered any more, and for a while nothing asked, unless the peer opens a
   * stream. The connection stays: a peer that is only slow would have to make a new one, which costs both sides more
   * than the work that it was slow at.
   *
   * @param since - {@link Clock.now}: if all streams are newer, nothing ends. 1. A removal cannot be told to a member
   * that is cut off; 2. that member is back, and both open streams; 3. the removal of 1. times out. If the new streams
   * ended as well, a steady flow of removals would keep a merely busy member apart for ever
   */
  avoid (reason: Error, since = Infinity): void {
    if (this.openSince > since) return
    this.#link.avoid(reason)
    this.#endOwn(reason)
  }

  /** Like {@link avoid}, but cuts the connections too: the peer is frozen, or gone. */
  cutOff (reason: Error): void {
    this.avoid(reason)
    this.#settings.dialler.abort(this.peerId, reason)
  }

  /** Ends the leases that the peer may hold from this node. The peer then opens a new stream. */
  endLeases (reason: Error): void {
    for (const responder of this.#responders) if (responder.activeAt !== -Infinity) responder.close(reason)
  }

  /** Called when the node stops. Rejects all pending requests. */
  stop (reason: Error): void {
    this.#leaving?.resolve()
    this.#leaving = undefined
    this.#link.stop(reason)
    this.#endOwn(reason)
  }

  #endOwn (reason: Error): void {
    for (const responder of this.#responders) responder.close(reason)
  }

  // ---- answering the peer ----

  /** The peer has opened a stream for requests. */
  accept (stream: Stream): void {
    // the stream was lost while libp2p set it up, so no close event will come
    if (stream.status !== 'open') return
    const contactBefore = this.lastContact
    this.reached()
    saveWindowUpdates(stream)
    sendShortly(stream)
    const { answers, clock, rooms, turns, onPeer, onStream } = this.#settings
    const responder: Responder = new Responder({
      stream,
      peer: this.id,
      lanes: this.#lanes,
      answers,
      clock,
      ready: onPeer(this.id),
      contactBefore,
      rooms,
      turns,
      onClose: reason => { this.#ended(responder, reason) }
    })
    this.#responders.add(responder)
    onStream(this)
    if (this.#responders.size <= MAX_PEER_STREAMS) return
    // the oldest stream is the likeliest to be on a connection that has died unnoticed
    const [oldest] = this.#responders
    oldest?.close(new ConnectionLostError(`more than ${MAX_PEER_STREAMS} streams for requests`))
  }

  /**
   * Remembers the times of an inbound stream that has ended: the peer may still hold a lease that was renewed on it,
   * and counts on being told of removals.
   */
  #ended (responder: Responder, reason: Error): void {
    this.logViolation(reason)
    const { activeAt, caughtUpAt } = responder
    this.#heard(activeAt)
    this.#countedAt = Math.max(this.#countedAt, activeAt, caughtUpAt)
    this.#responders.delete(responder)
  }

  /** Logs an error that has ended a stream or a connection, if the peer broke the protocol. */
  logViolation (err: unknown): void {
    if (err instanceof ProtocolViolationError) this.#settings.log.error('cutting off %s: %s', this.id, err.message)
  }

  // ---- forgetting the peer ----

  /**
   * {@link Clock.now} when the peer was last heard, −Infinity = never. Undefined while anything else about it still
   * matters, such as a stream or a lease.
   */
  get silentSince (): number | undefined {
    if (!this.#link.isIdle || this.#responders.size > 0 || this.notifiedUntil > this.#settings.clock.now()) {
      return undefined
    }
    return this.#heardAt
  }
}
