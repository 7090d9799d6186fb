// Whether a memoized function uses its `this`, and how it runs for a get by key, which has no `this` to give it. A
// result that the missing `this` may have caused must never reach a real call.

import { UnknownArgumentsError } from '../base/errors.js'
import { isArrow, sourceOf } from '../util/source-text.js'

/** Finds a test for `this`, such as `this?.log` or `if (this)`, also after a compiler has rewritten it. */
const TESTS_THIS = /\bthis\s*(?:\?|&&|\|\||[!=]=|instanceof\b)|(?:!|\btypeof\s+|\bif\s*\(\s*)this\b(?!\s*[.[])/
/** Finds the uses of `this` that a proxy cannot see: a private field, or a look-up in a WeakMap. */
const HIDES_THIS = /\bthis\s*\.\s*#|(?<!\.(?:apply|call|bind)|__awaiter|__generator|__async)\(\s*this\s*[,)]/

/** False if `fn` cannot see the `this` of its call. A proxy has no source text, and may pass `this` on. */
export function mayUseThis (fn: (...args: never[]) => unknown): boolean {
  const source = sourceOf(fn)
  if (source.includes('[native code]')) return !fn.name.startsWith('bound ')
  return !isArrow(source) && /\b(?:this|super)\b/.test(source)
}

/**
 * @param run - calls `fn` with this `this`
 * @param unshare - called if the outcome is only for the caller of the get
 * @throws UnknownArgumentsError if the function needs its `this`, even if it catches that error
 */
export async function runWithoutThis<V> (
  fn: (...args: never[]) => unknown, run: (self: unknown) => Promise<V>, unshare: () => void
): Promise<V> {
  if (!mayUseThis(fn)) return run(undefined)
  const source = sourceOf(fn)
  const isOptional = TESTS_THIS.test(source)
  const isUnobservable = isOptional || HIDES_THIS.test(source)
  const self = { isUsed: false }
  const refuse = (): never => {
    self.isUsed = true
    throw new UnknownArgumentsError()
  }
  try {
    const value = await run(isOptional ? undefined : new Proxy({}, { get: refuse, has: refuse }))
    if (!self.isUsed) return value
  } catch (err) {
    if (!self.isUsed && !(isUnobservable && err instanceof TypeError)) throw err
  } finally {
    if (isUnobservable) unshare()
  }
  throw new UnknownArgumentsError()
}
