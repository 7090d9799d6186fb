// What members tell each other of the members: news to all of them, and whole tables between two.
//
// News travel by gossipsub: one topic per cluster, each message one member record.

import {
  MAX_RECORD_BYTES,
  PROTOCOL_VERSION,
  CONNECT_TIMEOUT,
  MAX_MEMBERS,
  MAX_TABLE_STREAMS
} from '../util/constants.js'
import { parseRecord } from '../cluster/membership/member-record.js'
import { isPeerIdText } from '../transport/addresses.js'
import { ConnectionLostError, ProtocolViolationError } from '../api/errors.js'
import { untilAborted } from '../util/abort-signal.js'
import { cutOffAt, messagesOf, sendMessages } from './streams.js'
import type { MemberRecord } from '../cluster/membership/member-record.js'
import type { Dialler } from './dialler.js'
import type { Network } from './network.js'
import type { GossipSub, GossipsubMessage } from '@libp2p/gossipsub'
import type { Logger, PeerId, Stream, StreamHandler } from '@libp2p/interface'
import type { Registrar } from '@libp2p/interface-internal'
import type { Uint8ArrayList } from 'uint8arraylist'

export interface NewsTopicInit {
  pubsub: GossipSub
  topic: string
  /** @param author - the peer that signed the news, whoever passed it on */
  onNews: (author: string, news: MemberRecord) => void
  log: Logger
}

export class NewsTopic {
  readonly #init: NewsTopicInit

  constructor (init: NewsTopicInit) {
    this.#init = init
  }

  start (): void {
    this.#init.pubsub.addEventListener('gossipsub:message', this.#onMessage)
    this.#init.pubsub.subscribe(this.#init.topic)
  }

  stop (): void {
    this.#init.pubsub.removeEventListener('gossipsub:message', this.#onMessage)
    this.#init.pubsub.unsubscribe(this.#init.topic)
  }

  /** Best effort: tables are exchanged as well. */
  publish (news: MemberRecord): void {
    const { pubsub, topic, log } = this.#init
    pubsub.publish(topic, encodeRecord(news)).catch((err: unknown) => {
      // nobody listens yet, or the node is stopping
      log('could not publish news - %e', err)
    })
  }

  readonly #onMessage = (event: CustomEvent<GossipsubMessage>): void => {
    const { msg } = event.detail
    if (msg.topic !== this.#init.topic) return
    const news = decodeRecord(msg.data)
    if (news === undefined || msg.type !== 'signed') {
      this.#init.log.error('ignoring a message on %s that is no signed member record', msg.topic)
      return
    }
    this.#init.onNews(msg.from.toString(), news)
  }
}

export function newsTopicOf (cluster: string): string {
  return `/groupcache/${encodeURIComponent(cluster)}/news/${PROTOCOL_VERSION}`
}

/** Leaves out the groups if the record would be too long with them. The member is then taken to have every group. */
export function encodeRecord (record: MemberRecord): Uint8Array {
  const bytes = Buffer.from(JSON.stringify(record))
  return bytes.byteLength > MAX_RECORD_BYTES && record.groups !== undefined
    ? Buffer.from(JSON.stringify({ ...record, groups: undefined }))
    : bytes
}

const UTF8 = new TextDecoder()
/**
 * Re-encoding makes a record at most this many times longer: an invalid UTF-8 byte becomes three, and `1e15` sixteen
 * digits.
 */
const MOST_GROWTH = 4

/** @returns undefined for bytes that are no member record */
export function decodeRecord (bytes: Uint8Array): MemberRecord | undefined {
  if (bytes.byteLength > MAX_RECORD_BYTES) return undefined
  try {
    const record = parseRecord(JSON.parse(UTF8.decode(bytes)))
    if (record === undefined || !isPeerIdText(record.id)) return undefined
    // this node passes the record on, and re-encoded it may exceed the limit
    return bytes.byteLength > MAX_RECORD_BYTES / MOST_GROWTH && encodeRecord(record).byteLength > MAX_RECORD_BYTES
      ? undefined
      : record
  } catch {
    return undefined
  }
}

// Two members swap their member tables over a stream of its own: the asker sends its records, its
// own first, and closes; the answerer takes them in, and only then sends its own.
/** Limit for the bytes of a table that have arrived and are not read yet. */
const MAX_WAITING_BYTES = 1024 * 1024

