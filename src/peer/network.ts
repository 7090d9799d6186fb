// The other processes that this node has to do with: one object for each, for as long as anything is known of it that matters.

import { AbortError } from '@libp2p/interface'
import { LARGE_TEST_TIME, MAX_MEMBERS, LEASE, MAX_PEER_STREAMS, MAX_SMALL_BYTES } from '../constants.js'
import { ConnectionLostError, PeerUnreachableError, ProtocolViolationError } from '../errors.js'
import { peerIdOf } from './addresses.js'
import { Rooms } from '../wire/rooms.js'
import { FairTurns } from './fair-turns.js'
import { Offences, Account } from './account.js'
import { within } from '../clock.js'
import { Cancellation } from '../flight/abort-signal.js'
import { sendShortly } from '../libp2p/short-cut.js'
import { saveWindowUpdates } from '../libp2p/yamux.js'
import { PING, PROBE } from '../wire/messages.js'
import { RemoteFailure } from '../wire/remote-failure.js'
import { Link } from './link.js'
import { Relay } from './relay.js'
import { LargePacketsLostError } from './port.js'
import { Ways } from './ways.js'
import { Reach } from '../membership/reach.js'
import { UnreadError } from './outbox.js'
import { ValueRequest } from './requester.js'
import { Responder } from './responder.js'
import type { LinkSettings } from './link.js'
import type { Dialler } from './dialler.js'
import type { ReachInit } from '../membership/reach.js'
import type { OffencesInit } from './account.js'
import type { Others, CallOptions, FetchOptions, Other, Receiver } from './port.js'
import type { Lease } from '../cache/lease.js'
import type { Ask, Value } from '../wire/ask.js'
import type { Message, Probed, RateName } from '../wire/messages.js'
import type { Minor } from '../wire/frames.js'
import type { Answerers } from './responder.js'
import type { Requester, OrFailure } from './requester.js'
import type { PeerId, StreamHandler, Stream } from '@libp2p/interface'
import type { Registrar } from '@libp2p/interface-internal'

export interface NetworkInit extends Omit<LinkSettings, 'rooms' | 'isStarted' | 'ways'>, Pick<PeerSettings, 'answers' | 'onPeer' | 'dialler' | 'onSilent'>, Pick<OffencesInit, 'onRefused' | 'onReadmitted'>, Partial<Pick<ReachInit, 'others' | 'random' | 'onApart'>> {
  /** Carry cluster and version, so that others are refused by name; the newest first. See wire/frames.ts. */
  protocols: string[]
  /** By which members lead streams on for each other. @default none does */
  relayProtocol?: string | undefined
  /** Whether this node talks to a peer that comes through another member. @default to everybody */
  isWelcome?: ((id: string) => boolean) | undefined
  registrar: Pick<Registrar, 'handle' | 'unhandle'>
}

/** A peer needs one stream to us; a few more are taken while an old one is being closed. */
const MAX_INBOUND_STREAMS = 8
/** So many peers are not worth a look at whom to forget. */
const FEW = 64

export class Network implements Others {
  /** Of all that is asked of this node, on whatever protocol. */
  readonly turns: FairTurns
  readonly reach: Reach
  readonly #relay: Relay | undefined
  readonly #init: NetworkInit
  readonly #peers = new Map<string, Peer>()
  /** Peers with a stream to or from this node, or with a lease of this node's. Some may have neither any more. */
  readonly #inTouch = new Set<Peer>()
  readonly #offences: Offences
  readonly #settings: PeerSettings
  /** How many peers there may be before it is looked whom to forget. */
  #limit = FEW
  #isStarted = false

