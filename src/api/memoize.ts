// Turns a function into a group whose keys identify its calls. The caller runs the function, when it has the turn.
//
// The group also has a loader, which decodes the arguments from the key. It serves those who have nothing but a key:
// `group.get()` and the HTTP server.

import { InvalidParametersError } from '@libp2p/interface'
import { contextOption, warnOfInference } from '../base/context-option.js'
import { UnknownArgumentsError, show } from '../base/errors.js'
import { functionOption, oneOf, optionsObject, refuse, tagsOption } from '../base/validation.js'
import { noteRead } from '../group/tags/dependencies.js'
import { GROUP_OPTIONS, type MemoizedFunction } from '../group/settings.js'
import { abortReason, firstOf } from '../util/abort-signal.js'
import { resultOutside } from '../util/outside.js'
import { onlyReturnsArray, sourceOf } from '../util/source-text.js'
import { warnOnce } from '../util/warnings.js'
import { GroupHandle } from './group-handle.js'
import { copyOf, isPlain, signalsOf } from './memoize-arguments.js'
import { KeyEncoder, decodeArguments, shortened } from './memoize-key.js'
import { mayUseThis, runWithoutThis } from './memoize-this.js'
import { getUnshared } from './uncached.js'
import type { GroupOptions, LoadContext } from '../base/types/group.js'
import type { MemoizeOptions, Memoized } from '../base/types/memoize.js'
import type { Maker } from '../group/turns/offer.js'
import type { GroupRegistry } from './group-registry.js'

const OPTIONS = ['key', 'tags', 'errors', 'context', ...GROUP_OPTIONS.filter(name => name !== 'privateKeys')] as
  Array<keyof MemoizeOptions<unknown[], unknown>>

