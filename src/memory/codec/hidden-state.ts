// Finds the data of an instance that is not in its properties: private fields, WeakMaps and the engine's own slots.
// No program can read these, so the source text of the class has to tell.

import { isNative, typeOfPrototype } from './data.ts'

/** A private field or a WeakMap, as it was written or as TypeScript, Babel, SWC and esbuild compile it. */
const PRIVATE_STATE = /\b[a-z_]\w*\.#|(?:[pP]rivate\w*Get|_private_field_get)\(this|\.(?:get|has)\(this\)/
const PRIVATE_FIELD = /(?<=this\.#)[\w$]+(?![\w$(])/g

const hasPrivateState = new WeakMap<object, boolean>()

/** The prototypes of an instance, up to the built-in type that its class extends. */
function prototypesOf (instance: object): object[] {
  const prototype = Object.getPrototypeOf(instance) as object | null
  return prototype === null || typeOfPrototype(prototype) !== undefined ? [] : [prototype, ...prototypesOf(prototype)]
}

function sourceOf ({ constructor }: object): string {
  return typeof constructor === 'function' ? Function.prototype.toString.call(constructor) : ''
}

export function hasHiddenState (instance: object): boolean {
  const prototypes = prototypesOf(instance)
  const isPrivate = (prototype: object): boolean => PRIVATE_STATE.test(sourceOf(prototype)) ||
    (Object.hasOwn(prototype, 'constructor') && isNative(prototype.constructor))
  if (prototypes.some(prototype => hasPrivateState.getOrInsertComputed(prototype, isPrivate))) return true
  // the getters and the iterator of an instance without properties have their data from elsewhere
  return Reflect.ownKeys(instance).length === 0 &&
    (gettersOf(instance).length > 0 || prototypes.some(prototype => Object.hasOwn(prototype, Symbol.iterator)))
}

/** The names of the getters that an instance has from its class. */
export function gettersOf (instance: object): string[] {
  return prototypesOf(instance).flatMap(prototype => Object.entries(Object.getOwnPropertyDescriptors(prototype))
    .flatMap(([name, property]) => 'value' in property ? [] : name))
}

/** Whether `toJSON` names some of the private fields of its class, but not all. */
export function isOmittingPrivateField (instance: { toJSON?: unknown }): boolean {
  const shown = new Set(String(instance.toJSON).match(PRIVATE_FIELD))
  const all = new Set(prototypesOf(instance).map(sourceOf).join().match(PRIVATE_FIELD))
  return shown.size > 0 && !shown.isSupersetOf(all)
}
