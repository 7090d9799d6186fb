// The option `scope`, and the guard against reading a scoped function from work that all scopes share:
// 1. A tenant asks for a page, whose loader runs outside the request.
// 2. The loader calls a scoped function, which sees no tenant, and returns the rows of all.
// 3. The page, with those rows, goes to every tenant.

import { InvalidParametersError } from '@libp2p/interface'
import { OwnStorage } from '../util/async-stores.ts'
import { outside } from '../util/outside.ts'
import { show } from './errors.ts'
import { refuse } from './validation.ts'
import type { MemoizeScope } from './types/memoize.ts'

/** A run of a loader or function that has left the async context of its caller. */
interface DetachedRun {
  /** The scope that the cache has entered for the run, if any. */
  readonly scope: MemoizeScope | undefined
  /** A queue or a socket may keep the context of a run forever. */
  isOver: boolean
}

/** What {@link readScope} returns if `getStore` throws. Like any symbol, it cannot be part of a key. */
const UNREADABLE = Symbol('unreadable')

const runs = new OwnStorage<DetachedRun>()
/** A program without any scope does not pay for the guard. */
let hasScopes = false

export function scopeOption (value: unknown): MemoizeScope | false | undefined {
  if (value === undefined || value === false) return value
  const { getStore, run } = Object(value) as Record<string, unknown>
  if (typeof getStore !== 'function' || typeof run !== 'function') {
    refuse('scope', 'an AsyncLocalStorage, an object with its methods getStore and run, or false', value)
  }
  hasScopes = true
  return value as MemoizeScope
}

/** Wraps a function that runs without its caller's context. @param scope - the one that has been entered for it */
export function guardScopes<Args extends unknown[], R> (
  fn: (...args: Args) => R, scope?: MemoizeScope
): (...args: Args) => R | Promise<Awaited<R>> {
  return (...args) => {
    if (!hasScopes) return fn(...args)
    const run = { scope, isOver: false }
    return runs.run(run, () => Promise.try(fn, ...args)).finally(() => { run.isOver = true })
  }
}

/**
 * The value of a scope for the current call.
 * @param name - of the function that is called
 * @throws InvalidParametersError if the call comes from shared work that has not entered the scope
 */
export function readScope (scope: MemoizeScope, name: string): unknown {
  const value = storeOf(scope)
  const run = runs.getStore()
  if (run === undefined || run.isOver || run.scope === scope) return value
  if (value !== undefined && !Object.is(value, outside(() => storeOf(scope)))) return value
  throw new InvalidParametersError(
    `scope of ${show(name)}: expected a call inside the scope, got one from a loader or function whose result all ` +
    `scopes share. Enter the scope there, give that function the same \`scope\`, or give ${show(name)} \`scope: false\``
  )
}

/** The value of a scope, without the guard. */
export function storeOf (scope: MemoizeScope): unknown {
  try {
    return scope.getStore()
  } catch {
    // as `storage.getStore().tenant` does in a job
    return UNREADABLE
  }
}
