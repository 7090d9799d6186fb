// The option `classes`: how the instances of a listed class are taken apart, and made again.
//
// An instance normally travels as its own properties, and gets its prototype back; no constructor runs. Three sorts
// travel as a "state" instead, from which their class rebuilds them:
//
// - values such as Decimal and ObjectId, whose string stays the same when a new version changes their properties
// - instances with private fields, which only a constructor can create
// - Mongoose documents, whose properties refer to their schema and connection

import { isDeepStrictEqual, types } from 'node:util'
import { refuse } from '../../base/validation.js'

/** A class, with the static members that matter here. */
export interface ListedClass {
  new (state: unknown): Instance
  readonly prototype: object
  fromJSON? (json: unknown): Instance
}

/** A Mongoose model. Its documents travel in BSON, as they come from the database. */
interface Model extends ListedClass {
  readonly modelName: string
  readonly base: { mongo: { BSON: Record<'serialize' | 'deserialize', (value: unknown) => unknown> } }
  hydrate (data: unknown, projection: unknown, options: object): Instance
}

interface Instance {
  toJSON? (): unknown
  toObject? (options: object): object
}

/** The listed classes, by the names under which their instances travel. */
export type Classes = ReadonlyMap<string, ListedClass>

/** A private field in the source of a class, as it was written or as TypeScript and esbuild compile it. */
const PRIVATE_FIELD = /this\.#|private\w*Get\(this/i
/** Overrides the options of a Mongoose schema, so that a document gives its data as it is stored. */
const AS_STORED = { transform: false, getters: false, virtuals: false, minimize: false, versionKey: true }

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
export function stateOf (Class: ListedClass, instance: Instance): unknown {
  try {
    if (isModel(Class)) {
      const stored = Class.base.mongo.BSON.serialize(instance.toObject?.(AS_STORED))
      // hydrate() adds defaults to populated documents, and omits populated virtuals
      return JSON.stringify(rebuild(Class, stored)) === JSON.stringify(instance) ? stored : undefined
    }
    const json = instance.toJSON?.()
    if (json === undefined || (typeof json !== 'string' && !hasHiddenState(instance))) return undefined
    if (Class.fromJSON !== undefined) return json
    const rebuilt = new Class(json)
    return isDeepStrictEqual([rebuilt, rebuilt.toJSON?.()], [instance, json]) ? json : undefined
  } catch {
    // the constructor expects other arguments
    return undefined
  }
}

export function rebuild (Class: ListedClass, state: unknown): Instance {
  if (!isModel(Class)) return Class.fromJSON?.(state) ?? new Class(state)
  const data = Class.base.mongo.BSON.deserialize(state)
  // defaults would fill in the fields that the query has left out
  return Class.hydrate(data, undefined, { hydratedPopulatedDocs: true, defaults: false })
}

/** Turns the decoded properties of an instance into that instance. */
export function withClass (Class: ListedClass, data: unknown): object {
  const instance = Object.setPrototypeOf(data, Class.prototype) as object
  // the numbers of big.js find their class only through a property of their own
  if (instance.constructor !== Class) instance.constructor = Class
  return instance
}

export function isModel (Class: ListedClass): Class is Model {
  return 'modelName' in Class && 'hydrate' in Class
}
