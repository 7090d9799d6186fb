// Runs a memoized function, and gives its result the tags and ttl that the options compute from it.
//
// A run may also begin with nothing but a key, for `group.get()` and the HTTP server. It decodes the arguments.

import { InvalidParametersError } from '@libp2p/interface'
import { UnknownArgumentsError, show } from '../base/errors.ts'
import { onlyReturnsArray, sourceOf } from '../util/source-text.ts'
import { copyOf } from './memoize-arguments.ts'
import { decodeArguments } from './memoize-key.ts'
import { runWithoutThis } from './memoize-this.ts'
import type { LoadContext } from '../base/types/group.ts'
import type { MemoizeOptions } from '../base/types/memoize.ts'
import type { MemoizedFunction } from '../group/settings.ts'

/** A function and the checked options that concern its calls. */
export interface Definition<V> {
  readonly name: string
  readonly fn: (...args: unknown[]) => V | PromiseLike<V>
  readonly keys: MemoizedFunction<V>['keys']
  readonly tags: NonNullable<MemoizeOptions<unknown[], V>['tags']>
  readonly ttl: MemoizeOptions<unknown[], V>['ttl']
  readonly errors: 'original' | 'wrapped'
  readonly context: 'caller' | 'none' | undefined
}

export function runnerOf<V> (definition: Definition<V>): MemoizedFunction<V> {
  const { name, fn, keys, tags, ttl } = definition

  async function run (self: unknown, args: unknown[], { setTags, setTtl }: LoadContext<V>): Promise<V> {
    // the function may change its arguments, and `tags` and `ttl` need those of the call
    const value = await fn.apply(self, copyOf(args))
    const tagsOfCall = typeof tags === 'function' ? tags(value, ...args) : tags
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

  return {
    source: fn,
    keys,
    run,
    async runByKey (key, context, unshare) {
      // a get by key lacks the context of a call
      const args = keys === 'arguments' && definition.context !== 'caller' ? decodeArguments(key) : undefined
      if (args === undefined) throw new UnknownArgumentsError()
      return runWithoutThis(fn, self => run(self, args, context), () => {
        context.setTtl(0)
        unshare()
      })
    },
    knownTags: key => typeof tags !== 'function' ? tags : keys === 'arguments' ? tagsWithoutResult(tags, key) : []
  }
}

/**
 * Many `tags` functions use only the arguments. One that needs the result throws, or names the wrong tags. One that
 * may have a side effect is not called.
 */
function tagsWithoutResult (tags: (value: never, ...args: unknown[]) => unknown, key: string): readonly string[] {
  try {
    return onlyReturnsArray(sourceOf(tags)) ? tags(undefined as never, ...decodeArguments(key) ?? []) as string[] : []
  } catch {
    return []
  }
}
