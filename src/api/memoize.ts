// Turns a function into a group whose keys identify its calls. The caller runs the function, when it has the turn.

import { contextOption } from '../base/context-option.ts'
import { functionOption, oneOf, optionsObject, refuse, tagsOption } from '../base/validation.ts'
import { GROUP_OPTIONS } from '../group/settings.ts'
import { GroupHandle } from './group-handle.ts'
import { customKeys, encodedKeys } from './memoize-call-keys.ts'
import { callAfterWrite, callInWrite } from './memoize-in-write.ts'
import { KeyEncoder } from './memoize-key.ts'
import { CallMakers } from './memoize-maker.ts'
import { runnerOf, type Definition } from './memoize-run.ts'
import { signalOf } from './memoize-signals.ts'
import { getUnshared, runUncached } from './uncached.ts'
import type { GroupOptions, LoadContext } from '../base/types/group.ts'
import type { MemoizeOptions, Memoized } from '../base/types/memoize.ts'
import type { Doubt } from '../group/uncached-calls.ts'
import type { GroupRegistry } from './group-registry.ts'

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
  const { tags, ttl, key: customKey, errors, context, inheritTags = true, ...rest } =
    optionsObject('options', options, OPTIONS)
  for (const loader of ['load', 'loadMany'] as const) {
    if ((rest as GroupOptions<V>)[loader] !== undefined) {
      refuse('options', 'no loader, because the memoized function is the loader', loader)
    }
  }
  const definition: Definition<V> = {
    name,
    fn,
    keys: customKey === undefined ? 'arguments' : 'custom',
    tags: typeof tags === 'function' ? tags : tagsOption('tags', tags),
    ttl,
    errors: oneOf('errors', errors, ['original', 'wrapped'], 'original'),
    context: contextOption(context)
  }
  const encoder = new KeyEncoder(name)
  const keyOf = customKey === undefined ? encodedKeys(name, encoder) : customKeys(name, encoder, customKey)
  const runner = runnerOf(definition)
  const group = registry.open<V>(name, {
    ...rest,
    inheritTags,
    ttl: typeof ttl === 'function' ? undefined : ttl,
    load: (key, context: LoadContext<V>) => runner.runByKey(key, context, () => {})
  }, runner)
  const state = GroupHandle.stateOf(group)
  if (typeof definition.tags === 'function' || definition.tags.length > 0) state.reads.noteTags()
  const makers = new CallMakers(definition, keyOf, () => {
    const { replace, memoized = runner } = state.settings
    return replace ? memoized : runner
  })

  // not an async function, which would add two promises to each hit
  function memoized (this: unknown, ...args: unknown[]): Promise<V> {
    try {
      const call = { key: keyOf(args), self: this, args }
      const signal = encoder.hasSeenSignal || customKey !== undefined ? signalOf(args) : undefined
      const { ambiguousClass } = encoder
      if (ambiguousClass !== undefined) {
        return runUncached(state, call.key, makers.declared(call), doubtOfArgument(ambiguousClass), { signal })
      }
      if (this !== undefined && !makers.acceptsThis(this)) {
        return getUnshared(state, call.key, makers.declared(call), 'none', { signal })
      }
      if (group.isInWrite) return (group.isAfterWrite ? callAfterWrite : callInWrite)(group, makers, call, signal)
      return GroupHandle.getOrMake(group, call.key, signal, () => makers.shared(call))
    } catch (err) {
      // oxlint-disable-next-line typescript/prefer-promise-reject-errors -- as an async function does
      return Promise.reject(err)
    }
  }

  return Object.assign(memoized, {
    group,
    key: (...args) => keyOf(args),
    remove: async (...args) => GroupHandle.removeCall(group, keyOf(args)),
    clear: options => group.clear(options)
  } satisfies Pick<Memoized<unknown[], V>, keyof Memoized<unknown[], V>>)
}

function doubtOfArgument (className: string): Doubt {
  const advice = `for an instance of ${className}, whose toJSON() may leave out what the result depends on. Pass an ` +
    'id or plain data, or set the option `key`'
  return { reason: 'argument', advice }
}
