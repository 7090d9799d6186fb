// The codec and the cache may write and copy a plain list element by element.

/**
 * Whether an array has neither holes nor named properties.
 * @param names - its `Object.keys`, which lists named properties after the indexes
 */
export function isPlainList (array: readonly unknown[], names: readonly string[] = Object.keys(array)): boolean {
  return names.length === array.length && (names.length === 0 || names[names.length - 1] === String(names.length - 1))
}
