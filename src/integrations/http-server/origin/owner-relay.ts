// Passes a client's request on to the owner of its key. The member asks the owner through a special group, whose keys
// are requests, and whose loader answers them at the owner. Nothing is stored in that group.
//
//   client ──► this member ──► the owner joins a request to the origin that is in progress, or sends one with the
//                              client's headers
//              this member ◄── the response, for this client alone; or a note that the group has it now

import { bytes } from '../../internals.js'
import { MAX_KEY_BYTES, RELAY_GROUP } from '../../../util/constants.js'
import { ofProcess } from '../../../util/of-process.js'
import type { Fields } from '../headers.js'
import type { Group } from '../../../base/types/group.js'
import type { Groupcache } from '../../../base/types/groupcache.js'

export interface RelayedRequest {
  key: string
  method: string
  headers: Fields
  timeout: number
}

/** Answers a request of another member. */
type RelayHandler = (request: RelayedRequest, signal: AbortSignal) => Promise<Uint8Array>

/** The key of a request, as JSON. `nonce` is varied until the ring assigns the key to the right member. */
type RelayKey = [nonce: number, id: string, group: string, key: string, method: string, headers: Fields, ms: number]

/** How many nonces are tried, per member, to find one that the ring assigns to the key's owner. */
const TRIES = 20

const relays = ofProcess('relays', () => new WeakMap<Groupcache, OwnerRelay>())

/** The relay of a member. All its HTTP servers share it. */
export function relayOf (cache: Groupcache): OwnerRelay {
  const relay = relays.get(cache) ?? new OwnerRelay(cache)
  relays.set(cache, relay)
  return relay
}

class OwnerRelay {
  readonly #cache: Groupcache
  readonly #group: Group<Uint8Array>
  readonly #handlers = new Map<string, RelayHandler>()
  #asked = 0

  constructor (cache: Groupcache) {
    this.#cache = cache
    this.#group = cache.group<Uint8Array>(RELAY_GROUP, {
      codec: bytes(),
      hot: false,
      loadTimeout: 2 ** 31 - 1,
      loadLocallyOnLoadError: false,
      load: (relayKey, { signal, setTtl }) => {
        setTtl(0)
        const [, , name, key, method, headers, timeout] = JSON.parse(relayKey) as RelayKey
        const handler = this.#handlers.get(name)
        if (handler === undefined) throw new Error(`no HTTP server here serves the group ${JSON.stringify(name)}`)
        return handler({ key, method, headers, timeout }, signal)
      }
    })
  }

  /** Other copies of this package in the process call this too, so its signature has to stay. */
  serve ({ group, answer }: { group: Group<Uint8Array>, answer: RelayHandler }): void {
    this.#handlers.set(group.name, answer)
  }

  /** Asks the owner of a key. @returns undefined when the request is too long for a key */
  async ask (
    group: Group<Uint8Array>,
    { key, method, headers, timeout }: RelayedRequest,
    signal: AbortSignal
  ): Promise<Uint8Array | undefined> {
    const owner = group.owner(key).peerId
    // makes each key different, so that no two clients share a response
    const id = `${this.#cache.peerId.toString()}/${this.#asked++}`
    const rest = JSON.stringify([id, group.name, key, method, headers, timeout]).slice(1)
    if (Buffer.byteLength(rest) > MAX_KEY_BYTES - 16) return undefined
    for (let i = 0; i < TRIES * this.#cache.members.length; i++) {
      const relayKey = `[${i},${rest}`
      if (this.#group.owner(relayKey).peerId.equals(owner)) return this.#group.get(relayKey, { timeout, signal })
    }
    return undefined
  }
}
