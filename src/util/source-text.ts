// What the source text of an application's function shows about it. Each answer errs on the safe side, also for a bound
// or built-in function, which has no source.

export function sourceOf (fn: (...args: never[]) => unknown): string {
  return Function.prototype.toString.call(fn)
}

export function isArrow (text: string): boolean {
  return /^(?:async\b\s*)?(?:\(|[\w$]+\s*=>)/.test(text)
}

/** Whether this is an arrow function that returns an array literal and calls nothing, and so has no side effect. */
export function onlyReturnsArray (text: string): boolean {
  return /^(?:\([^()]*\)|[\w$]+)\s*=>\s*\[[^()]*\]$/.test(text)
}

/** Finds the parameters of a function: a single name before an arrow, or the first parentheses. */
const PARAMETERS = /^(?:async\b\s*)?([\w$]+)\s*=>|^[^(]*\(([^)]*)\)/
/** By the position of the context: the parameters that leave it out, or only take named properties from it. */
const TAKES_NAMES = [/^\s*(?:\{[\w$\s,:]*\})?\s*$/, /^\s*[\w$]*\s*(?:,\s*\{[\w$\s,:]*\}\s*)?$/] as const

/**
 * Whether a loader or closure may read the `previous` of its context. One that takes the whole context may.
 * @param position - that of the context among the parameters
 */
export function mayReadPrevious (text: string, position: 0 | 1): boolean {
  const [, name, parameters = name ?? '...'] = PARAMETERS.exec(text) ?? []
  return !TAKES_NAMES[position].test(parameters) || parameters.includes('previous') ||
    (!isArrow(text) && /\barguments\b|\[native code\]/.test(text))
}
