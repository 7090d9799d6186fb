// Has another member load a value. This member owns the key but has no loader; the other member has a loader, and may
// own no keys at all.
//
//   asker ── GET ──► owner: 1. begins a load ── GET 'load' ──► the asker, or another member that loads: 2. calls its
//   loader ──► owner: 3. keeps the value, and answers all who wait
//
// The second step never joins a load that is under way there: the key may have been removed since that load began, and
// that member may be the last to hear of the removal.

import { Entry } from '../store/entry.js'
import { MAX_ASKED } from '../util/constants.js'
import { GroupNotFoundError, OverloadedError, PeerUnreachableError, isLoadFailure, messageOf } from '../api/errors.js'
import { WAITS } from '../rpc/messages/read.js'
import type { GroupMemory } from '../store/group-memory.js'
import type { Clock } from '../util/clock.js'
import type { Abortable } from '../util/abort-signal.js'
import type { LoadContext } from '../api/types/group.js'
import type { KeyOfGroup } from '../rpc/messages/read.js'
import type { Encoder } from './encoder.js'
import type { Loaded } from './local-loader.js'
import type { Peers } from './peers.js'
import type { Logger } from '@libp2p/interface'

export interface OtherLoadersInit<V> {
  name: string
  cache: GroupMemory<V>
  encoder: Encoder<V>
  peers: Peers
  clock: Clock
  log: Logger
}

export class OtherLoaders<V> {
  readonly #init: OtherLoadersInit<V>
  /** Maps a key to the member that is loading it. */
  readonly #underWay = new Map<string, string>()

  constructor (init: OtherLoadersInit<V>) {
    this.#init = init
  }

  /** Whether any other member has a loader, as far as this member knows. */
  get areThere (): boolean {
    return this.#init.peers.loaders().length > 0
  }

  /**
   * @param asker - the member that wants the value
   * @returns undefined if no member has a loader
   * @throws the loader's error, or the reason why no member could be asked
   */
  async load (
    key: string,
    flight: Abortable & { throwIfAborted: () => void },
    asker?: string
  ): Promise<Loaded | undefined> {
    const { peers, log } = this.#init
    let failure: Error | undefined
    for (const id of peers.loaders(asker).slice(0, MAX_ASKED)) {
      this.#underWay.set(key, id)
      try {
        const loaded = await this.#loadAt(id, key, flight)
        if (loaded !== undefined) return loaded
      } catch (err) {
        flight.throwIfAborted()
        if (isLoadFailure(err)) throw err
        if (err instanceof GroupNotFoundError) {
          peers.lacksGroup(id)
          continue
        }
        log('%s could not be asked to load a value - %e', id, err)
        failure =
          err instanceof OverloadedError || err instanceof PeerUnreachableError
            ? err
            : new PeerUnreachableError(id, messageOf(err), err)
      } finally {
        this.#underWay.delete(key)
      }
    }
    if (failure !== undefined) throw failure
    return undefined
  }

  async #loadAt (id: string, key: string, caller: Abortable): Promise<Loaded | undefined> {
    const { name, cache, encoder, peers, clock } = this.#init
    const ask = cache.outdated(key, clock.now()) === undefined ? 'load' : 'reload'
    const value = await peers.network.peer(id).fetch(name, key, ask, { caller })
    if (value === undefined) return undefined
    const { bytes, ttl, tags, format } = value
    if (!encoder.isReadable(format, bytes)) throw new Error(`${id} writes values of this group in another format`)
    return { bytes: new Uint8Array(bytes), ttl, tags, isForNow: ttl === 0 && !value.mayKeep }
  }

  /** Asks the member that loads `key` for this member which keys its load waits for. */
  waitsOf (key: string): Promise<KeyOfGroup[]> | undefined {
    const { name, peers } = this.#init
    const id = this.#underWay.get(key)
    return id === undefined ? undefined : peers.network.peer(id).call(WAITS, { group: name, key }).catch(() => [])
  }
}

/** The result of asking one member to load. */
export type LoadedAt<V> = { readonly value: V } | 'no loader'

/**
 * Has one member run its loader, whoever owns the key. Nobody keeps the value.
 * @throws the loader's error, or the reason why the member could not be asked
 */
export async function loadAt<V> (
  id: string,
  key: string,
  caller: Abortable,
  { name, peers, decode }: { name: string; peers: Peers; decode: (entry: Entry<V>) => V }
): Promise<LoadedAt<V>> {
  try {
    const found = await peers.network.peer(id).fetch(name, key, 'load', { caller })
    return found === undefined ? 'no loader' : { value: decode(new Entry<V>(new Uint8Array(found.bytes), found.tags)) }
  } catch (err) {
    if (err instanceof GroupNotFoundError) return 'no loader'
    throw err
  }
}

// The owner's old value of a key, as the member that renews the value gets it.

export interface Old<V> {
  readonly previous: LoadContext<V>['previous']
  readonly fallback: Entry<V> | undefined
  readonly tags: readonly string[]
}

/**
 * Fetches the owner's old value: as the loader's `previous` and, while `staleIfError` allows, as the fallback for an
 * error. Undefined if the owner has none, cannot be asked, or writes another format.
 */
export async function oldAt<V> (
  owner: string,
  key: string,
  caller: Abortable,
  { name, cache, encoder, peers, clock }: Omit<OtherLoadersInit<V>, 'log'>
): Promise<Old<V> | undefined> {
  const found = await peers.network
    .peer(owner)
    .fetch(name, key, 'outdated', { caller })
    .catch(() => undefined)
  if (found === undefined || !encoder.isReadable(found.format, found.bytes)) return undefined
  const since = clock.now() - found.ttl
  const entry = new Entry<V>(new Uint8Array(found.bytes), found.tags)
  return {
    previous: {
      get value () {
        return cache.decodeEntry(key, entry)
      },
      get age () {
        return clock.now() - since
      }
    },
    fallback: found.mayKeep ? entry : undefined,
    tags: entry.tags
  }
}
