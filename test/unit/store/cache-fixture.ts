// A cache with a clock that stands still, for the specs beside this file.

import { Entry } from '../../../src/store/entry.js'
import { GroupMemory } from '../../../src/store/group-memory.js'
import { Lease } from '../../../src/store/lease.js'
import { messagePack } from '../../../src/store/codec/message-pack.js'
import { hash32 } from '../../../src/cluster/ring/hash-ring.js'
import { FakeClock } from '../../support/fake-clock.js'
import type { Content } from '../../../src/store/group-memory.js'
import type { NewRing } from '../../../src/store/lease.js'
import type { Codec } from '../../../src/api/types/group.js'

/** Of copies. */
export const HOT_TTL = 100
export const KEEP = { keep: true }

export interface Options {
  maxBytes?: number
  hot?: false | { maxItems?: number, ttl?: number }
  codec?: Codec<unknown>
  staleWhileRevalidate?: number
  staleIfError?: number
  copies?: 1 | 2
  onOwned?: (key: string) => void
}

export interface Fixture {
  cache: GroupMemory<unknown>
  clock: FakeClock
  /** Reads at the clock's time. */
  owned: (key: string) => Entry<unknown> | undefined
  copy: (key: string) => Entry<unknown> | undefined
  /** As its new owner asks for it. */
  movedTo: (key: string) => Entry<unknown> | undefined
}

export function start ({ maxBytes = 1e6, hot, codec = messagePack(), staleWhileRevalidate = 0, staleIfError = 0, copies = 1, onOwned }: Options = {}): Fixture {
  const clock = new FakeClock()
  const cache = new KnownKeys({ clock, maxBytes, codec, staleWhileRevalidate, staleIfError, copies, onOwned, hot: hot === false ? false : { maxItems: 1_000, ttl: HOT_TTL, ...hot } })
  return {
    cache,
    clock,
    owned: key => cache.owned(key, clock.now()),
    copy: key => cache.copy(key, clock.now()),
    movedTo: key => {
      const entry = cache.forOwner(key, clock.now())
      return entry?.lease === undefined ? undefined : entry
    }
  }
}

export function content (size = 10, rest: Partial<Content> = {}): Content {
  const bytes = new Uint8Array(size)
  for (let i = 0; i < size; i++) bytes[i] = i * 7 + size
  return { bytes, ttl: Infinity, tags: [], ...rest }
}

/** Keys that were stored, by their place on the ring: a cache asks for the owner of a place. */
const stored = new Map<number, string>()

class KnownKeys extends GroupMemory<unknown> {
  override storeOwned (...args: Parameters<GroupMemory<unknown>['storeOwned']>): Entry<unknown> {
    return super.storeOwned(note(args[0]), args[1], args[2])
  }

  override storeCopy (...args: Parameters<GroupMemory<unknown>['storeCopy']>): Entry<unknown> {
    return super.storeCopy(note(args[0]), args[1], args[2])
  }

  override storeStandIn (...args: Parameters<GroupMemory<unknown>['storeStandIn']>): Entry<unknown> {
    return super.storeStandIn(note(args[0]), args[1], args[2])
  }

  override storeSecond (...args: Parameters<GroupMemory<unknown>['storeSecond']>): void {
    note(args[0].key)
    super.storeSecond(...args)
  }
}

function note (key: string): string {
  stored.set(hash32(key), key)
  return key
}

/** The owners of places on the ring, by the keys that are there. */
function ownerAt (owner: (key: string) => string | undefined): NewRing['ownerAt'] {
  return place => owner(stored.get(place) as string)
}

/** A ring on which this member is `self`. */
export function ring (owner: (key: string) => string | undefined, lease: (id: string) => Lease | undefined = () => undefined): NewRing {
  return { self: 'self', members: ['self', 'other', 'third'], ownerAt: ownerAt(owner), heirs: new Map(), lease, isSought: () => false, hasLeft: () => false, isTold: () => undefined }
}

export function cost (key: string, size: number): number {
  return new Entry(content(size).bytes).cost(key)
}

/** Under a lease of a member that holds as long as nobody ends it. */
export function underLease (peer = 'owner', until = Infinity): { keep: true, lease: Lease } {
  return { keep: true, lease: new Lease(peer, until) }
}

/** Uses of `bytes` are compared by what is in them: what is stored may lie elsewhere. */
export function hex (entry: Entry<unknown> | undefined): string | undefined {
  return entry === undefined ? undefined : Buffer.from(entry.bytes).toString('hex')
}
