// Tags that the cache itself gives to a value. They travel and are inherited like any other tag.

/** Stands for tags that are too many or unknown: the removal of any tag names a value that has this one. */
export const ANY_TAG = 'groupcache:any'

/**
 * Marks a value that was built from a stale one or from an error, at any depth, and so is cached only briefly. It is
 * always the first tag of its value.
 */
export const BRIEF_TAG = 'groupcache:brief'

/**
 * Stands for dependencies that do not fit, at any depth. Any removal covers a flight whose result has this tag. No
 * index would find such a result, so it is never stored. It is always the only tag of its value.
 */
export const ANY_SOURCE = 'groupcache:sources'

/** The beginning of the tag that each result of a feed has; see types/feed.ts. */
export const FEED_TAG_PREFIX = 'groupcache:feed:'

/**
 * The tag that each result of a database has.
 * @param id - tells databases of the same name apart. Its digits end the tag's family, so all feeds share one family
 */
export function feedTag (id: number, database: string): string {
  return `${FEED_TAG_PREFIX}${id}:${database}`
}

/** The name of the database in a {@link feedTag}; undefined for any other tag. */
export function databaseOf (tag: string): string | undefined {
  return tag.startsWith(FEED_TAG_PREFIX) ? tag.slice(tag.indexOf(':', FEED_TAG_PREFIX.length) + 1) : undefined
}
