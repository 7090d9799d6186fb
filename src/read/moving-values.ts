// A group's part in moving values between members: previous owners, replicas, and new roles after a change of the ring.

import { FIRST_MOVED, further } from '../rpc/wire/ask.js'
import { Cancellation } from '../util/abort-signal.js'
import { FormerOwners } from './former-owners.js'
import { GroupState } from './group-state.js'
import { secondHere } from './second-copies.js'
import type { ServedGet } from '../rpc/served-get.js'
import type { MovedAsk } from '../rpc/wire/ask.js'
import type { SentValue } from '../store/group-memory.js'
import type { ReplicaLease } from '../store/lease.js'
import type { PreviousValues, TransferHooks } from './peers.js'

export class MovingValues<V> extends GroupState<V> {
  doubtSince = Infinity
  #sortedBy = this.peers.past.mark
  #isAlone = this.peers.members.ids.length <= 1
  #takenOver = 0
  readonly #former = new FormerOwners({
    name: this.name,
    peers: this.peers.past,
    clock: this.clock,
    log: this.host.log,
    encoder: this.encoder,
    settings: this.settings
  })

  override readonly transfer: TransferHooks = ((group): TransferHooks => ({
    fetch: keys => this.#former.mayHold || this.hasCopies || this.memory.moved > 0 ? this.#fetch(keys) : undefined,
    serve: async request => { await Promise.all(request.keys.map((_, i) => this.#serve(request, i))) },
    stored: key => { this.peers.past.stored(key) },
    replicated: key => this.hasCopies ? this.peers.past.copied(key) : undefined,
    configured: () => {
      if (this.hasCopies) for (const { key } of this.memory.keys(false)) this.peers.past.stored(key)
    },
    get takenOver () {
      return group.#takenOver
    },
    get hasAnswered () {
      return group.hasCopies
    }
  }))(this)

  async #fetch (keys: readonly string[]): Promise<PreviousValues> {
    await this.#former.whenKnown()
    return Promise.all(
      keys.map(async key => {
        const owner = this.remoteOwner(key)
        const here = await this.#replica(key, owner)
        const caller = new Cancellation()
        const value =
          here ??
          (await (owner === undefined
            ? this.#former.fetch(key, FIRST_MOVED, caller)
            : this.#former.fetchSecond(key, caller)))
        if (value !== undefined) this.#takenOver++
        return value && { bytes: value.bytes, ttl: value.ttl, tags: value.tags, isHeld: here !== undefined }
      })
    )
  }

  async #replica (key: string, owner?: string): Promise<PreviousValues[number]> {
    const entry = await secondHere({ cache: this.memory, peers: this.peers.past, clock: this.clock }, key, owner)
    return entry && { bytes: entry.bytes, tags: entry.tags, ttl: entry.ttl(this.clock.now()) }
  }

  async #serve (request: ServedGet, index: number): Promise<void> {
    const { memory, clock } = this
    const key = request.keys[index] as string
    const isSecond = request.ask === 'second'
    const next = isSecond ? undefined : further(request.ask as MovedAsk)
    const value = memory.peek(key, clock.now(), isSecond ? 'fresh' : 'forOwner') ??
      (isSecond || memory.hasReplica(key)
        ? await this.#replica(key) ?? memory.peek(key, clock.now(), 'owned')
        : next && await this.#former.fetch(key, next, new Cancellation()))
    request.answer(
      index,
      value && { ...value, lease: undefined as never, format: this.encoder.format, mayKeep: false, isPopular: false }
    )
  }

  heldFor (owner: string, ring: number, most: number): readonly number[] | undefined {
    if (ring !== this.#sortedBy || ring !== this.peers.past.mark || !this.peers.fence.isOpen(this.clock.now())) {
      return undefined
    }
    const hashes = this.memory.movedTo(owner)
    return hashes.length > most ? undefined : hashes
  }

  get served (): number {
    return this.counts.serverGets
  }

  get hasCopies (): boolean {
    return this.settings.copies === 2
  }

  get isSettled (): boolean {
    return this.#former.isSettled
  }

  takeOver (value: SentValue, format: string): boolean {
    const now = this.clock.now()
    if (!this.encoder.isReadable(format, value.bytes) || !this.isOwner(value.key)) return false
    if (this.memory.describe(value.key, now, 'owned') !== undefined) return true
    this.memory.put(value.key, value, now, 'owned')
    this.#takenOver++
    return true
  }

  async adopt (keys: readonly string[], from: string): Promise<boolean[]> {
    const isHere = (key: string): boolean => this.memory.describe(key, this.clock.now(), 'owned') !== undefined
    const wanted = keys.filter(key => this.isOwner(key) && !isHere(key))
    await Promise.all(
      wanted.map(async key => {
        const owner = this.peers.past.formerOwner(key, from)
        const mayTake = await this.peers.past.takeOverCheck(owner, this.name, key, 500)
        const value = await this.peers.network
          .peer(from)
          .fetch(this.name, key, 'moved', { timeout: 1_000 })
          .catch(() => {})
        if (value !== undefined && mayTake?.(value.tags) === true) {
          this.takeOver({ ...value, key, age: 0 }, value.format)
        }
      })
    )
    return keys.map(isHere)
  }

  keepSecond (value: SentValue, format: string, lease: ReplicaLease, isHeir: boolean): void {
    if ((this.hasCopies || isHeir) && this.encoder.isReadable(format, value.bytes)) {
      this.memory.storeSecond(value, lease)
    }
  }

  inherit (isTold: boolean): void {
    if (this.memory.secondItems > 0 || this.doubtSince !== Infinity) this.#reassign(isTold)
  }

  onRingChange (keepsKeys = false): void {
    this.#former.onRingChange(keepsKeys)
    this.#reassign()
  }

  onTakeOverEnd (): void {
    this.memory.endTakeOver(key => this.peers.past.second(key) === this.peers.self)
  }

  #reassign (isTold?: boolean): void {
    const peers = this.peers.past
    this.#sortedBy = peers.mark
    this.doubtSince = Infinity
    const wasAlone = this.#isAlone
    this.#isAlone = peers.members.length <= 1
    const hasMoving = this.memory.count('moving') > 0
    this.memory.reassign({
      self: peers.self,
      get members () { return peers.members },
      ownerAt: peers.ownersNow(),
      lease: id => peers.network.peer(id).lease,
      isSought: id => !wasAlone && peers.network.peer(id).isSought === true,
      hasLeft: id => peers.hasLeft(id),
      isNotified: since => {
        if (isTold === undefined) this.doubtSince = Math.min(this.doubtSince, since)
        return isTold
      }
    })
    if (hasMoving) this.memory.sweep()
  }
}
