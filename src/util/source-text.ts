// What the source text of an application's function shows about it. Each answer errs on the safe side, also for a bound
// or built-in function, which has no source.

export function sourceOf (fn: (...args: never[]) => unknown): string {
  return Function.prototype.toString.call(fn)
}

export function isArrow (text: string): boolean {
  return /^(?:async\b\s*)?(?:\(|[\w$]+\s*=>)/.test(text)
}
