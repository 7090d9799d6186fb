// Passes a client's request on to the owner of its key. The member asks the owner through a special group, whose keys are
// questions, and whose loader answers them at the owner. Nothing is kept in that group.
//
//   client ──► this member ──► the owner of the key: joins a request to the origin that is under way, or makes one with the client's headers
//                         ◄── the answer, for this client alone; or: the group has it now
//
// Members of protocol 1.0 do not have the group, and tell no figures: that is how they are recognised.

import { bytes } from '../codec/built-in.js'
import { MAX_KEY_BYTES, RELAY_GROUP, TURNS_GROUP } from '../constants.js'
import { ofProcess } from '../tables/of-process.js'
import type { Fields } from './headers.js'
import type { GroupcacheService } from '../groupcache.js'
import type { Group } from '../interface/group.js'
import type { Groupcache } from '../interface/groupcache.js'

export interface RelayedRequest {
  key: string
  method: string
  headers: Fields
  timeout: number
}

interface RelayedGroup {
  group: Group<Uint8Array>
  /** Answers a question of another member. */
  answer: (question: RelayedRequest, signal: AbortSignal) => Promise<Uint8Array>
  /** Called when a member of protocol 1.0 turns out to have this group as well. */
  onOldMember: () => void
}

/** How many spellings of a question are tried, per member, to find one that the ring assigns to the key's owner. */
const TRIES = 20
/** Milliseconds between looks at a member that has joined: it may not have opened its door yet. */
const LOOKS = [0, 1_000, 2_000, 4_000, 8_000, 16_000, 32_000]

const relays = ofProcess('relays', () => new WeakMap<Groupcache, OwnerRelay>())

/** The relay of a member. All its doors share it. */
export function relayOf (cache: Groupcache): OwnerRelay {
  const relay = relays.get(cache) ?? new OwnerRelay(cache)
  relays.set(cache, relay)
  return relay
}

const turns = new WeakMap<Groupcache, Group<unknown>>()

/** Returns a group that keeps nothing and serves as a cluster-wide lock. A conditional change claims a key in it, and other conditional changes of that key wait. */
export function turnsOf (cache: Groupcache): Group<unknown> {
  const group = turns.get(cache) ?? cache.group(TURNS_GROUP)
  turns.set(cache, group)
  return group
}

export class OwnerRelay {
  readonly #cache: Groupcache
  readonly #group: Group<Uint8Array>
  readonly #served = new Map<string, RelayedGroup>()
  /** The kind of each member, by peer id. A member without an entry has not been checked yet. */
  readonly #kinds = new Map<string, 'old' | 'without a door' | 'of today'>()
  #timer: NodeJS.Timeout | undefined
  #asked = 0

  constructor (cache: Groupcache) {
    this.#cache = cache
    this.#group = cache.group<Uint8Array>(RELAY_GROUP, {
      codec: bytes(),
      hot: false,
      loadTimeout: 2 ** 31 - 1,
      loadLocallyOnLoadError: false,
      load: (question, { signal, setTtl }) => {
        setTtl(0)
        const [, , name, key, method, headers, timeout] = JSON.parse(question) as [number, string, string, string, string, Fields, number]
        const served = this.#served.get(name)
        if (served === undefined) throw new Error(`no door here serves the group ${JSON.stringify(name)}`)
        return served.answer({ key, method, headers, timeout }, signal)
      }
    })
    cache.addEventListener('member:join', () => { this.#lookSoon(0) })
    this.#lookSoon(0)
  }

  serve (served: RelayedGroup): void {
    this.#served.set(served.group.name, served)
  }

  /** Whether members of protocol 1.0 have side doors, or may have. */
  get isMixed (): boolean {
    return this.#cache.members.some(({ self, peerId }) => !self && (this.#kinds.get(peerId.toString()) ?? 'old') === 'old')
  }

  /** Asks the owner of a key. @returns undefined when the question is too long for that */
  async ask (group: Group<Uint8Array>, { key, method, headers, timeout }: RelayedRequest, signal: AbortSignal): Promise<Uint8Array | undefined> {
    const owner = group.owner(key).peerId
    // makes each question different, so that no two clients share an answer
    const id = `${this.#cache.peerId.toString()}/${this.#asked++}`
    const rest = JSON.stringify([id, group.name, key, method, headers, timeout]).slice(1)
    if (Buffer.byteLength(rest) > MAX_KEY_BYTES - 16) return undefined
    for (let i = 0; i < TRIES * this.#cache.members.length; i++) {
      const question = `[${i},${rest}`
      if (this.#group.owner(question).peerId.equals(owner)) return this.#group.get(question, { timeout, signal })
    }
    return undefined
  }

  #lookSoon (at: number): void {
    clearTimeout(this.#timer)
    const delay = LOOKS[at]
    if (delay !== undefined) this.#timer = setTimeout(() => { void this.#look().then(isDone => { if (!isDone) this.#lookSoon(at + 1) }) }, delay).unref()
  }

  /** Checks which members have the relay group. @returns whether all have it */
  async #look (): Promise<boolean> {
    const ids = this.#cache.members.filter(({ self }) => !self).map(({ peerId }) => peerId.toString())
    if (ids.every(id => this.#kinds.get(id) === 'of today')) return true
    const [withoutRelay, ...without] = await Promise.all([this.#group, ...[...this.#served.values()].map(({ group }) => group)].map(whoLacks))
    // this member has been stopped
    if (withoutRelay === undefined) return true
    // a member of today may have a door's group without a door, such as a script that removes keys
    const areOld = await Promise.all(ids.map(async id => withoutRelay.has(id) && without.some(others => others?.has(id) === false) && !await tellsFigures(this.#cache, id)))
    for (const [at, id] of ids.entries()) {
      const kind = !withoutRelay.has(id) ? 'of today' : areOld[at] === true ? 'old' : 'without a door'
      if (kind === 'old' && this.#kinds.get(id) !== 'old') for (const { onOldMember } of this.#served.values()) onOldMember()
      this.#kinds.set(id, kind)
    }
    for (const id of this.#kinds.keys()) if (!ids.includes(id)) this.#kinds.delete(id)
    return ids.every(id => this.#kinds.get(id) === 'of today')
  }
}

/** Whether a member answers a request that protocol 1.0 lacks. False, too, if an application passes its own implementation of the cache. */
async function tellsFigures (cache: Groupcache, id: string): Promise<boolean> {
  const { figuresOf } = cache as Partial<Pick<GroupcacheService, 'figuresOf'>>
  return await figuresOf?.call(cache, id, { past: false, keys: [] }).catch(() => undefined) !== undefined
}

/** Peer ids of members that do not have a group, or do not answer; undefined when this member has been stopped. */
async function whoLacks (group: Group<Uint8Array>): Promise<Set<string> | undefined> {
  try {
    return new Set((await group.locate('')).unknown.map(({ peerId }) => peerId.toString()))
  } catch {
    return undefined
  }
}
