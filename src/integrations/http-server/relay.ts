// Passes a client's request on to the owner of its key. The member asks the owner through a special group, whose keys
// are questions, and whose loader answers them at the owner. Nothing is kept in that group.
//
//   client ──► this member ──► the owner of the key: joins a request to the origin that is under way, or makes one with
//   the client's headers ◄── the answer, for this client alone; or: the group has it now

import { bytes } from '../internals.js'
import { MAX_KEY_BYTES, RELAY_GROUP, TURNS_GROUP } from '../../util/constants.js'
import { ofProcess } from '../../util/of-process.js'
import type { Fields } from './headers.js'
import type { Group } from '../../api/types/group.js'
import type { Groupcache } from '../../api/types/groupcache.js'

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
}

/** How many spellings of a question are tried, per member, to find one that the ring assigns to the key's owner. */
const TRIES = 20

const relays = ofProcess('relays', () => new WeakMap<Groupcache, OwnerRelay>())

/** The relay of a member. All its doors share it. */
export function relayOf (cache: Groupcache): OwnerRelay {
  const relay = relays.get(cache) ?? new OwnerRelay(cache)
  relays.set(cache, relay)
  return relay
}

const turns = new WeakMap<Groupcache, Group<unknown>>()

/**
 * Returns a group that keeps nothing and serves as a cluster-wide lock. A conditional change claims a key in it, and
 * other conditional changes of that key wait.
 */
export function turnsOf (cache: Groupcache): Group<unknown> {
  const group = turns.get(cache) ?? cache.group(TURNS_GROUP)
  turns.set(cache, group)
  return group
}

export class OwnerRelay {
  readonly #cache: Groupcache
  readonly #group: Group<Uint8Array>
  readonly #served = new Map<string, RelayedGroup>()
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
        const [, , name, key, method, headers, timeout] = JSON.parse(question) as [
          number,
          string,
          string,
          string,
          string,
          Fields,
          number
        ]
        const served = this.#served.get(name)
        if (served === undefined) throw new Error(`no door here serves the group ${JSON.stringify(name)}`)
        return served.answer({ key, method, headers, timeout }, signal)
      }
    })
  }

  serve (served: RelayedGroup): void {
    this.#served.set(served.group.name, served)
  }

  /** Asks the owner of a key. @returns undefined when the question is too long for that */
  async ask (
    group: Group<Uint8Array>,
    { key, method, headers, timeout }: RelayedRequest,
    signal: AbortSignal
  ): Promise<Uint8Array | undefined> {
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
}