/** See Groupcache.memoize. */
export function memoize<V> (
  registry: GroupRegistry,
  name: string,
  fn: (...args: unknown[]) => V | PromiseLike<V>,
  options: MemoizeOptions<unknown[], V> = {}
): Memoized<unknown[], V> {
  functionOption('fn', fn)
  const { tags, ttl, key: customKey, errors: errorsOption, context: contextGiven, inheritTags = true, ...rest } =
    optionsObject('options', options, OPTIONS)
  for (const loader of ['load', 'loadMany'] as const) {
    if ((rest as GroupOptions<V>)[loader] !== undefined) {
      refuse('options', 'no loader, because the memoized function is the loader', loader)
    }
  }
  const fixedTags = typeof tags === 'function' ? [] : tagsOption('tags', tags)
  const errors = oneOf('errors', errorsOption, ['wrapped', 'original'], 'wrapped')
  const declared = contextOption(contextGiven)
  const isInContext = declared === 'caller'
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
    },
    async runByKey (key, context, unshare) {
      // a get by key lacks the context of a call
      const args = customKey === undefined && !isInContext ? decodeArguments(key) : undefined
      if (args === undefined) throw new UnknownArgumentsError()
      return runWithoutThis(fn, self => own.run(self, args, context), () => {
        context.setTtl(0)
        unshare()
      })
    },
    knownTags: key => typeof tags === 'function' && customKey === undefined ? tagsWithoutResult(tags, key) : fixedTags
  }
  const group = registry.open<V>(name, {
    ...rest,
    inheritTags,
    ttl: typeof ttl === 'function' ? undefined : ttl,
    load: (key, context: LoadContext<V>) => own.runByKey(key, context, () => {})
  }, own)
  const state = GroupHandle.stateOf(group)
  const { reads } = state
  if (typeof tags === 'function' || fixedTags.length > 0) reads.noteTags()
  const usesThis = mayUseThis(fn)
  /** The first object that a call had as its `this`, until one has another. Then each may belong to a request. */
  let onlyThis: unknown
  let hasManyThis = false

  function noteThis (self: unknown): void {
    hasManyThis ||= onlyThis !== undefined
    onlyThis = hasManyThis ? undefined : self
  }

  /** Names what may hold the connection of a call's request, if anything. @param args - without their signals */
  function requestIn (self: unknown, args: unknown[]): string | undefined {
    if (declared === 'none') return undefined
    if (hasManyThis && self !== undefined) return 'its `this`'
    // `key` may ignore a connection. The default key covers all data of its arguments, apart from their signals
    return (customKey === undefined ? signalsOf(args).length > 0 : !isPlain(args)) ? 'an argument' : undefined
  }

  /** @param args - a copy, because the caller may change its own while the call waits */
  function makerOf (key: string, self: unknown, args: unknown[], keepsContext = isInContext): Maker<V> {
    const signals = signalsOf(args)
    const withSignal = (signal?: AbortSignal): unknown[] => copyOf(args, new Map(signals.map(each => [each, signal])))
    const makeWith = (args: unknown[], context: LoadContext<V>, unshare: () => void): Promise<V> => {
      const { replace, memoized = own } = state.settings
      // instances are not copied, so the caller may have changed one while the call waited
      if (customKey === undefined && keyOf(args) !== key) unshare()
      return (replace ? memoized : own).run(self, args, context)
    }
    const through = keepsContext ? 'the async context' : requestIn(self, signals.length === 0 ? args : withSignal())
    return {
      isCall: true,
      inference: through === undefined || isInContext ? undefined : () => ({ subject: show(name), through }),
      keepsContext,
      errors,
      async make (context, unshare) {
        try {
          for (const signal of signals) signal.throwIfAborted()
          return await makeWith(args, context, unshare)
        } catch (err) {
          if (signals.some(({ aborted }) => aborted)) unshare()
          throw err
        }
      },
      makeInBackground: through === undefined
        ? (context, unshare) => makeWith(withSignal(context.signal), context, unshare)
        : undefined
    }
  }

  /** As {@link makerOf}, without the option `context`: the function gets its caller's context if `key` needs that. */
  async function makerByKey (key: string, self: unknown, given: unknown[]): Promise<Maker<V>> {
    const args = copyOf(given)
    // `key` may throw, as `storage.getStore().tenant` does without a store
    const isSame = await resultOutside(() => keyOf(given) === key || keyOf(args) === key).catch(() => false)
    if (!isSame) {
      const message = `the \`key\` of ${show(name)} depends on the caller's async context, so the function runs in ` +
        "that context, and sees an open transaction too. Set `context: 'caller'` to confirm that, or `context: 'none'`"
      warnOnce('GROUPCACHE_CALLER_CONTEXT', message, show(name))
    }
    return makerOf(key, self, args, !isSame)
  }

  /**
   * Only a function without tags that cannot see the transaction, through its context, its `this` or an argument
   * that `key` ignores, takes the cached route in a write scope. Inherited tags show only when it runs, so the writer
   * stops waiting at their first sign: the load may be waiting for the writer's connection or locks.
   */
  async function callInWrite (key: string, self: unknown, args: unknown[], signal?: AbortSignal): Promise<V> {
    const maker = makerOf(key, self, copyOf(args))
    const hasThis = usesThis && self !== undefined && self !== null
    const mayHoldTransaction = declared !== 'none' && (customKey !== undefined || hasThis)
    noteRead(reads, undefined, state.memory.describe(key, state.clock.now(), 'servable'))
    if (reads.hasTags || mayHoldTransaction || maker.makeInBackground === undefined) {
      if (reads.hasTags) return getUnshared(state, key, maker, 'none', { signal })
      const inference = hasThis && declared === undefined ? { subject: show(name), through: 'its `this`' } : undefined
      return getUnshared(state, key, maker, 'untagged', { signal }, () => { warnOfInference(inference, 'in write') })
    }
    const { promise, resolve } = Promise.withResolvers<{ value: V } | void>()
    reads.onTags.add(resolve)
    // a failure may be for lack of an uncommitted row
    GroupHandle.getOrMake(group, key, signal, () => maker).then(value => { resolve({ value }) }, () => { resolve() })
    const cached = await promise
    reads.onTags.delete(resolve)
    return cached === undefined ? getUnshared(state, key, maker, 'none', { signal }) : cached.value
  }

  /**
   * Handles a call in the async context of a write that has ended. It is cached as usual, unless it could see the
   * transaction of another write, which a queue may run in that context.
   */
  async function callAfterWrite (key: string, self: unknown, args: unknown[], signal?: AbortSignal): Promise<V> {
    const maker = await makerOfCall(key, self, args)
    if (maker.makeInBackground !== undefined) return GroupHandle.getOrMake(group, key, signal, () => maker)
    const forWriter = reads.hasTags ? 'none' : 'untagged'
    const warn = (): void => { warnOfInference(maker.inference?.(), 'after write') }
    return getUnshared(state, key, maker, maker.keepsContext === true ? forWriter : 'all', { signal }, warn)
  }

  function makerOfCall (key: string, self: unknown, args: unknown[]): Maker<V> | Promise<Maker<V>> {
    const isInferred = customKey !== undefined && declared === undefined
    return isInferred ? makerByKey(key, self, args) : makerOf(key, self, copyOf(args))
  }

  // not an async function, which would add two promises to each hit
  function memoized (this: unknown, ...args: unknown[]): Promise<V> {
    try {
      if (usesThis && this !== onlyThis && this !== undefined && this !== null) noteThis(this)
      const key = keyOf(args)
      const signal = encoder.hasSeenSignal || customKey !== undefined ? signalOf(args) : undefined
      if (encoder.ambiguousClass !== undefined) {
        warnOfAmbiguous(name, encoder.ambiguousClass)
        return getUnshared(state, key, makerOf(key, this, copyOf(args)), 'none', { signal })
      }
      if (group.isInWrite) return (group.isAfterWrite ? callAfterWrite : callInWrite)(key, this, args, signal)
      return GroupHandle.getOrMake(group, key, signal, () => makerOfCall(key, this, args))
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

/** Combines the signals of a call. @throws the reason of one that has aborted */
function signalOf (args: unknown[]): AbortSignal | undefined {
  const signals = signalsOf(args)
  if (signals.length === 0) return undefined
  const signal = signals.length > 1 ? firstOf(...signals) : signals[0] as AbortSignal
  if (signal.aborted) throw abortReason(signal)
  return signal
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

function warnOfAmbiguous (name: string, className: string): void {
  warnOnce(
    'GROUPCACHE_AMBIGUOUS_ARGUMENT',
    `${show(name)} runs uncached for an instance of ${className}, whose toJSON() may leave out what the result ` +
      'depends on. Pass an id or plain data, or set the option `key`',
    name
  )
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
