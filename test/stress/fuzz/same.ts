// Whether a value came back from a codec as it went in.

/** @param around - what is being compared: a value may be in itself */
export function isSame (a: unknown, b: unknown, around: readonly unknown[] = []): boolean {
  if (a === b || Object.is(a, b) || around.includes(a)) return true
  if (a === null || b === null || typeof a !== 'object' || typeof b !== 'object') return false
  if (ArrayBuffer.isView(a) || ArrayBuffer.isView(b)) {
    return ArrayBuffer.isView(a) && ArrayBuffer.isView(b) && tagOf(a) === tagOf(b) && bytesOf(a).equals(bytesOf(b))
  }
  if (a instanceof ArrayBuffer || b instanceof ArrayBuffer) {
    return a instanceof ArrayBuffer && b instanceof ArrayBuffer && Buffer.from(a).equals(Buffer.from(b))
  }
  if (a instanceof Date || b instanceof Date) {
    return a instanceof Date && b instanceof Date && Object.is(a.getTime(), b.getTime())
  }
  if (a instanceof RegExp || b instanceof RegExp) {
    return a instanceof RegExp && b instanceof RegExp && String(a) === String(b)
  }
  const within = [...around, a]
  if (a instanceof Error || b instanceof Error) {
    return a instanceof Error && b instanceof Error && a.name === b.name && a.message === b.message
  }
  for (const Kind of [Set, Map]) {
    if (a instanceof Kind || b instanceof Kind) {
      return a instanceof Kind && b instanceof Kind && isSame([...a], [...b], within)
    }
  }
  if (Array.isArray(a) !== Array.isArray(b) || (Array.isArray(a) && a.length !== (b as unknown[]).length)) return false
  if (Array.isArray(a)) {
    return Array.from(a as unknown[]).every((item, index) => isSame(item, (b as unknown[])[index], within))
  }
  const [keys, others] = [Object.keys(a), Object.keys(b)]
  return (
    keys.length === others.length &&
    keys.every(
      key =>
        Object.hasOwn(b, key) &&
        isSame((a as Record<string, unknown>)[key], (b as Record<string, unknown>)[key], within)
    )
  )
}

/** That of a Buffer is Uint8Array's. */
function tagOf (view: ArrayBufferView): string {
  return Object.prototype.toString.call(view)
}

function bytesOf ({ buffer, byteOffset, byteLength }: ArrayBufferView): Buffer {
  return Buffer.from(buffer, byteOffset, byteLength)
}
