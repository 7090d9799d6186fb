// The `this` of a memoized function. A key says nothing about it, so a result that was made from it must not be shared.
// The function runs with a proxy in its place, which shows whether it is used.

import { UnknownArgumentsError, show } from '../base/errors.ts'
import { isArrow, sourceOf } from '../util/source-text.ts'
import { warnOnce } from '../util/warnings.ts'

type AnyFunction = (...args: never[]) => unknown
type RunWithThis<V> = (self: unknown) => Promise<V>

const COMMENT_OR_STRING = /\/\*[^]*?\*\/|\/\/.*|'.*?'|".*?"/g
/** Finds a test for `this`, such as `this?.log`. A call without a `this` has no proxy, and takes the other branch. */
const TESTS_THIS = /\bthis\s*(?:\?|&&|[!=]==?\s*(?:null|void|undefined))|(?:!|\bif\s*\(\s*)this\b(?!\s*[.[])/
/** Finds what bypasses a proxy: a private field, also after a compiler has rewritten it, or a look-up in a WeakMap. */
const BYPASSES_PROXY = /\bthis\s*\.\s*#|(?:private\w*|\.get|\.has)\(this\b(?!\s*[.[?])/i
/** Finds a helper that gets only `this`, and may look it up in a WeakMap, as in `stateOf(this)`. */
const ASKS_HELPER = /(?<=[\w$])(?<!\.(?:call|apply|bind))\(this\)/
/** Finds one that gets more, as in `rowsOf(this, year)`. A compiler's helper gets the body of the function too. */
const ASKS_HELPER_WITH_MORE =
  /(?<=[\w$])(?<!\.call|\.bind|[aA]pply)\((?:[^()]*,\s*)?this\s*(?:\)|,(?![^)]*\b(?:function|void|null|undefined)\b))/
/** Finds a wrapper, which passes its `this` on with all of its arguments, as in `invoke(fn, this, args)`. */
const FORWARDS_ARGUMENTS = /^[^)]*\.\.\.|\barguments\b/
/** What runtimes and compilers say when a proxy lacks a private field or an internal slot of its target. */
const WRONG_RECEIVER = /private|receiver|illegal invocation/i

/** False for an arrow function and a bound one, which ignore the `this` of their call. */
export function receivesThis (fn: AnyFunction): boolean {
  const source = sourceOf(fn)
  return source.includes('[native code]') ? !fn.name.startsWith('bound ') : !isArrow(source)
}

function uses (fn: AnyFunction, pattern: RegExp): boolean {
  return receivesThis(fn) && pattern.test(sourceOf(fn).replace(COMMENT_OR_STRING, ''))
}

function bypassesProxy (fn: AnyFunction): boolean {
  return uses(fn, BYPASSES_PROXY) || uses(fn, ASKS_HELPER) ||
    (uses(fn, ASKS_HELPER_WITH_MORE) && !uses(fn, FORWARDS_ARGUMENTS))
}

function isWrongReceiver (err: unknown): boolean {
  const { name, message } = Object(err) as Partial<Error>
  return name === 'TypeError' && WRONG_RECEIVER.test(String(message))
}

/** A proxy that calls `onUse` before each operation. The methods of `target` get the target itself as their `this`. */
function proxyOf (target: object, onUse: () => void): object {
  const proxy: object = new Proxy(target, new Proxy({}, {
    get: (_, trap: keyof typeof Reflect) => (...args: unknown[]): unknown => {
      onUse()
      // the last argument of these traps is the proxy, and accessors need the target
      if (trap === 'get' || trap === 'set') args.pop()
      const result: unknown = Reflect.apply(Reflect[trap] as AnyFunction, undefined, args)
      return trap === 'get' && typeof result === 'function' && args[1] !== 'constructor' ? onTarget(result) : result
    }
  }))
  const onTarget = (method: object): object => new Proxy(method as AnyFunction, {
    apply: (fn, self, args): unknown => Reflect.apply(fn, self === proxy ? target : self, args)
  })
  return proxy
}

/** Finds out whether a function uses the object on which it is called. */
export class ThisWatcher {
  readonly #name: string
  #isUsed: boolean

  constructor (name: string, fn: AnyFunction) {
    this.#name = name
    this.#isUsed = uses(fn, TESTS_THIS) || bypassesProxy(fn)
  }

  /** Whether a call with this `this` has to run uncached. If so, this warns. */
  forbidsCaching (self: unknown): boolean {
    if (!this.#isUsed || self === undefined || self === null) return false
    const message = `${show(this.#name)} uses its \`this\`, which is not part of its keys, so its calls on objects ` +
      'run uncached. If all objects give the same results, memoize `method.bind(object)`, or set ' +
      "`context: 'none'`. Otherwise pass what differs, such as the tenant, as an argument"
    warnOnce('GROUPCACHE_UNCACHED_METHOD', message, this.#name)
    return true
  }

  /** @param unshare - called if the outcome was made from `self` */
  async run<V> (self: unknown, run: RunWithThis<V>, unshare: () => void): Promise<V> {
    const state = { isUsed: false, isOver: false }
    const onUse = (): void => {
      state.isUsed = this.#isUsed = true
      this.forbidsCaching(self)
      // the result may contain the proxy, which the codec then reads
      if (state.isOver) unshare()
    }
    try {
      try {
        // a primitive can have no proxy
        if (!this.#isUsed && Object(self) === self) return await run(proxyOf(self as object, onUse))
      } catch (err) {
        // a TypeError with a cause reports another failure, as that of `fetch` does
        const mayBeFromProxy = state.isUsed && err instanceof TypeError && err.cause === undefined
        if (!isWrongReceiver(err) && !mayBeFromProxy) throw err
      }
      onUse()
      return await run(self)
    } finally {
      state.isOver = true
      if (state.isUsed) unshare()
    }
  }
}

/**
 * Runs a function for a get by key, which has no `this` to give it.
 * @param unshare - called if the outcome is only for the caller of the get
 * @throws UnknownArgumentsError if the function needs its `this`, even if it catches that error
 */
export async function runWithoutThis<V> (fn: AnyFunction, run: RunWithThis<V>, unshare: () => void): Promise<V> {
  const isOptional = uses(fn, TESTS_THIS)
  const isUnobservable = isOptional || bypassesProxy(fn)
  const self = { isUsed: false }
  const refuse = (): never => {
    self.isUsed = true
    throw new UnknownArgumentsError()
  }
  try {
    const value = await run(isOptional ? undefined : proxyOf({}, refuse))
    if (!self.isUsed) return value
  } catch (err) {
    if (!self.isUsed && !isWrongReceiver(err) && !(isUnobservable && err instanceof TypeError)) throw err
  } finally {
    if (isUnobservable) unshare()
  }
  throw new UnknownArgumentsError()
}