export interface TableExchangeInit {
  protocol: string
  dialler: Dialler
  registrar: Registrar
  /** What this node sends, its own record first. */
  records: () => readonly MemberRecord[]
  /**
   * Awaited before this node sends its table: what it says of itself may depend on whom it meets first. Never rejects.
   */
  beforeTelling: (peer: PeerId) => Promise<void>
  /** Takes in what a peer sent, its own record first. */
  onRecords: (peer: PeerId, records: MemberRecord[]) => void
  network: Pick<Network, 'peer'>
  log: Logger
}

export class TableExchange {
  readonly #init: TableExchangeInit

  constructor (init: TableExchangeInit) {
    this.#init = init
  }

  get protocol (): string {
    return this.#init.protocol
  }

  async start (): Promise<void> {
    await this.#init.registrar.handle(this.#init.protocol, this.#onStream, {
      maxInboundStreams: MAX_TABLE_STREAMS,
      maxOutboundStreams: 32
    })
  }

  async stop (): Promise<void> {
    await this.#init.registrar.unhandle(this.#init.protocol)
  }

  /**
   * Swaps tables with a peer. `onRecords` has been called when it resolves.
   *
   * @param signal - ends the wait, and not the swap
   * @returns the peer's own record
   * @throws UnsupportedProtocolError when the peer is of another cluster or version
   * @throws ProtocolViolationError when it answers nonsense
   */
  async swap (peer: PeerId, signal?: AbortSignal): Promise<MemberRecord> {
    signal?.throwIfAborted()
    const { dialler, protocol, beforeTelling } = this.#init
    await beforeTelling(peer)
    return untilAborted(signal, dialler.openStream(peer, protocol).then(stream => this.#swapOn(stream, peer)))
  }

  async #swapOn (stream: Stream, peer: PeerId): Promise<MemberRecord> {
    const silence = AbortSignal.timeout(CONNECT_TIMEOUT)
    // a peer that does not answer this is frozen, or gone: the connection is of no use
    const onSilence = (): void => { this.#init.dialler.abortConnectionOf(stream, peer, silence.reason as Error) }
    silence.addEventListener('abort', onSilence, { once: true })
    try {
      return await cutOffAt(stream, silence, async () => {
        const answer = recordsOf(stream)
        await this.#sendRecords(stream)
        const records = await readRecords(answer, peer)
        this.#init.onRecords(peer, records)
        return records[0] as MemberRecord
      })
    } catch (err) {
      this.#init.network.peer(peer).logViolation(err)
      throw err
    } finally {
      // the timeout still fires after an answer
      silence.removeEventListener('abort', onSilence)
    }
  }

  async #sendRecords (stream: Stream): Promise<void> {
    await sendMessages(stream, this.#init.records().map(encodeRecord))
    await stream.close()
  }

  readonly #onStream: StreamHandler = async (stream, connection) => {
    const { network, log, beforeTelling, onRecords } = this.#init
    const peer = connection.remotePeer
    try {
      await cutOffAt(stream, AbortSignal.timeout(CONNECT_TIMEOUT), async () => {
        const records = await readRecords(recordsOf(stream), peer)
        await beforeTelling(peer)
        onRecords(peer, records)
        await this.#sendRecords(stream)
      })
    } catch (err) {
      network.peer(peer).logViolation(err)
      // a stream that was closed ends its source with an event, not an error
      log(
        'table exchange with %p failed - %e',
        peer,
        err instanceof Error ? err : new ConnectionLostError('the peer closed the stream')
      )
    }
  }
}

function recordsOf (stream: Stream): AsyncGenerator<Uint8ArrayList> {
  return messagesOf(stream, { maxDataLength: MAX_RECORD_BYTES, maxWaiting: MAX_WAITING_BYTES })
}

async function readRecords (source: AsyncGenerator<Uint8ArrayList>, peer: PeerId): Promise<MemberRecord[]> {
  const records: MemberRecord[] = []
  for await (const bytes of source) {
    const record = decodeRecord(bytes.subarray())
    if (record === undefined) {
      throw new ProtocolViolationError(`record ${records.length} of the table is no member record`)
    }
    if (records.push(record) > MAX_MEMBERS) {
      throw new ProtocolViolationError(`a table of more than ${MAX_MEMBERS} members`)
    }
  }
  const [first] = records
  // no violation: the peer may have died before it sent anything
  if (first === undefined) throw new ConnectionLostError('the peer closed the stream before its table had come')
  if (first.id !== peer.toString()) {
    throw new ProtocolViolationError(
      `expected a table that begins with the record of ${peer.toString()}, got that of ${first.id}`
    )
  }
  return records
}
