// Has another member load a value. This member owns the key but has no loader; the other member has a loader, and may
// own no keys at all.
//
// 1. The owner gets a request for the key, and begins a load.
// 2. It sends GET 'load' to the asker, or to another member that loads, which calls its loader.
// 3. The owner keeps the value, and answers all who wait.
//
// The second step never joins a load that is under way there: the key may have been removed since that load began, and
// that member may be the last to hear of the removal.

import { GroupNotFoundError, OverloadedError, PeerUnreachableError, isLoadFailure, messageOf } from '../base/errors.js'
import { WAITS, type KeyOfGroup } from '../rpc/messages/read.js'
import { MAX_ASKED } from '../util/constants.js'
import { outsideButTraced } from '../util/outside.js'
import { NOTHING, separately, type Flight, type FlightResult } from './flights.js'
import type { LoadContext } from '../base/types/group.js'
import type { Abortable } from '../util/cancellation.js'
import type { GroupState } from './group-state.js'
import type { LoadTask } from './load-calls.js'
import type { Loader } from './loader.js'

export class RemoteLoaders<V> {
  private readonly group: GroupState<V>
  /** Maps a key to the member that is loading it. */
  private readonly loading = new Map<string, string>()

  constructor (group: GroupState<V>) {
    this.group = group
  }

  /** The task ends with NOTHING if no member has a loader, and fails if the loader did or no member could be asked. */
  load ({ flight, reason, done }: LoadTask<V>): void {
    const group = this.group
    const members = group.ring.loaders(reason.asker)
    const [first] = members
    if (first === undefined) {
      done(NOTHING)
      return
    }
    this.loadAt(flight, members).then(done, (err: unknown) => { done(undefined, err) })
    group.watchMaker(flight, first, asker => {
      this.loadAt(flight, group.ring.loaders(asker).filter(id => id !== first)).then(
        result => { if (result !== NOTHING) done(result) },
        (err: unknown) => { group.host.log('a hedged load failed - %e', err) }
      )
    })
    flight.onAsked?.(reason.asker)
  }

  private async loadAt (flight: Flight, members: readonly string[]): Promise<FlightResult> {
    const { name, memory, encoder, peers, clock, times, host } = this.group
    const { key } = flight
    const begunAt = clock.now()
    // only this member knows that it had evicted the value
    times.evicted.loaded(key, begunAt)
    let failure: Error | undefined
    for (const id of members.slice(0, MAX_ASKED)) {
      this.loading.set(key, id)
      try {
        const ask = memory.describe(key, clock.now(), 'expired') === undefined ? 'load' : 'reload'
        const value = await peers.network.peer(id).fetch(name, key, ask, { caller: flight })
        if (value === undefined) continue
        const { bytes, ttl, tags, format } = value
        if (!encoder.isReadable(format, bytes)) throw new Error(`${id} writes values of this group in another format`)
        times.took(clock.now() - begunAt)
        return { bytes, ttl, tags, isUncacheable: ttl === 0 && !value.mayKeep }
      } catch (err) {
        if (flight.isOver || isLoadFailure(err)) throw err
        if (err instanceof GroupNotFoundError) {
          this.group.ring.lacksGroup(id)
          continue
        }
        host.log('%s could not be asked to load a value - %e', id, err)
        const isTyped = err instanceof OverloadedError || err instanceof PeerUnreachableError
        failure = isTyped ? err : new PeerUnreachableError(id, messageOf(err), err)
      } finally {
        this.loading.delete(key)
      }
    }
    if (failure !== undefined) throw failure
    return NOTHING
  }

  /** Asks the member that loads `key` for this member which keys its load waits for. */
  waitsOf (key: string): Promise<KeyOfGroup[]> | undefined {
    const { name, peers } = this.group
    const id = this.loading.get(key)
    return id === undefined ? undefined : peers.network.peer(id).call(WAITS, { group: name, key }).catch(() => [])
  }
}

/**
 * Runs the loader for the owner of a key, which keeps the value and announces its removals.
 * @param hasStale - the owner has a stale value
 * @returns undefined if this member has no loader either
 */
export async function loadForOwner<V> (
  group: GroupState<V>,
  loader: Loader<V>,
  owner: string,
  key: string,
  hasStale: boolean,
  caller: Abortable
): Promise<FlightResult | undefined> {
  if (!group.hasLoader) return undefined
  const flight = group.loads.start(key, separately(key))
  const run = (stale?: OwnersStale<V>): void => {
    if (flight.isOver) return
    if (!group.hasLoader) flight.settle(NOTHING)
    else {
      loader.load({
        flight,
        reason: { isKnown: hasStale },
        enter: outsideButTraced(),
        previous: () => stale?.()?.previous,
        done: (result, err) => { flight.settle(result, err) }
      })
    }
  }
  const loading = flight.wait(caller)
  if (hasStale) void fetchStale(group, owner, flight).then(run)
  else run()
  const result = await loading
  return result === NOTHING ? undefined : result
}

/**
 * Returns the owner's stale value: as the loader's `previous` and, while `staleIfError` allows, as the answer in place
 * of an error. Undefined once the key, or a tag of the value, was removed, which may happen while a load waits or runs.
 */
type OwnersStale<V> =
  () => { previous: LoadContext<V>['previous'], ifError: FlightResult | undefined } | undefined

/** @returns undefined if the owner has no stale value, cannot be asked, or writes another format */
export async function fetchStale<V> (
  group: GroupState<V>,
  owner: string,
  flight: Flight
): Promise<OwnersStale<V> | undefined> {
  const { name, encoder, peers, clock } = group
  const { key } = flight
  const asking = peers.network.peer(owner).fetch(name, key, 'outdated', { caller: flight }).catch(() => undefined)
  const found = await group.unlessStalled(owner, asking)
  if (found === undefined || found === 'stalled' || !encoder.isReadable(found.format, found.bytes)) return undefined
  const since = clock.now() - found.ttl
  const stale = { bytes: found.bytes, tags: found.tags, ttl: 0 }
  const previous = { get value () { return group.decode(key, stale) }, get age () { return clock.now() - since } }
  return () => flight.mayKeep(stale.tags) ? { previous, ifError: found.mayKeep ? stale : undefined } : undefined
}
