// The interface to other processes. Groups and removals talk to peers only through it, and know nothing of streams.
// network.ts has the real implementation; a test's stand-in is a few lines.

import { PeerUnreachableError } from '../api/errors.js'
import type { Lease } from '../store/lease.js'
import type { Abortable } from '../util/abort-signal.js'
import type { Ask, Value } from './wire/ask.js'
import type { Message } from './messages/message.js'
import type { PeerId } from '@libp2p/interface'

/** The network between a peer and this node loses large packets, and the message would need them. */
export class LargePacketsLostError extends PeerUnreachableError {}

export interface Others {
  /** Returns the process with this id: the same object for as long as this node remembers it. */
  peer (id: string): Other
  /** The peers that this node has a stream to. */
  asked (unless?: (id: string) => boolean): Other[]
  /**
   * The peers that count on being told of removals, by id, each with the latest {@link Clock.now} until which it does.
   */
  holders (): ReadonlyMap<string, number>
  /** How many rounds of the event loop it takes until each stream with waiting requests has had a turn. */
  readonly waiting: number
  /** Ends every lease that this node has granted. The peers then open new streams. */
  endLeases (reason: Error): void
}

/** One other process. */
export interface Other {
  readonly id: string
  readonly peerId: PeerId
  /**
   * The lease that contact with the peer gives. While it runs, this node may answer from copies of the peer's values.
   */
  readonly lease: Lease | undefined
  /** When this node last heard the peer; undefined = never, or too long ago to know. */
  readonly lastContact: number | undefined
  /** The peer's host says that nothing listens there any more: the process is gone, with all that it held. */
  readonly isGone: boolean
  /** The most tags of a value that the peer is known to accept. */
  readonly maxTags: number
  /** The peer runs version 0.1: by the protocol of a direct stream, or else by its member record. */
  readonly isLegacy: boolean
  /**
   * Asks for the values of 1 to MAX_PENDING_REQUESTS keys. Keys that lose their stream are sent once more. `receiver`
   * may be called before this returns.
   */
  get (group: string, keys: readonly string[], ask: Ask, receiver: GetReceiver): CancellableGet
  /**
   * Asks for one value, and returns a promise. The value's bytes may be a view of a larger buffer; undefined = a moved
   * value was asked for, and the peer has none.
   *
   * Rejects with LoadError, CodecError or ValueTooLargeError when the peer could not produce it, OverloadedError when
   * too much waits, else with the reason why it could not be asked.
   */
  fetch (group: string, key: string, ask: Ask, options?: FetchOptions): Promise<Value | undefined>
  /** Sends any request but a get. Rejects with the peer's error, or the reason why the peer could not be asked. */
  call<Question, Answer>(
    message: Message<Question, Answer>,
    question: Question,
    options?: CallOptions
  ): Promise<Answer>
  /**
   * Returns the lease for a value that was loaded in the peer's place: the one that contact with the peer gives. 'dead'
   * = the peer is certainly dead. 'lost' = it can neither be reached nor is it dead for certain, so it might remove the
   * value without our knowing.
   */
  touch (): Promise<Lease | 'dead' | 'lost'>
  /** A call of {@link touch} waits for the peer's answer. */
  readonly isSought?: boolean
  /** Notes that the peer is said to be well: it may be asked again, whatever failed before. */
  reached (): void
  /**
   * Ends all contact: nothing is answered any more, so no lease is renewed. Does nothing if all streams are newer than
   * `since`, a {@link Clock.now}: such streams began by catching up on what was missed until then.
   */
  avoid (reason: Error, since?: number): void
  /**
   * Ends the streams in both directions. Each side may open new ones, which begin by catching up on missed removals.
   */
  endStreams (reason: Error): void
}

export interface CancellableGet {
  /** Tells the peer that nobody waits for a key any more. The receiver hears nothing more of that key. */
  cancel (index: number, reason: Error): void
}

/** Takes the results of a get. For each key either `answered` or `failed` is called. No method may throw. */
export interface GetReceiver {
  /**
   * @param value - undefined = a miss. Its bytes are a view of the received chunk: never overwritten, but not aligned,
   * and whoever keeps them keeps the chunk
   */
  answered (index: number, value: Value | undefined): void
  /** If the whole request fails, each open key gets the same error. */
  failed (index: number, err: Error): void
  /** Called after each run of results, in the same tick: usually once for each received chunk. */
  flush (): void
  /** The values are loaded together with others that are wanted in this tick: their requests are sent together. */
  readonly isOneOfMany?: boolean
  /** Only this peer can supply the values: ask even if the network loses large packets. A small value still arrives. */
  readonly isOnlyThere?: boolean
  /**
   * How long the peer may be silent before the get goes elsewhere; see watchdog.ts. 'briefly' if the get has already
   * waited for another member in vain.
   * @default until the peer is given up
   */
  readonly waits?: 'briefly' | 'long' | undefined
}

export interface RequestOptions {
  /** Milliseconds after which the request rejects with AbortError. @default for as long as the peer is there */
  timeout?: number | undefined
}

export interface FetchOptions extends RequestOptions {
  /** The caller that wants the value. When it aborts, the peer is told that nobody wants the value any more. */
  caller?: Abortable | undefined
  /** See {@link GetReceiver.waits}. @default 'briefly' with a `timeout` */
  waits?: GetReceiver['waits']
}

export interface CallOptions extends RequestOptions {
  /** Asks the peer even if it was given up. @default as the kind of request says */
  evenIfGivenUp?: true | undefined
}
