// Checks the options and the lists of keys that a group's methods are called with.

import { jittered } from '../group/tags/lifetime.ts'
import { limitedTags } from '../group/tags/limit.ts'
import { abortReason } from '../util/abort-signal.ts'
import { durationOption, givenTtl, optionsObject, refuseKey, signalOption, tagsOption } from '../base/validation.ts'
import type { CacheGroup } from '../group/cache-group.ts'
import type { WaitOptions } from '../group/gets/batch.ts'
import type { GetOptions, GetOrSetOptions, SetOptions, SignalOptions } from '../base/types/group.ts'

/** The key of an option that makes a value a result: the dependencies on the versions of the code that has made it. */
export const VERSIONS = Symbol.for('groupcache.versions')
export type ResultOptions = SetOptions & { [VERSIONS]?: readonly string[] | undefined }

export const SET_OPTIONS = ['ttl', 'tags', 'wait', 'signal'] as const

/** @throws the reason of a signal that is aborted already */
export function checkOptions<T extends SignalOptions> (options: T, known: ReadonlyArray<keyof T & string>): void {
  const signal = signalOption(optionsObject('options', options, known).signal)
  if (signal?.aborted === true) throw abortReason(signal)
}

/** Checks the options of a get, and converts its timeout to milliseconds. @param more - other options of the call */
export function waitOptions (
  options?: GetOptions, more?: ReadonlyArray<keyof GetOrSetOptions>
): WaitOptions | undefined {
  if (options === undefined) return undefined
  checkOptions<GetOrSetOptions>(options, ['signal', 'timeout', ...more ?? []])
  const { signal, timeout } = options
  return { signal, timeout: timeout === undefined ? undefined : durationOption('timeout', timeout, 0, 0) }
}

/** Takes the ttl and tags of a value that is set from the options. Only the group's ttl is spread. */
export function valueOptions<V> (
  group: CacheGroup<V>, key: string, { ttl, tags, [VERSIONS]: versions }: ResultOptions
): { ttl: number, tags: string[] } {
  const own = group.ownDependencies(key)
  return {
    ttl: ttl === undefined ? jittered(group.defaultTtl(key), group.host.random()) : givenTtl(ttl),
    tags: limitedTags(group.name, tagsOption('tags', tags), versions === undefined ? own : [...own, ...versions])
  }
}

export function checkKeys (keys: unknown): asserts keys is readonly unknown[] {
  if (!Array.isArray(keys)) refuseKey('keys', 'an array of strings', keys)
}
