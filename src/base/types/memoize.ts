// The public types of a memoized function.

import type { Group, GroupOptions, SignalOptions } from './group.js'

/** The options of a group, without those of its loader. */
export interface MemoizeOptions<Args extends unknown[], V>
  extends Omit<GroupOptions<V>, 'load' | 'loadMany' | 'maxBatch'> {
  /** Tags for `removeByTag`: the same for all results, or computed from each result and its arguments. */
  tags?: readonly string[] | ((value: V, ...args: Args) => readonly string[]) | undefined
}

/** A function whose results are cached once for the cluster. */
export interface Memoized<Args extends unknown[], V> {
  /**
   * Returns the cached result for these arguments, or has one member run the function.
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
