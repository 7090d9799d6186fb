// Opens a stream to a peer: on a direct connection, or through a third member that reaches both.

import { within } from '../util/clock.js'
import { messageOf } from '../api/errors.js'
import { Concurrency } from '../util/limits.js'
import { isRefusal } from '../transport/error-texts.js'
import type { Clock } from '../util/clock.js'
import type { Reach } from '../cluster/membership/reach.js'
import type { Hearsay } from '../cluster/membership/context.js'
import type { Dialler } from './dialler.js'
import type { Relay } from './relay.js'
import type { Logger, PeerId, Stream } from '@libp2p/interface'

export interface WaysInit {
  /** See {@link LinkSettings.protocols}. */
  protocols: string[]
  dialler: Pick<Dialler, 'openStream' | 'isCrowded'>
  reach: Pick<Reach, 'way' | 'hearers' | 'noteApart'>
  /** Undefined = this node uses no relays. */
  relay: Pick<Relay, 'open'> | undefined
  peerId: (id: string) => PeerId
  clock: Clock
  log: Logger
}

/** A stream for requests. @param via - the member that relays it; undefined = it is on a direct connection */
export interface Way { readonly stream: Stream, readonly via?: string | undefined }

/** Milliseconds after which this node also looks for a relay. A handshake takes less, unless both sides are busy. */
const PATIENCE = 500
/**
 * How many searches for a relay may run at once only because a dial is slow: when many members start on one machine,
 * all dials are slow.
 */
const MAX_LOOKING = 2
/** Names of errors that no relay helps with: the peer was reached, or is not meant to be. */
const FINAL = new Set([
  'UnsupportedProtocolError',
  'HandshakeRefusedError',
  'PeerUnreachableError',
  'NotStartedError',
  'TooLateError'
])

export class Ways {
  readonly #init: WaysInit
  readonly #looking = new Concurrency(MAX_LOOKING)

  constructor (init: WaysInit) {
    this.#init = init
  }

  /**
   * Opens a stream directly or through a relay, whichever succeeds first. An error says that the peer's host refuses
   * only if no other member hears the peer.
   *
   * @param onDirect - called when a relay was taken, and the direct connection, which is better, turns out to work
   * after all
   */
  async open (peer: PeerId, timeout: number, onDirect: () => void): Promise<Way> {
    const { dialler, protocols, reach, clock } = this.#init
    const id = peer.toString()
    const search = { isOver: false }
    const wantedUntil = clock.now() + 2 * timeout
    // 1. the dial waits for its turn; 2. one stream after the other is given up, or relayed; 3. all of them open at
    //    once, and the peer refuses this node for that
    const onConnected = (): void => { if (search.isOver || clock.now() > wantedUntil) throw new TooLateError() }
    const direct = dialler.openStream(peer, protocols, { timeout, onConnected }).then((stream): Way => ({ stream }))
    const outcome = direct.then(
      () => 'open' as const,
      (err: unknown) => (FINAL.has((err as Error).name) ? ('final' as const) : ('failed' as const))
    )
    const isKnown = reach.way(id) !== undefined
    const wait = (): Promise<Awaited<typeof outcome> | 'late'> =>
      within(clock, PATIENCE, outcome, () => 'late' as const)
    let soon = isKnown ? 'late' : await wait()
    const isSlow = soon === 'late' && !isKnown
    // a crowded process keeps waiting: its search for a relay would ask all members, and have each of them dial
    if (isSlow) while (soon === 'late' && dialler.isCrowded) soon = await wait()
    if (soon === 'open' || soon === 'final') return direct
    const look = (): Promise<Way> => this.#goRound(id, search)
    const round = isSlow ? this.#looking.run(look) : look()
    try {
      const way = await Promise.any([direct, round])
      search.isOver = true
      this.#settle(id, way, { direct, round }, onDirect)
      return way
    } catch (err) {
      const [failure, noWay] = (err as AggregateError).errors as [unknown, NoWayError]
      if (!isRefusal(failure) || noWay.hearsay === 'silent') throw failure
      // no `cause`: a refusal in it would make the peer count as gone
      throw new Error(`${messageOf(failure)}, but ${noWay.message}`)
    }
  }

  /** Aborts the stream of the slower way, and reports whether the direct connection works. */
  #settle (
    id: string,
    { via }: Way,
    { direct, round }: { direct: Promise<Way>; round: Promise<Way> },
    onDirect: () => void
  ): void {
    const { reach } = this.#init
    if (via === undefined) round.then(({ stream }) => { stream.abort(new Error('there is a shorter way')) }, () => {})
    else {
      direct.then(({ stream }) => {
        stream.abort(new Error('it was opened too late'))
        onDirect()
      }, (err: unknown) => {
        if (err instanceof TooLateError) onDirect()
        else reach.noteApart(id, via)
      })
    }
  }

  /** Opens a stream through the first member that reaches the peer and relays streams. @throws NoWayError */
  async #goRound (id: string, search: { readonly isOver: boolean }): Promise<Way> {
    const { reach, relay, peerId, log } = this.#init
    const hearers = reach.hearers(id)
    let isHeard = false
    while (!search.isOver) {
      const next = await hearers.next()
      if (next.done === true) throw new NoWayError(isHeard ? 'heard' : next.value)
      isHeard = true
      try {
        if (relay !== undefined) return { stream: await relay.open(peerId(next.value), id), via: next.value }
      } catch (err) {
        log('%s does not lead to %s - %e', next.value, id, err)
      }
    }
    throw new NoWayError('unknown')
  }
}

class TooLateError extends Error {
  override name = 'TooLateError'
  override message = 'the connection came when nobody waited for the stream any more'
}

class NoWayError extends Error {
  readonly hearsay: Hearsay

  constructor (hearsay: Hearsay) {
    super(
      hearsay === 'heard'
        ? 'others hear it'
        : hearsay === 'silent'
          ? 'nobody else hears it'
          : 'not all others say whether they hear it'
    )
    this.hearsay = hearsay
  }
}
