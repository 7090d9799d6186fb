// The JSON with which the HTTP server describes keys and tags, as the command line and the live page read it.

/** The most keys that the HTTP server lists in one response. */
export const MAX_LISTED_KEYS = 100_000

export interface NamedMember { displayName: string, peerId: string }

/** `GET /v1/{group}:owner`. */
export interface KeyLocation {
  group: string
  /** For a memoized function, as the cache spells it. */
  key: string
  /** Why no call of a memoized function has the key. */
  problem?: string
  owner: NamedMember
  successor: NamedMember | null
  cachedAt: Array<NamedMember & { where: string }>
  unknown: NamedMember[]
}

/** `GET /v1/{group}:look`. */
export interface KeyInspection extends KeyLocation {
  /** A ttl of null has no end. */
  held: {
    where: string
    bytes: number
    age: number
    ttl: number | null
    tags: string[]
    version?: string
    builtFrom?: string[]
  } | null
  /** Why the key has no value. */
  missing?: { reason: string, ago?: number, by?: string, tag?: string, source?: string, version?: string } | null
  /** Present with `showValues`. A binary value has no text. */
  value?: { contentType: string | null, text: string | null, isWhole: boolean } | null
}

/** `GET /v1/tagged`. */
export interface TaggedValues {
  /** A key of null may not be shown. */
  values: Array<{ group: string, key: string | null }>
  hasMore: boolean
  /** The names of the members that did not answer. */
  unknown: string[]
}
