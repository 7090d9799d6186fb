// A `wrap()` that Keyv lacks and cache-manager cannot provide: it makes a value once for the cluster, however long that
// takes, and waiting callers notice a failure.

import { messageOf, warningOf } from '../../api/errors.js'
import { MAX_MAKING, isStore } from './store.js'
import { refuse } from '../../api/validation.js'
import type { Begun, KeyvGroupcache } from './store.js'

/** A Keyv 5 or 6, or one of the `stores` of cache-manager. */
export interface Wrapped {
  readonly namespace?: string | undefined
  readonly store: unknown
  getRaw (key: string): Promise<unknown>
  set (key: string, value: unknown, ttl?: number): Promise<unknown>
}

export interface WrapOptions {
  /** Milliseconds. @default the `ttl` of the Keyv */
  ttl?: number | undefined
  /** When fewer milliseconds are left, `wrap()` still returns the value, and renews it in the background. @default 0 */
  refreshThreshold?: number | undefined
}

interface FoundEntry { readonly value: unknown, readonly expires?: number | null | undefined }

/** Callers that come after `until`, by `performance.now()`, do not join this call: it may hang. */
interface SharedCall { readonly value: Promise<unknown>, readonly until: number }

/** The values that callers of this process are making or waiting for, by group and name. */
const making = new WeakMap<object, Map<string, SharedCall>>()

/**
 * Returns the value of a key, or else the result of `make`. `make` runs in one process of the cluster, and the others
 * wait for it. When it fails, the next process that waits runs its own.
 *
 * @param keyv - a Keyv whose store is a KeyvGroupcache
 * @throws what `make` throws
 */
export async function wrap<T> (
  keyv: Wrapped,
  key: string,
  make: () => T | Promise<T>,
  { ttl, refreshThreshold = 0 }: WrapOptions = {}
): Promise<T> {
  const { store } = keyv
  if (!isStore(store)) refuse('keyv', 'one whose store is a KeyvGroupcache', store)
  const { group } = store
  const name = `wrap ${encodeURIComponent(keyv.namespace ?? '')} ${key}`

  /** A failed read counts as a miss: Keyv tells its listeners of the error. */
  const look = async (): Promise<FoundEntry | undefined> =>
    (await keyv.getRaw(key).catch(() => undefined)) as FoundEntry | undefined

  /** If the claim fails, the value is made all the same. */
  const begin = async (): Promise<Begun | undefined> => await store.begin(key).catch(() => undefined)

  /**
   * Whether the old value is unchanged, or has merely expired. If it was removed meanwhile, the new one may come from
   * the same old data, and is not kept.
   */
  async function isThere (old?: FoundEntry): Promise<boolean> {
    return old === undefined || Number(old.expires) <= Date.now() || (await look())?.expires === old.expires
  }

  async function makeInTurn (old?: FoundEntry): Promise<T> {
    const turn = await group.claim(name).catch(() => undefined)
    try {
      const found = await look()
      if (found !== undefined && (old === undefined || found.expires !== old.expires)) return found.value as T
      // an old value stays for the others until there is a new one
      const begun = found === undefined ? await begin() : undefined
      try {
        const value = await make()
        if (begun?.made() ?? await isThere(found)) await keyv.set(key, value, ttl)
        return value
      } finally {
        begun?.end()
      }
    } finally {
      if (turn !== undefined && 'release' in turn) turn.release()
    }
  }

  async function makeOnce (old?: FoundEntry): Promise<T> {
    const here = making.get(group) ?? new Map<string, SharedCall>()
    making.set(group, here)
    const underWay = here.get(name)
    if (underWay !== undefined && performance.now() < underWay.until) return await underWay.value as T
    const value = makeInTurn(old).finally(() => { if (here.get(name)?.value === value) here.delete(name) })
    here.set(name, { value, until: performance.now() + MAX_MAKING })
    return await value
  }

  const found = await look()
  if (found === undefined) return await makeOnce()
  if (typeof found.expires === 'number' && found.expires - Date.now() < refreshThreshold) {
    makeOnce(found).catch((err: unknown) => {
      tell(store, err)
    })
  }
  return found.value as T
}

/** Stores that have warned of a failure that nobody listened for. */
const warned = new WeakSet<object>()

/**
 * Emits an error to the Keyv's listeners. Without a listener Keyv 6 throws, and no caller waits here to catch that, so
 * this warns once instead.
 */
function tell (store: KeyvGroupcache, err: unknown): void {
  try {
    store.emit('error', err)
  } catch {
    if (!warned.has(store)) {
      process.emitWarning(
        `wrap() could not make a value anew, and keyv.on('error') hears of each such failure: ${messageOf(err)}`,
        warningOf('GROUPCACHE_LOADER_FAILS')
      )
    }
    warned.add(store)
  }
}
