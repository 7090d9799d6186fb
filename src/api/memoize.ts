// Turns a function into a group whose keys are the function's arguments.

import { functionOption, objectOption, refuse, tagsOption } from '../base/validation.js'
import { decodeArguments, encodeArguments } from './memoize-key.js'
import type { Group, GroupOptions } from '../base/types/group.js'
import type { MemoizeOptions, Memoized } from '../base/types/memoize.js'

/** See Groupcache.memoize. @param createGroup - creates the group that has the function's name */
export function memoize<Args extends unknown[], V> (
  createGroup: (options: GroupOptions<V>) => Group<V>,
  fn: (...args: Args) => V | PromiseLike<V>,
  options: MemoizeOptions<Args, V> = {}
): Memoized<Args, V> {
  functionOption('fn', fn)
  const { tags, ...rest } = objectOption('options', options) as MemoizeOptions<Args, V> & GroupOptions<V>
  for (const loader of ['load', 'loadMany'] as const) {
    if (rest[loader] !== undefined) refuse('options', 'no loader, because the memoized function is the loader', loader)
  }
  const fixedTags = typeof tags === 'function' ? [] : tagsOption('tags', tags)
  const group: Group<V> = createGroup({
    ...rest,
    async load (key, { setTags }) {
      const value = await fn(...decodeArguments(name, key) as Args)
      // decoded again, because the function may have changed its arguments
      setTags(typeof tags === 'function' ? tags(value, ...decodeArguments(name, key) as Args) : fixedTags)
      return value
    }
  })
  const { name } = group
  // not an async function, which would add two promises to each hit
  const memoized = (...args: Args): Promise<V> => {
    try {
      return group.get(encodeArguments(name, args))
    } catch (err) {
      // eslint-disable-next-line @typescript-eslint/prefer-promise-reject-errors -- as an async function does
      return Promise.reject(err)
    }
  }
  return Object.assign(memoized, {
    group,
    key: (...args: Args) => encodeArguments(name, args),
    remove: async (...args: Args) => group.remove(encodeArguments(name, args)),
    clear: options => group.clear(options)
  } satisfies Pick<Memoized<Args, V>, keyof Memoized<Args, V>>)
}
