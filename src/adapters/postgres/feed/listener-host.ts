// Holds the listener of a process, if it has one, and remembers why the last one has failed.

import { messageOf, show } from '../../../cache/model/errors.ts'
import { Listener } from './listener.ts'
import { TICK } from './timing.ts'
import type { FeedStats } from '../../../cache/model/types/feed.ts'
import type { Catalog } from '../schema/catalog.ts'
import type { FeedAnswer, FeedContext, Proof, FeedQuestion } from './ports.ts'

/** For how long a member that could not open a stream leaves its place to others. */
const BACK_OFF = 4 * TICK

export class ListenerHost {
  /** How often a listener of this process has removed all results. */
  clears = 0
  /** Why the last stream could not be opened. */
  failure: Error | undefined
  readonly #context: FeedContext
  readonly #onStart: () => void
  #listener: Listener | undefined
  #failedAt = -Infinity
  #openedAt = -Infinity

  constructor (context: FeedContext, onStart: () => void) {
    this.#context = context
    this.#onStart = onStart
  }

  get isOpen (): boolean {
    return this.#listener !== undefined
  }

  get isTrusted (): boolean {
    return this.#listener?.isTrusted === true
  }

  get isStalled (): boolean {
    return this.#listener?.isStalled === true
  }

  get canListen (): boolean {
    return this.#context.clock.now() - this.#failedAt >= BACK_OFF
  }

  get role (): FeedStats['role'] {
    if (this.#listener?.isStreaming !== true) return 'none'
    return this.#listener.isLeading ? 'leader' : 'standby'
  }

  get problem (): string | undefined {
    const isOpening = this.#listener?.isStreaming === false
    return this.#listener?.problem ?? this.failure?.message ??
      (isOpening ? 'a new replication slot is waiting for the open write transactions to end' : undefined)
  }

  /** Opens a stream unless there is one, at most once a tick. */
  open (catalog: Catalog): void {
    const { clock, log } = this.#context
    if (this.isOpen || clock.now() - this.#openedAt < TICK) return
    this.#openedAt = clock.now()
    this.#listener = new Listener(this.#context, catalog, {
      onStart: () => {
        this.failure = undefined
        this.#onStart()
      },
      onClear: () => { this.clears++ },
      onEnd: (err, hasStarted) => {
        this.#listener = undefined
        if (this.failure === undefined) {
          const what = hasStarted ? 'has lost its stream' : 'cannot open a stream'
          const message = `the feed of the database ${show(catalog.name)} ${what}: ${messageOf(err)}`
          log.warn('GROUPCACHE_FEED_STREAM', message)
        }
        if (hasStarted) return
        this.failure = err
        this.#failedAt = clock.now()
      }
    })
  }

  async close (): Promise<void> {
    const listener = this.#listener
    this.#listener = undefined
    // a process that need not listen has no problem
    if (this.canListen) this.failure = undefined
    await listener?.close()
  }

  hear (proof: Proof | undefined): void {
    this.#listener?.hear(proof)
  }

  tick (version: string): void {
    this.#listener?.tick(version)
  }

  async answer ({ proof, request, version }: FeedQuestion): Promise<Omit<FeedAnswer, 'status'>> {
    this.hear(proof)
    try {
      return { proof: request && await this.#listener?.prove(request, version), problem: this.problem }
    } catch (err) {
      return { proof: undefined, problem: this.problem ?? messageOf(err) }
    }
  }
}
