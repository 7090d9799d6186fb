// The public types of a memoized function.

import type { Duration, Group, GroupOptions, SignalOptions } from './group.ts'

/**
 * The third argument of {@link Groupcache.memoize}: the options of a group without those of its loader, and a few more.
 */
export interface MemoizeOptions<Args extends unknown[], V>
  extends Omit<GroupOptions<V>, 'load' | 'loadMany' | 'loadAt' | 'maxBatch' | 'privateKeys' | 'ttl'> {
  /**
   * Returns the key of a call, also for `remove`. Calls with the same key share their result. An array is encoded as
   * arguments are.
   *
   * @default the encoded arguments, such as `7,3,"USD"`
   * @example
   * const findUser = cache.memoize('user', (id: string, log: Console) => db.findUser(id), { key: id => [id] })
   */
  key?: ((...args: Args) => string | readonly unknown[]) | undefined
  /**
   * How long a result stays fresh: the same for all results, or computed from each result and its arguments. A fixed
   * value works like {@link GroupOptions.ttl} of a group, including 0, `Infinity` and `null`.
   *
   * If a function returns 0 or less, the result is not cached. If it returns `Infinity`, the result never expires. If
   * it returns `null` or `undefined`, the call fails.
   *
   * @default '1h'
   * @example
   * cache.memoize('price', (sku: string) => db.findPrice(sku), { ttl: price => price === null ? '5s' : '1h' })
   */
  ttl?: Duration | ((value: V, ...args: Args) => Duration) | undefined
  /**
   * What a call rejects with if the function throws.
   *
   * - `'original'`: what the function threw, untouched.
   * - `'wrapped'`: a LoadError, whose `cause` is what the function threw.
   *
   * @default 'original'
   * @example
   * cache.memoize('user', (id: string) => db.findUser(id), { errors: 'wrapped' })
   */
  errors?: 'original' | 'wrapped' | undefined
  /**
   * The async context in which the function runs.
   *
   * - `'caller'`: it sees the context of the call that misses, so `key` must contain whatever the result takes from
   *   there. It runs only while that call waits, also to reload a stale value.
   * - `'none'`: it sees no context, such as an open transaction. This also declares that neither `this` nor an argument
   *   holds a connection or transaction. The function then always reloads in the background, and its late result is
   *   kept. In `cache.write` it is cached, unless it has tags.
   *
   * Either value, like `key`, lets calls on different objects share a result that was made from `this`.
   *
   * @default no context; but `'caller'`, with a warning, for a call whose `key` depends on the context. With `key`,
   * a call whose `this` or arguments may hold a connection runs only while its caller waits, and warns if that has an
   * effect
   * @see docs/tenants-and-transactions.md
   * @example
   * import { AsyncLocalStorage } from 'node:async_hooks'
   *
   * const tenant = new AsyncLocalStorage<string>()
   * cache.memoize('user', (id: string) => db.findUser(id), { context: 'caller', key: id => [tenant.getStore(), id] })
   */
  context?: 'caller' | 'none' | undefined
  /**
   * Tags for `removeByTag`: the same for all results, or computed from each result and its arguments.
   * @default only the tags that it inherits; see {@link GroupOptions.inheritTags}
   * @example
   * cache.memoize('user', (id: string) => db.findUser(id), { tags: (user, id) => [`user:${id}`] })
   */
  tags?: readonly string[] | ((value: V, ...args: Args) => readonly string[]) | undefined
}

/** A function whose results are cached once for the cluster, as {@link Groupcache.memoize} returns it. */
export interface Memoized<Args extends unknown[], V> {
  /**
   * Returns the cached result for these arguments, or runs the function unless another caller is running it.
   * @throws InvalidParametersError for an argument that cannot be part of a key
   * @throws otherwise as {@link Group.get}
   * @example
   * const { total } = await quote(7, 3, 'USD')
   */
  (...args: Args): Promise<V>
  /**
   * Removes the result for these arguments from every member, as {@link Group.remove} does. That includes the results
   * of their other spellings, such as `'7'` for `7`, or another order of properties.
   * @throws as {@link Group.remove}
   * @example
   * await quote.remove(7, 3, 'USD')
   */
  readonly remove: (...args: Args) => Promise<void>
  /**
   * Removes all results from every member, as {@link Group.clear} does.
   * @throws as {@link Group.remove}
   * @example
   * await quote.clear()
   */
  readonly clear: (options?: SignalOptions) => Promise<void>
  /**
   * Returns the key of these arguments in {@link group}.
   * @throws InvalidParametersError for an argument that cannot be part of a key
   * @example
   * quote.key(7, 3, 'USD') // 7,3,"USD"
   */
  readonly key: (...args: Args) => string
  /**
   * The group that holds the results.
   * @example
   * await quote.group.expire(quote.key(7, 3, 'USD'))
   */
  readonly group: Group<V>
}