  constructor (init: NetworkInit) {
    this.#init = init
    const { clock, log, dialler, protocols, onRefused, onReadmitted } = init
    this.turns = new FairTurns(clock)
    this.reach = this.#newReach()
    this.#relay = this.#newRelay()
    this.#offences = new Offences({
      clock,
      log: (format, ...args) => { log.error(format, ...args) },
      onRefused: id => {
        // no way leads round that
        this.reach.forget(id)
        onRefused(id)
      },
      onReadmitted
    })
    const isStarted = (): boolean => this.#isStarted
    this.#settings = {
      ...init,
      ways: new Ways({ protocols, dialler, reach: this.reach, relay: this.#relay, peerId: id => this.peer(id).peerId, clock, log }),
      rooms: new Rooms(clock),
      turns: this.turns,
      offences: this.#offences,
      onConnected: id => { this.reach.forget(id) },
      onStream: peer => { this.#inTouch.add(peer) },
      get isStarted () { return isStarted() }
    }
  }

  get waiting (): number {
    return this.turns.waiting
  }

  async start (): Promise<void> {
    this.#isStarted = true
    const { protocols, registrar } = this.#init
    await Promise.all([...protocols.map(protocol => registrar.handle(protocol, this.#onStream, { maxInboundStreams: MAX_INBOUND_STREAMS, maxOutboundStreams: MAX_INBOUND_STREAMS })), this.#relay?.start()])
  }

  /** Rejects what is pending. */
  async stop (): Promise<void> {
    this.#isStarted = false
    const reason = new ConnectionLostError('this node was stopped')
    for (const peer of this.#peers.values()) peer.stop(reason)
    const { protocols, registrar } = this.#init
    this.reach.clear()
    await Promise.all([...protocols.map(protocol => registrar.unhandle(protocol)), this.#relay?.stop()])
  }

  /** The process with an id: the same object for as long as anything is known of it. @throws InvalidParametersError for what is no peer id */
  peer (who: string | PeerId): Peer {
    const id = who.toString()
    return this.#peers.get(id) ?? this.#add(id, who)
  }

  /**
   * Whether a peer answers within `timeout` milliseconds, on the stream that requests take: that is what matters. One that this node asks nothing else for a while
   * is probed all the same: 1. several members cut it off, for a removal that it did not confirm; 2. it is well, and connected; 3. if none of them asked it,
   * all would take it for silent, and the first word of its death would be believed.
   */
  ping (id: string, timeout: number): Promise<boolean> {
    return this.peer(id).call(PING, undefined, { timeout, evenIfGivenUp: true }).then(() => true, () => false)
  }

  /** Has the peer `via` ping another one. 'unheard' = `via` itself did not answer. */
  pingBy (via: string, id: string, timeout: number): Promise<Probed | 'unheard'> {
    return this.peer(via).call(PROBE, id, { timeout }).catch(() => 'unheard')
  }

  /** Whether this node hears a member itself, and not through others. On behalf of one that does not. */
  async hears (id: string, timeout: number): Promise<Probed> {
    const { dialler, clock } = this.#init
    const { peerId } = this.peer(id)
    if (dialler.isConnected(peerId)) {
      if (await this.ping(id, timeout)) return 'answers'
      if (dialler.isConnected(peerId)) return 'silent'
    }
    // it may have died in the last moment, with its connection
    const outcome = await within(clock, timeout, dialler.tryConnect(peerId), () => 'failed')
    if (outcome !== 'connected') return outcome === 'refused' ? 'gone' : 'silent'
    return await this.ping(id, timeout) ? 'answers' : 'silent'
  }

  #newReach (): Reach {
    const { clock, dialler, random = Math.random, others = () => [], onApart } = this.#init
    return new Reach({
      clock,
      random,
      others,
      onApart,
      transport: {
        connect: id => dialler.tryConnect(this.peer(id).peerId),
        isConnected: id => dialler.isConnected(this.peer(id).peerId),
        isCrowded: () => dialler.isCrowded === true,
        pingBy: (via, id, timeout) => this.peer(via).probe(id, timeout)
      }
    })
  }

  #newRelay (): Relay | undefined {
    const { relayProtocol, dialler, registrar, clock, log, isWelcome = () => true } = this.#init
    if (relayProtocol === undefined) return undefined
    return new Relay({
      protocol: relayProtocol,
      dialler,
      registrar,
      clock,
      log,
      isWelcome: id => !this.#offences.isRefused(id) && isWelcome(id),
      mayPass: peer => this.peer(peer).grants('relayed'),
      accept: (peer, stream, via) => {
        this.reach.lead(peer.toString(), via)
        this.peer(peer).accept(stream, via)
      }
    })
  }

  /** Peers that this node has a stream to. */
  asked (): Peer[] {
    return this.#lately().filter(({ isAsked }) => isAsked)
  }

  /** Peers that count on being told of removals, by id, and {@link Clock.now} until when at the latest. */
  holders (): Map<string, number> {
    const now = this.#init.clock.now()
    const holders = new Map<string, number>()
    for (const { id, toldUntil } of this.#lately()) if (toldUntil > now) holders.set(id, toldUntil)
    return holders
  }

  /** Ends every lease of this node's: the peers open new streams. */
  endLeases (reason: Error): void {
    for (const peer of this.#lately()) peer.endLeases(reason)
  }

  /** What peers did is forgotten: the node stops. */
  forgive (): void {
    this.#offences.clear()
    for (const peer of this.#peers.values()) peer.forgive()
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
   * A peer is forgotten when nothing of it is open, spent or promised, and it was never heard. Of those that were, the MAX_MEMBERS heard last stay: when one
   * of them is back, this node has to know for how long it may have missed removals. What peers did is remembered apart, see account.ts.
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
    // not at each newcomer, where most of them stay
    this.#limit = Math.max(FEW, 2 * this.#peers.size)
  }

  readonly #onStream: StreamHandler = (stream, { remotePeer }) => {
    this.peer(remotePeer).accept(stream)
  }
}

// One other process: the streams between it and this node, the contact that they prove, and what it may ask for. The only way to talk to it.

/** What all peers of a node have in common. */
export interface PeerSettings extends LinkSettings {
  dialler: Pick<Dialler, 'openStream' | 'abort' | 'isConnected' | 'tryConnect'> & Partial<Pick<Dialler, 'isCrowded'>>
  answers: Answerers
  /** A peer has opened a stream; until the promise resolves it gets no values, and when it rejects the stream is aborted. */
  onPeer: (id: string) => Promise<void>
  /** Whose turn it is: of all that is asked of this node, on whatever protocol. */
  turns: FairTurns
  offences: Offences
  /** There is a connection to a peer. */
  onConnected: (id: string) => void
  /** A stream of the peer's, or to it, was opened. */
  onStream: (peer: Peer) => void
  /** A peer has been silent for a second, on a connection to it. @default nobody is told */
  onSilent?: ((peer: Peer) => void) | undefined
}

export class Peer implements Other {
  readonly id: string
  readonly peerId: PeerId
  readonly #settings: PeerSettings
  readonly #link: Link
  /** On which the peer asks this node, the oldest first. */
  readonly #responders = new Set<Responder>()
  #account: Account | undefined
  /** {@link Clock.now} when the peer was last heard on streams that have ended. */
  #heardAt = -Infinity
  /** When it was last active, or caught up, on a stream of its own that has ended: it counts on being told of removals. */
  #countedAt = -Infinity
  /** {@link Clock.now} when this node last began to open a stream in vain, or the peer was reached after that. */
  #triedAt = -Infinity
  /** The peer's host refused it then. */
  #wasRefused = false
  /** Until then it is asked for nothing that may be large; 0 = it may be. */
  #largeAgainAt = 0
  /** Bytes that wait for it on a connection that sends small packets. */
  #waitingSmall = (): number => 0

  constructor (id: string, peerId: PeerId, settings: PeerSettings) {
    this.id = id
    this.peerId = peerId
    this.#settings = settings
    this.#link = new Link(peerId, settings, {
      onOpen: () => {
        this.#tried(settings.clock.now(), false)
        settings.onStream(this)
      },
      onFailed: (since, isRefused) => { this.#tried(since, isRefused) },
      onEnd: (reason, contactAt, via) => {
        // see lastContact
        if (contactAt !== undefined && this.#activeAt !== -Infinity) this.#heard(contactAt)
        this.#noteEnd(reason, via)
      },
      onSilence: err => { this.cutOff(err) },
      onSilent: () => { settings.onSilent?.(this) }
    })
  }

  // ---- to ask it ----

  /** Asks for a value, without a promise on the way. */
  ask (group: string, key: string, ask: Ask, receiver: Receiver): void {
    const request = new ValueRequest({ peer: this.peerId, group, key, ask, receiver, onLost: this.#askAgain })
    const { open } = this.#link
    if (open === undefined || this.#largeAgainAt > 0) this.#askOnNewStream(request)
    else open.ask(request)
  }

  /** As {@link ask}, with a promise. See {@link Other.fetch}. */
  fetch (group: string, key: string, ask: Ask, { timeout, caller, waits = timeout === undefined ? undefined : 'briefly' }: FetchOptions = {}): Promise<Value | undefined> {
    const cancellation = new Cancellation()
    caller?.whenAborted(reason => { cancellation.abort(reason) })
    const answer = new Promise<Value | undefined>((resolve, reject) => {
      this.ask(group, key, ask, { answered: resolve, failed: reject, whenAborted: callback => { cancellation.whenAborted(callback) }, waits })
    })
    return this.#within(timeout, answer, cancellation)
  }

  /**
   * Asks for anything but a value. What was cut off is asked once more, for the reason that is in requester.ts; all requests may be.
   *
   * @throws UnsupportedProtocolError when the peer does not understand that, else the error that it failed with there, or the reason why it could not be asked
   */
  call<Q, A> (message: Message<Q, A>, question: Q, { timeout, evenIfGivenUp = message.reachesGivenUp }: CallOptions = {}): Promise<A> {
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
      if (!this.#settings.isStarted || !(err instanceof ConnectionLostError)) throw err
      return read(await (await requester()).call(message, question))
    }
    const { open } = this.#link
    const answer = open === undefined || this.#largeAgainAt > 0 ? requester().then(requester => requester.call(message, question)) : open.call(message, question)
    return this.#within(timeout, answer.then(read, onceMore))
  }

  /** Whether it hears another member. Asked on the stream there is, and not again on another one: it may have died with that member. 'unheard' = it does not answer. */
  async probe (member: string, timeout: number): Promise<Probed | 'unheard'> {
    const { open } = this.#link
    const asking = open === undefined ? this.call(PROBE, member) : open.call(PROBE, member)
    return within(this.#settings.clock, timeout, asking.then(answer => answer instanceof RemoteFailure ? 'unheard' : answer, () => 'unheard' as const), () => 'unheard' as const)
  }

  /** See {@link Other.touch}. */
  async touch (): Promise<Lease | 'dead' | 'lost'> {
    const known = this.lease ?? (this.isGone ? 'dead' : this.isSilent ? 'lost' : undefined)
    if (known !== undefined) return known
    const err = await this.#ping()
    // a stream breaks when a process dies, and only a new one finds that nobody is there
    if (err instanceof ConnectionLostError && !this.isGone) await this.#ping()
    return this.lease ?? (this.isGone ? 'dead' : 'lost')
  }

  /** @returns why it did not answer; undefined = it did */
  #ping (): Promise<unknown> {
    return this.call(PING, undefined).then(() => undefined, (err: unknown) => err)
  }

  /** Opens the stream, so that the first request does not wait for it. @throws PeerUnreachableError */
  async connect (): Promise<void> {
    await this.#link.requester()
  }

  /** See {@link Other.understands}; {@link connect} opens the stream as well. */
  understands ({ minor }: { readonly minor: Minor }): boolean | undefined {
    const { open } = this.#link
    return open === undefined ? undefined : open.minor >= minor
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
    this.#link.requester().then(requester => { requester.ask(request) }, (err: unknown) => { request.reject(err as Error) })
  }

  /** Asks for nothing for so many milliseconds whose question or answer may be large: the network between the two loses it. @param waiting - bytes that wait for the peer meanwhile */
  avoidLarge (ms: number, waiting: () => number): void {
    this.#largeAgainAt = ms === 0 ? 0 : this.#settings.clock.now() + ms
    this.#waitingSmall = waiting
  }

  /** The network between the two loses large packets, as far as is known. */
  get isNarrow (): boolean {
    return this.#largeAgainAt > this.#settings.clock.now()
  }

  /** @throws LargePacketsLostError; PeerUnreachableError while that is being found out */
  #checkLarge (): void {
    const left = this.#largeAgainAt - this.#settings.clock.now()
    if (left > LARGE_TEST_TIME) throw new LargePacketsLostError(this.id, 'large packets between the two are lost')
    if (left > 0) throw new PeerUnreachableError(this.id, 'it is being tried whether large packets arrive')
    this.#largeAgainAt = 0
  }

  /** @throws LargePacketsLostError when a value of so many bytes would hold up all else */
  #checkSize (bytes: number): void {
    if (this.#largeAgainAt > 0 && this.isNarrow && this.#waitingSmall() + bytes > MAX_SMALL_BYTES) throw new LargePacketsLostError(this.id, 'large packets between the two are lost')
  }

  #within<T> (timeout: number | undefined, answer: Promise<T>, cancellation?: Cancellation): Promise<T> {
    if (timeout === undefined) return answer
    return within(this.#settings.clock, timeout, answer, () => {
      const reason = new AbortError(`no answer within ${timeout} ms`)
      cancellation?.abort(reason)
      throw reason
    })
  }

  // ---- what contact there is ----

  /** Contact with the peer, while it lasts: copies of its values may be answered from. */
  get lease (): Lease | undefined {
    const lease = this.#link.open?.provenLease
    return lease?.isRunning(this.#settings.clock.now()) === true ? lease : undefined
  }

  /**
   * Up to when this node has certainly been told of what the peer told everybody; undefined = never, or too
   * long ago to know. Only while the peer has a stream to us, on which it was asked what we had missed
   * before, are the answers to our own questions worth anything here: 1. we were apart, and missed a removal;
   * 2. a ping of ours is answered; 3. the peer opens its stream. What we have missed is from before 2.
   */
  get lastContact (): number | undefined {
    const inboundAt = this.#activeAt
    const at = inboundAt === -Infinity ? this.#heardAt : Math.max(inboundAt, this.#link.open?.contactAt ?? -Infinity)
    return at === -Infinity ? undefined : at
  }

  /** The last attempt to reach the peer was refused by its host, and nothing was heard of it since that was begun. */
  get isGone (): boolean {
    return this.#wasRefused && this.#triedAt >= (this.lastContact ?? -Infinity)
  }

  /** What comes of an attempt is no news where the peer was reached, or tried again, after that had begun. */
  #tried (since: number, isRefused: boolean): void {
    if (since < this.#triedAt) return
    this.#triedAt = since
    this.#wasRefused = isRefused
  }

  /** It does not answer on a connection of the two, for a second or more. */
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

  /** {@link Clock.now} until when the peer counts on being told of removals: it may have a lease of this node's, or has just caught up. It may be over. */
  get toldUntil (): number {
    let at = this.#countedAt
    for (const { activeAt, caughtUpAt } of this.#responders) at = Math.max(at, activeAt, caughtUpAt)
    return at + LEASE
  }

  /** When the peer was last active on a stream of its own that is open; −Infinity = never. */
  get #activeAt (): number {
    let at = -Infinity
    for (const { activeAt } of this.#responders) at = Math.max(at, activeAt)
    return at
  }

  #heard (at: number): void {
    this.#heardAt = Math.max(this.#heardAt, at)
  }

  // ---- when that ends, or begins ----

  /** The peer is connected again, or said to be well: whatever it failed at before, it may be asked. */
  reached (): void {
    this.#tried(this.#settings.clock.now(), false)
    this.#link.retry()
  }

  /** There is a connection to the peer. */
  connected (): void {
    this.#settings.onConnected(this.id)
    this.reached()
    this.#link.goStraight()
  }

  /** The last connection was lost, and the stream to the peer with it. One that is being opened is on a new connection. */
  disconnected (reason: Error): void {
    if (this.#link.via === undefined) this.#link.open?.close(reason)
  }

  /** Ends the streams in both directions. Each side may open new ones, which begin with what was missed. */
  endStreams (reason: Error): void {
    this.#link.end(reason)
    this.#endOwn(reason)
  }

  /**
   * Ends all contact at once: nothing is answered any more, and for a while nothing asked, unless the peer opens a stream. The connection
   * stays: a peer that is only slow would have to make a new one, which costs both more than all that it was slow at.
   *
   * @param since - {@link Clock.now}: where all streams are newer, nothing ends. 1. A removal cannot be told to a member that is cut off; 2. that one is back, and
   * both open streams; 3. the time for 1. is up. Where these ended as well, removals that go on would keep a member apart for ever that is merely busy
   */
  avoid (reason: Error, since = Infinity): void {
    if (this.openSince > since) return
    this.#link.avoid(reason)
    this.#endOwn(reason)
  }

  /** As {@link avoid}, with the connections: the peer is frozen, or gone. */
  cutOff (reason: Error): void {
    this.avoid(reason)
    this.#settings.dialler.abort(this.peerId, reason)
  }

  /** Ends the leases of this node's that the peer may have: it opens a new stream. */
  endLeases (reason: Error): void {
    for (const responder of this.#responders) if (responder.activeAt !== -Infinity) responder.close(reason)
  }

  /** The node stops. What is pending is rejected. */
  stop (reason: Error): void {
    this.#link.stop(reason)
    this.#endOwn(reason)
  }

  #endOwn (reason: Error): void {
    for (const responder of this.#responders) responder.close(reason)
  }

  // ---- what it asks ----

  /** The peer has opened a stream for requests. @param via - the member that it comes through; undefined = it is on a connection to the peer */
  accept (stream: Stream, via?: string): void {
    if (!this.grants('streams')) {
      stream.abort(new ProtocolViolationError('it opened too many streams'))
      return
    }
    // lost while libp2p saw to it: there will be no word of its end
    if (stream.status !== 'open') return
    const contactBefore = this.lastContact
    this.reached()
    saveWindowUpdates(stream)
    sendShortly(stream)
    const { answers, clock, rooms, turns, onPeer, onStream } = this.#settings
    const responder: Responder = new Responder({
      stream,
      peer: this.id,
      account: this.account,
      answers,
      clock,
      ready: onPeer(this.id),
      contactBefore,
      rooms,
      turns,
      checkSize: bytes => { this.#checkSize(bytes) },
      onClose: reason => { this.#ended(responder, reason, via) }
    })
    this.#responders.add(responder)
    onStream(this)
    // the oldest one is the likeliest to be of a connection that is dead, and not known to be
    const [oldest] = this.#responders
    if (this.#responders.size > MAX_PEER_STREAMS) oldest?.close(new ProtocolViolationError(`more than ${MAX_PEER_STREAMS} streams for requests`))
  }

  /** The peer may hold a lease that was renewed on the stream, and counts on being told of removals. */
  #ended (responder: Responder, reason: Error, via: string | undefined): void {
    this.#noteEnd(reason, via)
    const { activeAt, caughtUpAt } = responder
    this.#heard(activeAt)
    this.#countedAt = Math.max(this.#countedAt, activeAt, caughtUpAt)
    this.#responders.delete(responder)
  }

  // ---- how it behaves ----

  /** What the peer has under way here, and what it may still ask for. */
  get account (): Account {
    this.#account ??= new Account(this.#settings.clock)
    return this.#account
  }

  /** This node has nothing to do with the peer for a while, for what it did. */
  get isRefused (): boolean {
    return this.#settings.offences.isRefused(this.id)
  }

  /** Whether it may have one more of these; that it may not is an offence. */
  grants (rate: RateName): boolean {
    if (this.isRefused) return false
    try {
      this.account.spend(rate)
      return true
    } catch (err) {
      this.noteViolation(err)
      return false
    }
  }

  /** It did what no honest peer does. @param what - for the log */
  offend (what: string): void {
    this.#settings.offences.note(this.id, what)
  }

  /** Notes an error if the peer is at fault; if it only may be, the log tells of it, and that is all. */
  noteViolation (err: unknown): void {
    if (err instanceof ProtocolViolationError) this.offend(err.message)
    else if (err instanceof UnreadError) this.#settings.offences.remark(this.id, err.message)
  }

  /** What came through another member may be the fault of that one: nothing is held against either. */
  #noteEnd (reason: Error, via: string | undefined): void {
    if (via === undefined) this.noteViolation(reason)
    else if (reason instanceof ProtocolViolationError) this.#settings.offences.remark(this.id, `${reason.message}, through ${via}`)
  }

  /** The node has stopped: what the peer did, and had under way, is over. */
  forgive (): void {
    this.#account = undefined
  }

  // ---- when it is forgotten ----

  /** {@link Clock.now} when it was last heard, where nothing else of it matters any more; undefined = something does. −Infinity = it never was. */
  get silentSince (): number | undefined {
    if (!this.#link.isIdle || this.#responders.size > 0 || this.toldUntil > this.#settings.clock.now()) return undefined
    if (this.#account?.isIdle === true) this.#account = undefined
    return this.#account === undefined && !this.isNarrow ? this.#heardAt : undefined
  }
}
