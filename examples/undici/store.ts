// A store for undici's cache interceptor, so that all processes share the responses that one has fetched.

import { Writable } from 'node:stream'
import type { Group, Groupcache } from 'groupcache'
import type { cacheStores } from 'undici'

type Store = InstanceType<typeof cacheStores.MemoryCacheStore>
type Key = Parameters<Store['createWriteStream']>[0]
type Value = Parameters<Store['createWriteStream']>[1]
type Entry = Value & { method: string, body: Buffer }

/** The most variants that are kept for one URL. */
const MAX_VARIANTS = 10

export class GroupcacheStore implements Pick<Store, 'get' | 'createWriteStream' | 'delete'> {
  readonly #group: Group<Entry[]>
  readonly #writing = new Set<Promise<void>>()

  constructor (cache: Groupcache) {
    this.#group = cache.group('fetched')
  }

  async get (key: Key): Promise<Awaited<ReturnType<Store['get']>>> {
    // if this threw, undici would fail a request that the origin can still answer
    const entries = await this.#group.get(idOf(key)).catch(warn) ?? []
    const found = entries.find(entry => fits(entry, key) && entry.deleteAt > Date.now())
    return found === undefined
      ? undefined
      : { ...found, headers: { ...found.headers }, cacheControlDirectives: { ...found.cacheControlDirectives } }
  }

  createWriteStream (key: Key, value: Value): Writable {
    const parts: Buffer[] = []
    return new Writable({
      write (part: Buffer, _encoding, done) {
        parts.push(part)
        done()
      },
      final: done => {
        const writing = this.#add(key, { ...value, method: key.method, body: Buffer.concat(parts) })
        this.#writing.add(writing)
        writing.then(() => { done() }, done).finally(() => { this.#writing.delete(writing) })
      }
    })
  }

  /** undici stores responses in the background. Resolves when all are stored, so that the cache can be stopped. */
  async written (): Promise<void> {
    await Promise.allSettled(this.#writing)
  }

  /**
   * Never rejects: undici calls it after a failed write without waiting for it, so a rejection would end the process.
   */
  async delete (key: Omit<Key, 'headers'>): Promise<void> {
    await this.#group.remove(idOf(key)).catch(warn)
  }

  async #add (key: Key, entry: Entry): Promise<void> {
    const others = (await this.#group.get(idOf(key)) ?? []).filter(each => !fits(each, key))
    await this.#group.set(idOf(key), [entry, ...others].slice(0, MAX_VARIANTS), {
      ttl: Math.max(0, entry.deleteAt - Date.now())
    })
  }
}

/** Reports why the cache could not be used, unless it was stopped. */
function warn (err: unknown): undefined {
  if ((err as Error).name !== 'NotStartedError') process.emitWarning(err as Error)
  return undefined
}

/** A write to a URL invalidates all responses from that URL, whatever their method. */
function idOf ({ origin, path }: Pick<Key, 'origin' | 'path'>): string {
  return `${origin}${path}`
}

function fits ({ method, vary = {} }: Entry, key: Key): boolean {
  return (
    method === key.method &&
    Object.entries(vary).every(([name, value]) => String(value ?? '') === String(key.headers?.[name] ?? ''))
  )
}
