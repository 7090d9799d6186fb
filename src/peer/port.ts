// Other processes, as the rules see them: groups and removals talk to others through this alone, and know of no streams. In network.ts are the
// real ones; a test's stand-in is a few lines.

import { PeerUnreachableError } from '../errors.js'
import type { Lease } from '../cache/lease.js'
import type { Abortable } from '../flight/abort-signal.js'
import type { Ask, Value } from '../wire/ask.js'
import type { Message } from '../wire/messages.js'
import type { Minor } from '../wire/frames.js'
import type { PeerId } from '@libp2p/interface'

/** The network between a peer and this node loses large packets, and what was to be sent takes them. */
export class LargePacketsLostError extends PeerUnreachableError {}

export interface Others {
  /** The process with an id: the same object for as long as anything is known of it. */
  peer (id: string): Other
  /** Those that this node has a stream to. */
  asked (): Other[]
  /** Those that count on being told of removals, by id, and {@link Clock.now} until when at the latest. */
  holders (): ReadonlyMap<string, number>
  /** Rounds of the event loop until each stream with requests that wait here has had a turn. */
  readonly waiting: number
  /** Ends every lease of this node's: the others open new streams. */
  endLeases (reason: Error): void
}

/** One other process. */
export interface Other {
  readonly id: string
  readonly peerId: PeerId
  /** Contact with it, while it lasts: copies of its values may be answered from. */
  readonly lease: Lease | undefined
  /** When it was last heard; undefined = never, or too long ago to know. */
  readonly lastContact: number | undefined
  /** Its host says that nothing listens there any more: what the process held is gone with it. */
  readonly isGone: boolean
  /** Whether it understands what protocol 1.`minor` has. Undefined while there is no stream to it: {@link touch} first. */
  understands (kind: { readonly minor: Minor }): boolean | undefined
  /** Asks for a value, without a promise on the way. `receiver` may be told in this very call. */
  ask (group: string, key: string, ask: Ask, receiver: Receiver): void
  /**
   * As {@link ask}, with a promise. The value's bytes may be a view of a larger buffer; undefined = a moved one was asked for, and there is none.
   *
   * Rejects with LoadError, CodecError or ValueTooLargeError when the peer could not produce it, OverloadedError when too much waits, else with the reason why it
   * could not be asked.
   */
  fetch (group: string, key: string, ask: Ask, options?: FetchOptions): Promise<Value | undefined>
  /** Asks for anything else. Rejects with what it failed with there, or the reason why it could not be asked; UnsupportedProtocolError = it does not know of that. */
  call<Question, Answer> (message: Message<Question, Answer>, question: Question, options?: CallOptions): Promise<Answer>
  /**
   * Under what a value may be kept that was loaded in its place: the lease that contact with it gives, nothing when it is certainly dead. 'lost' = it can neither
   * be reached nor is it dead for certain, so it might remove the value without our knowing.
   */
  touch (): Promise<Lease | 'dead' | 'lost'>
  /** It is said to be well: whatever it failed at before, it may be asked. */
  reached (): void
  /**
   * Ends all contact: nothing is answered any more, so no lease is renewed. Not where all streams are newer than `since`, a {@link Clock.now}: they began
   * with what was missed until then.
   */
  avoid (reason: Error, since?: number): void
  /** Ends the streams in both directions. Each side may open new ones, which begin with what was missed. */
  endStreams (reason: Error): void
}

/** Who wants a value. When it aborts, the peer is told that nobody waits any more. One of the others is called, and must not throw. */
export interface Receiver extends Abortable {
  /** @param value - its bytes are a view of a larger buffer; undefined = a miss */
  answered (value: Value | undefined): void
  failed (err: unknown): void
  /** The value is loaded together with others that are wanted in this tick: their requests are sent together. */
  readonly isOneOfMany?: boolean
  /** Nobody else could bring the value: it is asked for also where the network loses large packets, and comes if it is small. */
  readonly isOnlyThere?: boolean
  /** How long the peer may be silent before the get goes elsewhere; see {@link Silence}. 'briefly' where it has waited for another member in vain. @default until the peer is given up */
  readonly waits?: 'briefly' | 'long' | undefined
}

export interface RequestOptions {
  /** Milliseconds, after which it is rejected with AbortError. @default for as long as the peer is there */
  timeout?: number | undefined
}

export interface FetchOptions extends RequestOptions {
  /** On whose behalf: when it is aborted, the peer is told that nobody wants the value any more. */
  caller?: Abortable | undefined
  /** See {@link Receiver.waits}. @default 'briefly' with a `timeout` */
  waits?: Receiver['waits']
}

export interface CallOptions extends RequestOptions {
  /** Asks also a peer that was given up. @default as the kind of request says */
  evenIfGivenUp?: true | undefined
}
