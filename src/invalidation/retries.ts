// Asks the owners of some keys, or given members, until they have answered or no caller waits any more.

import { GroupNotFoundError } from '../base/errors.js'
import { LargePacketsLostError } from '../rpc/peer.js'
import { pause } from '../util/clock.js'
import { MAX_BATCH_KEYS, MAX_BATCH_UNITS } from '../util/constants.js'
import type { Hop } from '../rpc/wire/removal.js'
import type { ClusterView, Ports } from './ports.js'

/** Milliseconds between attempts to reach an owner. By then the ring may name another owner. */
const OWNER_RETRY_PAUSE = 250

/** A write is retried as long as one of its callers waits, and has not reached its deadline. */
export interface Caller {
  readonly isWaiting: () => boolean
  readonly deadline: number
}

/** Asks one member, for all or a part of the keys. */
type Attempt = (id: string, hop: Hop, keys: readonly string[]) => Promise<unknown>

/** The keys of one request to a member. */
interface KeyBatch { readonly id: string, readonly keys: readonly string[] }

/** The attempts of one write. No method rejects. */
export class Retries {
  /** The last error of each member that was not reached in the end. */
  readonly unreached = new Map<string, unknown>()
  readonly #ports: Ports
  readonly #group: string
  readonly #callers: readonly Caller[]

  constructor (ports: Ports, group: string, callers: readonly Caller[]) {
    this.#ports = ports
    this.#group = group
    this.#callers = callers
  }

  /** Sorts keys by their present owners. */
  byOwner (keys: readonly string[]): KeyBatch[] {
    return batchesOf(keys, key => ownerOf(this.#ports.view, this.#group, key))
  }

  atOwners (keys: readonly string[], ask: Attempt): Promise<unknown> {
    return Promise.all(this.byOwner(keys).map(batch => this.atOwner(batch, ask)))
  }

  atOwner (batch: KeyBatch, ask: Attempt): Promise<unknown> {
    return ask(batch.id, 'owner', batch.keys).catch((err: unknown) => this.#failOver(batch, ask, err))
  }

  /** Asks a member as long as it may hold values: not if it has left meanwhile, or keeps none. */
  async atMember (id: string, ask: () => Promise<unknown>): Promise<void> {
    const { view, lacksLease } = this.#ports
    while (view.has(id) && !lacksLease(id)) {
      try {
        await ask()
        return
      } catch (err) {
        if (this.#holdsNothing(id, err) || !await this.#mayRetry(id, err)) return
      }
    }
  }

  /** An owner that is gone, or lacks the group, holds nothing, so the next in line is asked at once. */
  async #failOver (failed: KeyBatch, ask: Attempt, err: unknown): Promise<void> {
    const { view } = this.#ports
    const retry = async ({ id, keys }: KeyBatch, err: unknown): Promise<void> => {
      if (await this.#mayRetry(id, err)) await this.atOwners(keys, ask)
    }
    if (!this.#holdsNothing(failed.id, err)) return retry(failed, err)
    const askNext = (hop: Hop, batch: KeyBatch): Promise<unknown> => ask(batch.id, hop, batch.keys)
      .catch((err: unknown) => {
        if (!(err instanceof GroupNotFoundError)) throw err
        // the successor lacks the group too, as during a deploy that introduces it; this node has the group
        return ask(view.self, 'forwarded', batch.keys)
      })
      .catch((err: unknown) => retry(batch, err))
    // an owner that has left the ring by now has no successor there: its keys have new owners
    const hasMoved = (key: string): boolean => ownerOf(view, this.#group, key) !== failed.id
    const successorOf = (key: string): string => view.ringOf(this.#group).successor(key) ?? view.self
    await Promise.all([
      ...this.byOwner(failed.keys.filter(hasMoved)).map(batch => askNext('owner', batch)),
      ...batchesOf(failed.keys.filter(key => !hasMoved(key)), successorOf).map(batch => askNext('forwarded', batch))
    ])
  }

  #holdsNothing (id: string, err: unknown): boolean {
    this.#ports.log('%s could not be asked to remove - %e', id, err)
    return this.#ports.network.peer(id).isGone || err instanceof GroupNotFoundError
  }

  /** Pauses after a failed attempt, or notes the member as unreached. */
  async #mayRetry (id: string, err: unknown): Promise<boolean> {
    const { clock, view } = this.#ports
    const mayRetry = !(err instanceof LargePacketsLostError) &&
      this.#callers.some(({ isWaiting, deadline }) => isWaiting() && clock.now() < deadline)
    if (!mayRetry) this.unreached.set(id, err)
    // the keys of a member that is off the ring have other owners already
    else if (view.has(id)) await pause(clock, OWNER_RETRY_PAUSE)
    return mayRetry
  }
}

/** The member that carries out the writes of a key: this one if the key has no owner. */
export function ownerOf (view: ClusterView, group: string, key: string): string {
  return view.ringOf(group).owner(key) ?? view.self
}

/** Sorts keys by member, into batches that each fit into a frame. */
function batchesOf (keys: readonly string[], memberOf: (key: string) => string): KeyBatch[] {
  const batches: KeyBatch[] = []
  const open = new Map<string, { id: string, keys: string[], units: number }>()
  for (const key of keys) {
    const id = memberOf(key)
    let batch = open.get(id)
    if (batch === undefined || batch.keys.length >= MAX_BATCH_KEYS || batch.units + key.length > MAX_BATCH_UNITS) {
      batch = { id, keys: [], units: 0 }
      batches.push(batch)
      open.set(id, batch)
    }
    batch.keys.push(key)
    batch.units += key.length
  }
  return batches
}
