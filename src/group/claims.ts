// The owner's side of claims. A claim lets a caller make a value itself: once for the whole cluster, as if the owner of
// the key had loaded it. See claimant.ts for the caller's side.
//
// 1. The claimant sends CLAIM, and the owner begins a flight of the key.
// 2. Whoever else claims the key waits for that flight.
// 3. The claimant makes the value, and sends it with SETTLE.
// 4. The owner stores the value, unless the key was removed since step 1. The flight completes.
//
// A claimant that fails, leaves the ring, or takes longer than loadTimeout ends the flight without a value; so does a
// removal, and a claimant that stalls while others wait, unless its claim is a lock. Then the next waiting claimant
// gets the claim, or the value that was set.

import { AbortError } from '@libp2p/interface'
import { NotMadeError, type ClaimedLoad, type Loads } from './loads.js'
import { newGrant, type ClaimAnswer, type ClaimId, type ClaimPurpose, type Settlement } from '../rpc/messages/read.js'
import type { Removal } from '../rpc/wire/removal.js'
import type { Flight } from './flights.js'
import type { GroupState } from './group-state.js'

class HolderStalledError extends NotMadeError {}

export class Claims<V> {
  /** Whether this member has ever granted a claim. */
  hasGranted = false
  private readonly group: GroupState<V>
  private readonly loads: Loads<V>
  /** The open claims. For `number`, see {@link CLAIM}. */
  private readonly granted = new Map<ClaimId, ClaimedLoad & { holder: string, number: number | undefined }>()

  constructor (group: GroupState<V>, loads: Loads<V>) {
    this.group = group
    this.loads = loads
  }

  /**
   * Gives a member the right to make the value of a key, once nobody else has that right.
   *
   * @param stream - the stream on which the holder asked
   */
  async grant (
    key: string,
    holder: string,
    purpose: ClaimPurpose = 'lock',
    stream?: { readonly isClosed: boolean },
    number?: number
  ): Promise<ClaimAnswer> {
    const group = this.group
    const { memory, loads, clock } = group
    const wasOwner = group.isOwner(key)
    let mayPassOn = purpose !== 'lock'
    for (;;) {
      const resyncing = group.resync(clock.now())
      if (resyncing !== undefined) await resyncing
      if (memory.describe(key, clock.now(), 'fresh') !== undefined) return 'look again'
      const flight = loads.joinable(key)
      if (flight === undefined) break
      if (flight.claim !== undefined && number !== undefined) {
        const granted = this.granted.get(flight.claim.id)
        if (granted?.number === number && granted.holder === holder) return flight.claim
      }
      flight.onAsked?.(holder)
      // If the load fails, or the claim ends without a value, the next claimant has its turn. A claim is passed on only
      // once, because a function that blocks the event loop would stall each claimant in turn.
      await flight.wait().catch((err: unknown) => { mayPassOn &&= !(err instanceof HolderStalledError) })
    }
    group.checkOpen()
    // 1. A member waits for the key.
    // 2. Its stream breaks, or its process restarts.
    // 3. It asks again. Its first request would get a claim that nobody knows of.
    if (stream?.isClosed === true || this.isAbsent(holder)) throw new AbortError('whoever claimed the key has left')
    // the key went to another member meanwhile, which now grants its claims
    if (wasOwner && !group.isOwner(key)) return 'look again'
    const now = clock.now()
    group.times.evicted.loaded(key, now)
    // ids are random, not counted: a process that restarted under the same peer id would take the result of an earlier
    // claim for that of a later claim
    const grant = newGrant(group.host.random(), memory.describe(key, now, 'expired') !== undefined)
    const { flight, contact } = this.loads.startClaim(key, purpose === 'hedge')
    flight.claim = grant
    this.hasGranted = true
    const timer = clock.setTimeout(() => { end(flight) }, group.settings.loadTimeout)
    this.granted.set(grant.id, { holder, number, flight, contact })
    if (mayPassOn) group.watchMaker(flight, holder, () => { flight.settle(undefined, new HolderStalledError()) })
    flight.join(result => {
      if (result !== undefined) group.times.took(clock.now() - now)
      this.granted.delete(grant.id)
      clock.clearTimeout(timer)
    })
    return grant
  }

  /** @returns whether this member keeps the value as its owner */
  settle (id: ClaimId, holder: string, made: Settlement['made']): boolean {
    const granted = this.granted.get(id)
    if (granted?.holder !== holder) return false
    const { flight } = granted
    if (made === undefined || !this.group.encoder.isReadable(made.format, made.bytes)) {
      end(flight)
      return false
    }
    const isKept = this.group.isOwner(flight.key) && flight.mayKeep(made.tags)
    this.loads.finish(granted, { ...made, bytes: new Uint8Array(made.bytes) })
    return isKept
  }

  /** Ends the claims of members that have gone. */
  endOfAbsent (): void {
    for (const { holder, flight } of this.granted.values()) if (this.isAbsent(holder)) end(flight)
  }

  /** Ends the claims on removed keys: their values would not be kept, so nobody should wait for them. */
  invalidate (removal: Removal): void {
    // the tags of a value are not known until it is made
    if (removal.kind === 'tag' || this.granted.size === 0) return
    // a key has several claims if a tag was removed between them
    const keys = removal.kind === 'all' ? undefined : new Set(removal.keys)
    for (const { flight } of this.granted.values()) if (keys?.has(flight.key) !== false) end(flight)
  }

  private isAbsent (holder: string): boolean {
    const { peers } = this.group
    return holder !== peers.self && !peers.members.has(holder)
  }
}

function end (flight: Flight): void {
  flight.settle(undefined, new NotMadeError('the value was claimed, and not made'))
}
