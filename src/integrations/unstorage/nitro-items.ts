// The items of a mount in Nitro. Among them are the entries of its cached functions and handlers, which it reads and
// sets as any other item, and which are recognized by their keys: `GROUP:NAME:KEY.json`.
//
// A page names the scripts of its build, so each build has its own. They have the same tags, and so a removal reaches
// the pages of all builds.

import { hash } from 'node:crypto'
import { Items, prefixesOf, type Item } from './items.js'
import { openGroup } from './groups.js'
import { EntryRuns } from './runs.js'
import type { NitroMount } from './options.js'
import type { Group } from '../../base/types/group.js'
import type { Groupcache } from '../../base/types/groupcache.js'

const ENTRY = /^[^:]+:[^:]+:.*\.json$/s
/** Nitro 3 turns the group `nitro/functions` into `nitrofunctions.HASH`. */
const DEFAULT_GROUP = /^nitro:?(?:functions|handlers|route-?rules|routes)[:.]/
const FUNCTION = /^nitro:?functions[:.]/
/** Nuxt keeps the data of its pages here, and does not set each one that it misses. */
const PAYLOAD = /^nuxt:/
/** Follows the key of an entry or a payload. unstorage cuts its own keys off at a question mark. */
const BUILD = /\?build=\w+$/
const TURNS_BYTES = '4MiB'

/** The times of an entry, in milliseconds since 1970. */
interface EntryTimes {
  /** When its function ended. Nitro compares its age with `maxAge`. */
  mtime?: number
  /** When its function began, plus `maxAge`. */
  expires?: number
}

interface StoredEntry {
  readonly text: string
  /** Milliseconds that its function took. */
  readonly took?: number | undefined
  /** When Nitro begins to renew it, in milliseconds since 1970. */
  readonly staleAt?: number | undefined
}

export class NitroItems extends Items {
  readonly #mount: NitroMount
  readonly #runs: EntryRuns

  constructor (cache: Groupcache, group: Group<unknown, undefined>, base: string, mount: NitroMount) {
    super(group, base)
    this.#mount = mount
    this.#runs = new EntryRuns(openGroup(cache, `${group.name} turns`, TURNS_BYTES))
  }

  override has (key: string): Promise<boolean> {
    const id = this.#idOf(key)
    return id === undefined ? super.has(key) : this.group.has(id)
  }

  override async get (key: string): Promise<unknown> {
    const id = this.#idOf(key)
    if (id === undefined) return super.get(key)
    const read = (): Promise<StoredEntry | undefined> => this.group.get(id) as Promise<StoredEntry | undefined>
    const entry = await read()
    if (PAYLOAD.test(key)) return entry?.text
    if (entry === undefined) return (await this.#runs.waitFor(id, read))?.text
    const { text, took, staleAt = Infinity } = entry
    this.#runs.noteDuration(id, took)
    if (Date.now() <= staleAt || await this.#runs.mayRenew(id, staleAt)) return text
    // another caller renews the entry, so this one must take it for fresh
    return JSON.stringify({ ...timesOf(text), mtime: Date.now() })
  }

  override async set (key: string, value: unknown, ttl: number): Promise<void> {
    const id = this.#idOf(key)
    if (id === undefined) return super.set(key, value, ttl)
    const text = String(value)
    // this is how Nitro 3 invalidates an entry, also after its function has failed
    if (text === 'null') return this.remove(key)
    const took = this.#runs.timeSoFar(id)
    const { expires } = timesOf(text)
    const entry: StoredEntry = { text, took, staleAt: typeof expires === 'number' ? expires + (took ?? 0) : undefined }
    const tags = [...prefixesOf(this.base + key), this.#tagOf(key)]
    // the response need not wait until the others have dropped the stale entry, which Nitro would serve anyway
    await this.#runs.store(id, entry, this.group.set(id, entry, { ttl, tags, wait: 'owner' }))
  }

  override async getMany (keys: readonly string[]): Promise<unknown[]> {
    const own = keys.filter(key => this.#idOf(key) === undefined)
    const entries = keys.filter(key => this.#idOf(key) !== undefined)
    const values = (await Promise.all([super.getMany(own), Promise.all(entries.map(key => this.get(key)))])).flat()
    const byKey = new Map([...own, ...entries].map((key, i) => [key, values[i]]))
    return keys.map(key => byKey.get(key))
  }

  override async setMany (items: readonly Item[]): Promise<void> {
    const entries = items.filter(({ key }) => this.#idOf(key) !== undefined)
    await Promise.all([
      super.setMany(items.filter(({ key }) => this.#idOf(key) === undefined)),
      ...entries.map(({ key, value, ttl }) => this.set(key, value, ttl))
    ])
  }

  override remove (key: string): Promise<void> {
    const id = this.#idOf(key)
    if (id === undefined) return super.remove(key)
    this.#runs.abandon(id)
    return this.group.removeByTag(this.#tagOf(key))
  }

  /** Includes the keys of other builds, so that removing the listed keys leaves no page. */
  override async keys (base: string): Promise<string[]> {
    return [...new Set((await super.keys(base)).map(key => key.replace(BUILD, '')))]
  }

  /** @returns the key in the group; undefined for an item of the application's own */
  #idOf (key: string): string | undefined {
    const { build, isCache } = this.#mount
    const isOfNitro = isCache ? ENTRY.test(key) || PAYLOAD.test(key) : ENTRY.test(key) && DEFAULT_GROUP.test(key)
    return isOfNitro ? `${this.base}${key}?build=${FUNCTION.test(key) ? 'all' : build}` : undefined
  }

  /** A hash, because tags are not private. */
  #tagOf (key: string): string {
    return hash('sha256', this.base + key, 'base64url').slice(0, 22)
  }
}

/** Returns the whole entry. The application may have set any other text under such a key. */
function timesOf (text: string): EntryTimes {
  try {
    const entry = JSON.parse(text) as EntryTimes
    return typeof entry.mtime === 'number' ? entry : {}
  } catch {
    return {}
  }
}
