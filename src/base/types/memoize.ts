// The public types of a memoized function.

import type { Duration, Group, GroupOptions, SignalOptions } from './group.js'

/** The options of a group, without those of its loader. */
export interface MemoizeOptions<Args extends unknown[], V>
  extends Omit<GroupOptions<V>, 'load' | 'loadMany' | 'loadAt' | 'maxBatch' | 'privateKeys' | 'ttl'> {
  /**
   * Returns the key of a call, also for `remove`. Calls with the same key share their result. An array is encoded as
   * arguments are, except that the order of properties counts.
   * @default the encoded arguments, such as `7,3,"USD"`
   */
  key?: ((...args: Args) => string | readonly unknown[]) | undefined
  /**
   * How long a result lives: the same for all results, or computed from each result and its arguments. If the function
   * returns 0, the result is not cached.
   * @default Infinity
   */
  ttl?: Duration | ((value: V, ...args: Args) => Duration) | undefined
  /**
   * What a call rejects with if the function throws. 'original': what it threw, untouched. 'wrapped': a LoadError with
   * that as its `cause`.
   * @default 'wrapped'
   */
  errors?: 'original' | 'wrapped' | undefined
  /**
   * The async context in which the function runs. 'none': it sees no context, such as an open transaction. 'caller':
   * it sees that of the call that misses, so `key` must contain whatever the result takes from there. It then runs only
   * while that call waits, also to renew a stale value.
   *
   * An explicit 'none' also declares that neither `this` nor an argument holds a connection or transaction. The
   * function then always renews in the background, and its late result is kept. In `cache.write` it is cached, unless
   * it has tags.
   *
   * @default no context; but 'caller', with a warning, for a call whose `key` depends on the context. A call whose
   * `this` or arguments may hold a connection runs only while its caller waits, with a warning when that has an effect
   */
  context?: 'caller' | 'none' | undefined
  /** Tags for `removeByTag`: the same for all results, or computed from each result and its arguments. */
  tags?: readonly string[] | ((value: V, ...args: Args) => readonly string[]) | undefined
}

/** A function whose results are cached once for the cluster. */
export interface Memoized<Args extends unknown[], V> {
  /**
   * Returns the cached result for these arguments, or runs the function unless another caller is running it.
   *
   * @throws InvalidParametersError for an argument that cannot be part of a key; otherwise as {@link Group.get}
   */
  (...args: Args): Promise<V>
  /** Removes the result for these arguments from every member, as {@link Group.remove} does. */
  readonly remove: (...args: Args) => Promise<void>
  /** Removes all results from every member, as {@link Group.clear} does. */
  readonly clear: (options?: SignalOptions) => Promise<void>
  /** The key of these arguments in {@link group}, such as `7,3,"USD"`. @throws InvalidParametersError */
  readonly key: (...args: Args) => string
  /** The group that holds the results. */
  readonly group: Group<V>
}
