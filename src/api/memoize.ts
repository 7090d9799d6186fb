// Turns a function into a group whose keys identify its calls. The caller runs the function, under a claim.
//
// The group also has a loader, which decodes the arguments from the key. It serves those who have nothing but a key:
// `group.get()`, the HTTP server, and members of version 0.2.

import { InvalidParametersError } from '@libp2p/interface'
import { LoadError, UnknownArgumentsError, show } from '../base/errors.js'
import { functionOption, oneOf, optionsObject, refuse, tagsOption } from '../base/validation.js'
import { GROUP_OPTIONS, type MemoizedFunction } from '../group/settings.js'
import { warnOnce } from '../util/warnings.js'
import { GroupHandle } from './group-handle.js'
import { copyOf, signalOf } from './memoize-arguments.js'
import { KeyEncoder, decodeArguments, shortened } from './memoize-key.js'
import type { GroupOptions, LoadContext } from '../base/types/group.js'
import type { MemoizeOptions, Memoized } from '../base/types/memoize.js'
import type { Maker } from '../group/claimant.js'
import type { GroupRegistry } from './group-registry.js'

const OPTIONS = ['key', 'tags', 'errors', ...GROUP_OPTIONS] as Array<keyof MemoizeOptions<unknown[], unknown>>

/** See Groupcache.memoize. */
export function memoize<V> (
  registry: GroupRegistry,
  name: string,
  fn: (...args: unknown[]) => V | PromiseLike<V>,
  options: MemoizeOptions<unknown[], V> = {}
): Memoized<unknown[], V> {
  functionOption('fn', fn)
  const { tags, ttl, key: customKey, errors: errorsOption, ...rest } = optionsObject('options', options, OPTIONS)
  for (const loader of ['load', 'loadMany'] as const) {
    if ((rest as GroupOptions<V>)[loader] !== undefined) {
      refuse('options', 'no loader, because the memoized function is the loader', loader)
    }
  }
  const fixedTags = typeof tags === 'function' ? [] : tagsOption('tags', tags)
  const errors = oneOf('errors', errorsOption, ['wrapped', 'original'], 'wrapped')
  const encoder = new KeyEncoder(name, customKey !== undefined)
  const keyOf = customKey === undefined ? encodedKeys(name, encoder) : customKeys(name, encoder, customKey)
  const own: MemoizedFunction<V> = {
    source: fn,
    keys: customKey === undefined ? 'arguments' : 'custom',
    async run (self, args, { setTags, setTtl }) {
      // the function may change its arguments, and `tags` and `ttl` need those of the call
      const value = await fn.apply(self, copyOf(args))
      const tagsOfCall = typeof tags === 'function' ? tags(value, ...args) : fixedTags
      try {
        setTags(tagsOfCall)
      } catch {
        // that error shows the tags, which are usually made of the arguments
        const got = Array.isArray(tagsOfCall) ? `[${tagsOfCall.map(tag => typeof tag).join(', ')}]` : typeof tagsOfCall
        throw new InvalidParametersError(
          `tags of ${show(name)}: expected an array of well-formed, non-empty strings, got ${got}`)
      }
      if (typeof ttl === 'function') {
        // `expiresAt - Date.now()` is negative for a result that has expired already
        const duration = ttl(value, ...args)
        setTtl(typeof duration === 'number' ? Math.max(0, duration) : duration)
      }
      return value
    }
  }
  const group = registry.open<V>(name, {
    ...rest,
    ttl: typeof ttl === 'function' ? undefined : ttl,
    load (key, context: LoadContext<V>) {
      const args = customKey === undefined ? decodeArguments(key) : undefined
      if (args === undefined) throw new UnknownArgumentsError()
      return own.run(undefined, args, context)
    }
  }, own)

  function makerOf (key: string, self: unknown, args: unknown[], signal: AbortSignal | undefined): Maker<V> {
    return {
      isCall: true,
      errors,
      async make (context, unshare) {
        const { replace, memoized = own } = GroupHandle.settingsOf(group)
        // instances are not copied, so the caller may have changed one while it waited for its turn
        if (customKey === undefined && keyOf(args) !== key) unshare()
        try {
          signal?.throwIfAborted()
          return await (replace ? memoized : own).run(self, args, context)
        } catch (err) {
          if (signal?.aborted === true) unshare()
          throw err
        }
      }
    }
  }

  async function runAmbiguous (self: unknown, args: unknown[], className: string): Promise<V> {
    warnOnce(
      'GROUPCACHE_AMBIGUOUS_ARGUMENT',
      `${show(name)} runs uncached for an instance of ${className}, whose toJSON() may leave out what the result ` +
        'depends on. Pass an id or plain data, or set the option `key`',
      name
    )
    try {
      return await fn.apply(self, args)
    } catch (cause) {
      throw errors === 'original' ? cause : new LoadError({ group: name, key: '', isPrivate: true, cause })
    }
  }

  // not an async function, which would add two promises to each hit
  function memoized (this: unknown, ...args: unknown[]): Promise<V> {
    try {
      const key = keyOf(args)
      if (encoder.ambiguousClass !== undefined) return runAmbiguous(this, args, encoder.ambiguousClass)
      const signal = encoder.hasSeenSignal || customKey !== undefined ? signalOf(args) : undefined
      return GroupHandle.getOrMake(group, key, signal, () => makerOf(key, this, copyOf(args), signal))
    } catch (err) {
      // eslint-disable-next-line @typescript-eslint/prefer-promise-reject-errors -- as an async function does
      return Promise.reject(err)
    }
  }

  return Object.assign(memoized, {
    group,
    key: (...args) => keyOf(args),
    remove: async (...args) => GroupHandle.removeExactly(group, keyOf(args)),
    clear: options => group.clear(options)
  } satisfies Pick<Memoized<unknown[], V>, keyof Memoized<unknown[], V>>)
}

function encodedKeys (name: string, encoder: KeyEncoder): (args: unknown[]) => string {
  return args => {
    if (args.length === 3 && isOfMap(args[0], args[1], args[2])) {
      const problem = 'was called as in `ids.map(fn)`, so the index and the whole array are part of each key'
      warnOnce('GROUPCACHE_MAP_ARGUMENTS', `${show(name)} ${problem}. Write \`ids.map(id => fn(id))\``, name)
    }
    return encoder.encode(args)
  }
}

function isOfMap (item: unknown, index: unknown, array: unknown): boolean {
  return typeof index === 'number' && Array.isArray(array) && index in array && array[index] === item
}

function customKeys (
  name: string, encoder: KeyEncoder, keyOf: (...args: unknown[]) => unknown
): (args: unknown[]) => string {
  functionOption('key', keyOf)
  return args => {
    const key = keyOf(...args)
    if (Array.isArray(key)) return encoder.encode(key)
    encoder.ambiguousClass = undefined
    if (typeof key === 'string') return shortened(key)
    throw new InvalidParametersError(
      `key of ${show(name)}: expected a string or an array, got a result of type ${typeof key}`)
  }
}
