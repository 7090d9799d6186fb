// The option `classes`: how the instances of a listed class are taken apart, and made again.
//
// An instance normally travels as its own properties, and gets its prototype back; no constructor runs. Three sorts
// travel as a "state" instead, from which their class rebuilds them:
//
// - values such as Decimal and ObjectId, whose string stays the same when a new version changes their properties
// - instances with private fields, which only a constructor can create
// - Mongoose documents; see mongoose.ts

import { isDeepStrictEqual, types } from 'node:util'
import { refuse } from '../../base/validation.ts'
import { dehydrate, hydrate, isModel, type Document } from './mongoose.ts'
import { isScalar, isTemporal } from './scalars.ts'

/** A class, with the static members that matter here. */
export interface ListedClass {
  new (state: unknown): Instance
  readonly prototype: object
  fromJSON? (json: unknown): Instance
  from? (text: unknown): Instance
}

interface Instance {
  toJSON? (): unknown
}

/** The listed classes, by the names under which their instances travel. */
export type Classes = ReadonlyMap<string, ListedClass>

/** A private field in the source text of a class, as it was written or as TypeScript and esbuild compile it. */
const PRIVATE_FIELD = /this\.#|private\w*Get\(this/i
/** The names that a minifier gives. They may stand for other classes in the next build. */
const MINIFIED_NAME = /^.{1,2}$/

/** @throws InvalidParametersError */
export function classesOption (list: unknown = []): Classes {
  if (!Array.isArray(list)) refuse('classes', 'an array of classes', list)
  const classes = new Map<string, ListedClass>()
  for (const Class of new Set(list as ListedClass[])) {
    if (typeof Class?.prototype !== 'object') refuse('classes', 'only classes', Class)
    const name = nameOf(Class)
    if (classes.has(name)) refuse('classes', 'a different name for each class', name)
    classes.set(name, Class)
  }
  return classes
}

/** Describes a set of classes. Members whose descriptions differ do not read each other's values. */
export function signatureOf (classes: Classes): string {
  const names = [...classes.keys()]
  const minified = names.filter(name => MINIFIED_NAME.test(name))
  // if two builds have swapped these names, the same list has them in another order
  return [...names.sort(), ...minified.length > 1 ? minified : []].join()
}

export function nameOf (Class: ListedClass): string {
  // bundlers add a suffix like $1 to classes that they rename
  return isModel(Class) ? Class.modelName : Class.name.replace(/\$\d*$/, '')
}

/** Whether an instance would not work, or would show more, if it had only its data properties and its prototype. */
export function hasHiddenState (instance: object): boolean {
  for (let Class: unknown = instance.constructor; typeof Class === 'function'; Class = Object.getPrototypeOf(Class)) {
    if (PRIVATE_FIELD.test(Function.prototype.toString.call(Class))) return true
  }
  const losesProperties = types.isMap(instance) || types.isSet(instance) || types.isDate(instance)
  return losesProperties ? Object.keys(instance).length > 0 : Object.hasOwn(instance, 'toJSON')
}

/** The state from which {@link rebuild} makes an equal instance, or undefined if none is needed or known. */
export function stateOf (Class: ListedClass, instance: Instance): unknown[] | undefined {
  try {
    if (isModel(Class)) return dehydrate(Class, instance as Document)
    const json = instance.toJSON?.()
    if (json === undefined || (typeof json !== 'string' && !hasHiddenState(instance))) return undefined
    if (Class.fromJSON !== undefined) return [json]
    const rebuilt = rebuild(Class, [json])
    return isDeepStrictEqual([rebuilt, rebuilt.toJSON?.()], [instance, json]) ? [json] : undefined
  } catch {
    // the constructor expects other arguments
    return undefined
  }
}

export function rebuild (Class: ListedClass, state: readonly unknown[]): Instance {
  if (isModel(Class)) return hydrate(Class, state) as Instance
  const [json] = state
  return (isTemporal(Class.prototype) ? Class.from?.(json) : Class.fromJSON?.(json)) ?? new Class(json)
}

/** Turns the decoded properties of an instance into that instance. */
export function withClass (Class: ListedClass, data: unknown): object {
  const instance = Object.setPrototypeOf(data, Class.prototype) as object
  // the numbers of big.js find their class only through a property of their own
  if (instance.constructor !== Class) instance.constructor = Class
  return instance
}

/**
 * Whether an instance with a `toJSON` still works after it has travelled as its properties. The objects of ORMs and
 * date libraries do not, because they refer to metadata, locales and functions.
 *
 * @param copy - encodes and decodes the instance, and says whether all instances inside it kept their classes
 */
export function survives (instance: Instance, copy: () => { copied: unknown, isWhole: boolean }): boolean {
  const json = jsonOf(instance)
  // there is nothing to compare with
  if (json === undefined) return true
  try {
    const { copied, isWhole } = copy()
    // the string of a date shows too little of it to prove that its other methods work
    if (!isWhole && json.startsWith('"')) return false
    return jsonOf(copied) === json || jsonOf(instance) !== json
  } catch {
    return false
  }
}

/** @returns undefined if the value is circular, or a `toJSON` in it fails */
function jsonOf (value: unknown): string | undefined {
  try {
    return JSON.stringify(value, (_name, part: unknown) => typeof part === 'bigint' ? `${part}n` : part)
  } catch {
    return undefined
  }
}

/** What to do about an instance that has lost its class. It recommends `classes` only where that is known to work. */
export function adviceFor (instance: Instance): string {
  if ('$__' in instance) return 'Query with lean(), or return toObject()'
  if (isScalar(instance as object) || (instance.toJSON === undefined && !hasHiddenState(instance))) {
    return 'List the class in the option `classes`, or return plain data'
  }
  return `Return ${jsonOf(instance)?.startsWith('"') === true ? 'a string' : 'a plain object'} instead, or see ` +
    'docs/with-your-database.md for what the option `classes` can restore'
}
