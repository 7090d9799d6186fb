// Encodes the arguments of a memoized call as a key, and decodes them at the member that runs the function.
//
// A key is the arguments as JSON, separated by commas, with properties in sorted order. Values that JSON lacks are
// written as undefined, NaN, Infinity, -0, 1n and Date(2030-01-01T00:00:00.000Z). Members of different versions and
// values in a folder depend on this format, so it must not change.

import { InvalidParametersError } from '@libp2p/interface'
import { isDate } from 'node:util/types'
import { MAX_KEY_BYTES } from '../util/constants.js'
import { show } from '../base/errors.js'
import { refuse } from '../base/validation.js'

/** Also ends the descent into a circular structure. */
const MAX_DEPTH = 100
const SUPPORTED = 'a string, number, boolean, null, undefined, BigInt, Date, array or plain object'
const SHORT_ENOUGH = `arguments of at most ${MAX_KEY_BYTES} bytes in all`
/** A string of these characters needs no escapes, and quoting it is faster than JSON.stringify. */
const UNESCAPED = /^[ !#-[\]-~]*$/
/** A string, with the colon that makes it a property name; or any other scalar. */
const TOKEN = /"(?:[^"\\]|\\.)*":?|[^,[\]{}]+/g
const CONSTANTS: Readonly<Record<string, unknown>> = { true: true, false: false, null: null, undefined }

/** A value that cannot be part of a key. The path to it is collected while the recursion unwinds. */
class Unsupported extends Error {
  readonly path: string[] = []

  constructor (expected: string, got: string) {
    super(`expected ${expected}, got ${got}`)
  }
}

/** @param name - of the function @throws InvalidParametersError that names the argument */
export function encodeArguments (name: string, args: readonly unknown[]): string {
  let key = ''
  for (let i = 0; i < args.length; i++) {
    try {
      key = i === 0 ? encode(args[i], 0) : `${key},${encode(args[i], 0)}`
      if (key.length * 3 > MAX_KEY_BYTES && Buffer.byteLength(key) > MAX_KEY_BYTES) {
        throw new Unsupported(SHORT_ENOUGH, 'more')
      }
    } catch (err) {
      if (!(err instanceof Unsupported)) throw err
      const at = err.path.length === 0 ? '' : ` at ${err.path.slice(0, 8).join('.')}`
      throw new InvalidParametersError(`argument ${i + 1} of ${show(name)}${at}: ${err.message}`)
    }
  }
  return key
}

function encode (value: unknown, depth: number): string {
  if (typeof value === 'string') return UNESCAPED.test(value) ? `"${value}"` : JSON.stringify(value)
  if (typeof value === 'number') return Object.is(value, -0) ? '-0' : `${value}`
  if (typeof value === 'bigint') return `${value}n`
  if (typeof value === 'boolean' || value === null || value === undefined) return `${value}`
  if (typeof value !== 'object') throw new Unsupported(SUPPORTED, `a ${typeof value}`)
  if (depth === MAX_DEPTH) throw new Unsupported(`at most ${MAX_DEPTH} levels`, 'a deeper or circular structure')
  const kind = kindOf(value)
  if (kind === undefined) throw new Unsupported(SUPPORTED, `an instance of ${value.constructor?.name}`)
  for (const symbol of Object.getOwnPropertySymbols(value)) {
    if (Object.prototype.propertyIsEnumerable.call(value, symbol)) throw new Unsupported('string keys', 'a symbol')
  }
  const names = Object.keys(value)
  // indices come before other names, so the last name shows whether there are any others
  const length = kind === 'array' ? (value as unknown[]).length : 0
  if (kind !== 'object' && (names.length !== length || Number(names.at(-1) ?? -1) !== length - 1)) {
    throw new Unsupported(`a plain ${kind}`, 'one with holes or named properties')
  }
  if (kind === 'Date') return `Date(${(value as Date).toJSON() ?? 'invalid'})`
  // sort() is slow even for two names
  if (kind === 'object' && names.some((name, i) => i > 0 && name < (names[i - 1] as string))) names.sort()
  let text = ''
  for (const name of names) {
    if (text !== '') text += ','
    if (kind === 'object') text += `${encode(name, depth)}:`
    try {
      text += encode((value as Record<string, unknown>)[name], depth + 1)
    } catch (err) {
      if (err instanceof Unsupported) err.path.unshift(name)
      throw err
    }
    // checked as it grows: a structure that shares its parts can be exponentially larger than its memory
    if (text.length > MAX_KEY_BYTES) throw new Unsupported(SHORT_ENOUGH, 'more')
  }
  return kind === 'array' ? `[${text}]` : `{${text}}`
}

/** @returns undefined for an instance of any other class, subclasses included */
function kindOf (value: object): 'object' | 'array' | 'Date' | undefined {
  const prototype: unknown = Object.getPrototypeOf(value)
  if (prototype === Object.prototype) return 'object'
  // another realm, such as that of a Jest test, has prototypes of its own: only their number is the same
  let count = 0
  for (let at = prototype; at !== null; at = Object.getPrototypeOf(at)) count++
  if (Array.isArray(value)) return count === 2 ? 'array' : undefined
  // fake timers replace Date with a subclass
  if (isDate(value)) return count === 2 || prototype === Date.prototype ? 'Date' : undefined
  return count <= 1 ? 'object' : undefined
}

/** @throws InvalidParametersError unless {@link encodeArguments} can produce the key */
export function decodeArguments (name: string, key: string): unknown[] {
  // with each scalar wrapped in a string, the key is JSON
  const json = key.replace(TOKEN, token => token.endsWith(':') ? token : JSON.stringify(token))
  try {
    const args = decode(JSON.parse(`[${json}]`)) as unknown[]
    // another spelling of the same arguments would be cached under a key that `remove` never names
    if (encodeArguments(name, args) === key) return args
  } catch {
    // malformed keys are refused below as well
  }
  refuse('key', `the encoded arguments of a call of ${show(name)}, such as 7,"USD"`, key)
}

function decode (node: unknown): unknown {
  if (typeof node !== 'string') {
    const parts = node as Record<string, unknown>
    // JSON.parse made `__proto__` an own property, so assigning to it leaves the prototype alone
    for (const name of Object.keys(parts)) parts[name] = decode(parts[name])
    return parts
  }
  if (node.startsWith('"')) return JSON.parse(node)
  if (node.startsWith('Date(')) return new Date(node.slice(5, -1))
  if (node.endsWith('n')) return BigInt(node.slice(0, -1))
  return Object.hasOwn(CONSTANTS, node) ? CONSTANTS[node] : Number(node)
}
