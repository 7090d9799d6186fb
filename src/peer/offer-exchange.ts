// A member offers keys to their new owner, over a separate stream. Each message names keys of one
// group. The new owner fetches the values, and then answers which of the keys it has.

import { pipe } from 'it-pipe'
import { FEW_KEYS, MAX_OFFER_KEYS, MAX_OFFER_MESSAGE_BYTES, MAX_OFFER_STREAMS, MAX_WAITING_OFFER_BYTES, TAKE_OVER_WINDOW } from '../constants.js'
import { ConnectionLostError, GroupNotFoundError, OverloadedError, ProtocolViolationError } from '../errors.js'
import { cutOffAt, messagesOf, sendTo } from './streams.js'
import { FieldReader, FieldWriter } from '../wire/frames.js'
import type { Network } from './network.js'
import type { Share } from './fair-turns.js'
import type { Dialler } from './dialler.js'
import type { Logger, PeerId, Stream, StreamHandler } from '@libp2p/interface'
import type { Registrar } from '@libp2p/interface-internal'

/** Keys of one group that another member owns now. */
export interface Offer { readonly group: string, readonly keys: readonly string[] }

/** For each key whether the member has it now; undefined when it does not have the group. */
export type Taken = readonly boolean[] | undefined

export interface OfferExchangeInit {
  protocol: string
  dialler: Dialler
  registrar: Registrar
  /** Takes over those offered keys that belong to this node. Rejects with GroupNotFoundError, or when this node takes nothing from that peer. */
  take: (peer: PeerId, offer: Offer) => Promise<boolean[]>
  network: Pick<Network, 'peer' | 'turns'>
  log: Logger
}

/** Milliseconds that it costs to take over one of many values. */
const KEY_CHARGE = 0.01
const NO_GROUP = 0
const ANSWERED = 1

export class OfferExchange {
  readonly #init: OfferExchangeInit

  constructor (init: OfferExchangeInit) {
    this.#init = init
  }

  async start (): Promise<void> {
    await this.#init.registrar.handle(this.#init.protocol, this.#onStream, { maxInboundStreams: 32, maxOutboundStreams: 32 })
  }

  async stop (): Promise<void> {
    await this.#init.registrar.unhandle(this.#init.protocol)
  }

  /** Makes offers to a peer, one after the other. Rejects when it does not answer, or `signal` aborts. */
  async offer (peer: PeerId, offers: readonly Offer[], onTaken: (offer: Offer, taken: Taken) => void, signal: AbortSignal): Promise<void> {
    const stream = await this.#init.dialler.openStream(peer, this.#init.protocol, { signal })
    await cutOffAt(stream, signal, async () => {
      let answered = 0
      const answers = messagesOf(stream, { maxDataLength: 1 + MAX_OFFER_KEYS, maxWaiting: MAX_WAITING_OFFER_BYTES })
      const read = async (): Promise<void> => {
        for await (const answer of answers) {
          const offer = offers[answered++]
          if (offer === undefined) throw new ProtocolViolationError('an answer to no offer')
          onTaken(offer, decodeTaken(answer.subarray(), offer.keys.length))
        }
      }
      await Promise.all([pipe(offers, encodeOffers, sendTo(stream)), read()])
      if (answered < offers.length) throw new ConnectionLostError(`${answered} of ${offers.length} offers were answered`)
    })
  }

  readonly #onStream: StreamHandler = async (stream, connection) => {
    const { network, log } = this.#init
    const peer = connection.remotePeer
    const from = network.peer(peer)
    const { account } = from
    if (!from.grants('offers') || account.offers >= MAX_OFFER_STREAMS) {
      stream.abort(new OverloadedError(`${account.offers} streams for offers are open`))
      return
    }
    account.offers++
    try {
      await cutOffAt(stream, AbortSignal.timeout(TAKE_OVER_WINDOW), () => this.#take(stream, peer, account.offerShare))
    } catch (err) {
      from.noteViolation(err)
      log('what %p offers is not taken any more - %e', peer, err)
    } finally {
      account.offers--
    }
  }

  /** Handles one offer after the other. Later offers are buffered, and when the buffer is full the stream is paused. */
  async #take (stream: Stream, peer: PeerId, share: Share): Promise<void> {
    const isOpen = (): boolean => stream.status === 'open'
    const takeIn = (offer: Offer): Promise<boolean[]> => this.#takeInTurns(peer, offer, share, isOpen)
    await pipe(
      messagesOf(stream, { maxDataLength: MAX_OFFER_MESSAGE_BYTES, maxWaiting: MAX_WAITING_OFFER_BYTES }),
      async function * (messages) { for await (const message of messages) yield await answerTo(decodeOffer(message.subarray()), takeIn) },
      sendTo(stream)
    )
  }

  /** Takes a few keys at a time, in the peer's turns. Rejects with the first failure. */
  async #takeInTurns (peer: PeerId, { group, keys }: Offer, share: Share, isOpen: () => boolean): Promise<boolean[]> {
    const { take, network: { turns } } = this.#init
    const parts: Array<Promise<boolean[]>> = []
    let [next, isWanted] = [0, true]
    await new Promise<void>(resolve => {
      turns.wait(share, () => {
        do {
          const part = take(peer, { group, keys: keys.slice(next, next += FEW_KEYS) })
          // a failed part fails the whole offer, once this loop has ended
          part.catch(() => { isWanted = false })
          parts.push(part)
          turns.charge(FEW_KEYS * KEY_CHARGE)
        } while (next < keys.length && !turns.isOver)
        const isLeft = next < keys.length && isWanted && isOpen()
        if (!isLeft) resolve()
        return isLeft
      })
    })
    return (await Promise.all(parts)).flat()
  }
}

async function answerTo (offer: Offer, take: (offer: Offer) => Promise<boolean[]>): Promise<Uint8Array> {
  try {
    return Uint8Array.of(ANSWERED, ...(await take(offer)).map(Number))
  } catch (err) {
    if (err instanceof GroupNotFoundError) return Uint8Array.of(NO_GROUP)
    throw err
  }
}

/** @throws ProtocolViolationError */
export function decodeTaken (answer: Uint8Array, keys: number): Taken {
  if (answer.length === 1 && answer[0] === NO_GROUP) return undefined
  if (answer.length !== 1 + keys || answer[0] !== ANSWERED) throw new ProtocolViolationError(`expected an answer of 1 + ${keys} bytes to an offer of ${keys} keys, got one of ${answer.length}`)
  return [...answer.subarray(1)].map(byte => byte === 1)
}

function * encodeOffers (offers: Iterable<Offer>): Generator<Uint8Array> {
  for (const offer of offers) yield encodeOffer(offer)
}

export function encodeOffer ({ group, keys }: Offer): Uint8Array {
  const fields = new FieldWriter().shortText(group).u16(keys.length)
  for (const key of keys) fields.text(key)
  return fields.bytes
}

/** @throws ProtocolViolationError */
export function decodeOffer (message: Uint8Array): Offer {
  const fields = new FieldReader(Buffer.from(message.buffer, message.byteOffset, message.byteLength), 0)
  const group = fields.shortText()
  const count = fields.u16()
  if (count > MAX_OFFER_KEYS) throw new ProtocolViolationError(`an offer of ${count} keys, more than ${MAX_OFFER_KEYS}`)
  const keys = Array.from({ length: count }, () => fields.text())
  fields.end()
  return { group, keys }
}
