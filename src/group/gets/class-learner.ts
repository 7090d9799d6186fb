// Serves a caller whose cached value has an instance of a class that this process has not seen, if the caller can make
// the value. The function or loader then runs here, without a turn, and the codec learns the class from its result.
//
//   the class is known now ──► the cached value, like everybody else
//   it is still unknown ─────► the own result: another build made the cached one. It replaces the entry in this member
//   the run has failed ──────► the cached value, with plain objects in place of those instances
//
// From then on, a value with that other build's class counts as one of another version: the caller seeks a variant.

import { show } from '../../base/errors.ts'
import { isValidKey } from '../../base/validation.ts'
import { variantOf } from '../../base/variants.ts'
import { within } from '../../util/clock.ts'
import { DEFAULT_HEDGE } from '../../util/constants.ts'
import { warnOnce } from '../../util/warnings.ts'
import { NO_TURN, Unshared, type Makers } from '../turns/makers.ts'
import { GetFlight } from './get-flight.ts'
import type { Entry } from '../../memory/types.ts'
import type { FlightResult } from '../flights.ts'
import type { GroupState } from '../group-state.ts'
import type { MakeOffer } from '../turns/offer.ts'

/** The key to seek instead, if a value has a class of another build. All who lack that class compute the same. */
export function classVariantOf<V> (group: GroupState<V>, key: string, bytes: Uint8Array): string | undefined {
  const id = group.encoder.learned?.foreignIn(bytes)
  const variant = id === undefined ? undefined : variantOf(key, id)
  return variant !== undefined && isValidKey(variant) ? variant : undefined
}

export class ClassLearner<V> {
  private readonly group: GroupState<V>
  private readonly makers: Makers<V>
  /** The runs in progress, by key. Other callers wait for the oldest, which will probably bring their classes too. */
  private readonly runs = new Map<string, Promise<unknown>>()

  constructor (group: GroupState<V>, makers: Makers<V>) {
    this.group = group
    this.makers = makers
  }

  /** Call this when a caller gets a value without its classes, because making it here has failed. */
  warnOfFailure (): void {
    const { name } = this.group
    const message = `group ${show(name)}: a cached value has an instance of a class that this process has not ` +
      'seen, and making the value here has failed: callers get a plain object, without methods and decorators'
    warnOnce('GROUPCACHE_CLASS_INSTANCE', message, `${name} unseen`)
  }

  /**
   * Starts a flight that ends with the result to use in place of `cached`.
   * @param isNested - the caller is a load, perhaps that very run. So it waits only for a run of its own key
   */
  start (key: string, cached: FlightResult, offer: MakeOffer, isNested: boolean): GetFlight {
    // it was decoded without the class
    cached.decoded = undefined
    const flight = new GetFlight(this.group.gets, key, 'learn')
    flight.offer = offer
    // it exists before any wait, so that the callers of one key share the run that the first of them starts
    const get = new GetFlight(this.group.gets, key, 'learn')
    get.isCounted = false
    get.offer = offer
    flight.whenAborted(reason => { get.abort(reason) })
    this.choose(flight, get, cached, isNested).then(result => {
      get.settle(result)
      flight.settle(result)
    }, (err: unknown) => { flight.abort(err as Error) })
    return flight
  }

  private async choose (
    flight: GetFlight, get: GetFlight, cached: FlightResult, isNested: boolean
  ): Promise<FlightResult> {
    const { clock, encoder, memory } = this.group
    const { key } = flight
    const other = isNested ? this.runs.get(key) : this.runs.values().next().value
    // the wait is limited, because the caller may hold a lock or connection that the other run needs
    if (other !== undefined) await within(clock, DEFAULT_HEDGE, other, () => {})
    if (flight.isOver || !encoder.lacksClass(key, cached.bytes)) return cached
    const held = memory.peek(key, clock.now(), 'fresh')
    if (held !== undefined && !encoder.lacksClass(key, held.bytes)) return held
    if (other !== undefined && classVariantOf(this.group, key, cached.bytes) !== undefined) return cached
    const running = this.run(get)
    if (!this.runs.has(key)) this.runs.set(key, running.then(() => this.runs.delete(key)))
    const { made, isShared } = await running
    if (made !== undefined) encoder.learned?.noteRun(key, cached.bytes)
    if (flight.isOver || !encoder.lacksClass(key, cached.bytes)) return cached
    if (made === undefined) {
      this.warnOfFailure()
      return cached
    }
    if (held !== undefined && isShared && flight.mayKeep(made.tags)) this.replace(key, held, made)
    return made
  }

  private run (get: GetFlight): Promise<{ made: FlightResult | undefined, isShared: boolean }> {
    return new Promise(resolve => {
      get.join((made, err) => {
        const isOwn = err instanceof Unshared && err.candidate === get.offer?.candidate
        resolve({ made: isOwn ? err.result : made, isShared: !isOwn })
      })
      this.makers.take(get, NO_TURN)
    })
  }

  /** The own result takes over the role and the lease of the entry, so every removal of the key reaches it. */
  private replace (key: string, before: Entry, made: FlightResult): void {
    const { memory, clock } = this.group
    const now = clock.now()
    const entry = memory.describe(key, now, 'fresh')
    if (entry === undefined || entry.lease !== before.lease || made.ttl <= 0) return
    const { role, lease, ttl } = entry
    if (role === 'moving' || role === 'replica') return
    memory.remove(key)
    memory.put(key, made, now, role, lease, now + ttl)
  }
}
