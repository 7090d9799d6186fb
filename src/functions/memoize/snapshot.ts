// The arguments of a memoized call as they were at the call. The function runs later, and its caller may change them
// meanwhile, as a loop does that sets the page of one URL.

import { isProxy } from 'node:util/types'
import { isSignal } from '../../cache/model/validation.ts'
import { copyData, isBuiltInData } from '../../cache/memory/codec/index.ts'
import { dataOf, kindOf, signalsOf } from '../keys/arguments.ts'
import { isObject } from '../../cache/runtime/data/objects.ts'

export class ArgumentSnapshot {
  /** Nobody may change these; see {@link copy}. */
  readonly args: unknown[]
  /** The objects in the arguments that are still the caller's own, such as connections, apart from signals. */
  readonly uncopied = new Set<object>()
  /** The signals at any depth of the copied arguments. */
  readonly signals = new Set<AbortSignal>()
  /** The signals of uncopied objects, such as a Request, which nothing can replace. */
  readonly fixedSignals: AbortSignal[] = []
  readonly #hasObjects: boolean

  /** @param objectsInKey - lists the objects that the key of the call has encoded */
  constructor (args: unknown[], objectsInKey: (args: unknown[]) => ReadonlySet<object>) {
    let inKey: ReadonlySet<object> | undefined
    this.#hasObjects = args.some(isObject)
    this.args = this.#hasObjects
      ? copyData(args, (object, copy) => {
        if (isSignal(object)) this.signals.add(object)
        else if ((inKey ??= objectsInKey(args)).has(object) && isCopiable(object)) return copyFields(object, copy)
        else this.uncopied.add(object)
        return object
      })
      : args
    for (const object of this.uncopied) this.fixedSignals.push(...signalsOf([object, Reflect.get(object, 'signal')]))
  }

  /** Whether the arguments may hold a connection or a transaction. */
  get mayHoldConnection (): boolean {
    return this.uncopied.size > 0 || !isBuiltInData(copyData(this.args, () => undefined))
  }

  /** Returns arguments that the function may change. @param replace - gets each signal and each uncopied object */
  copy (replace: (object: object) => unknown): unknown[] {
    if (!this.#hasObjects) return this.args
    return copyData(this.args, (object, copy) =>
      this.uncopied.has(object) || this.signals.has(object as AbortSignal) ? replace(object) : copyFields(object, copy))
  }
}

/** Whether an object consists of its fields. A frozen one, such as the constant of an enum, keeps its identity. */
function isCopiable (object: object): boolean {
  const kind = kindOf(object)
  if (kind !== 'instance') return kind !== 'Date'
  return !isProxy(object) && !Object.isFrozen(object) && dataOf(object) === object &&
    !Object.values(object).some(field => typeof field === 'function')
}

function copyFields (object: object, copy: (part: unknown) => unknown): object {
  const fields = (Array.isArray(object) ? Object.assign([], object) : { ...object }) as Record<PropertyKey, unknown>
  for (const name of Reflect.ownKeys(fields)) fields[name] = copy(fields[name])
  return Object.setPrototypeOf(fields, Object.getPrototypeOf(object) as object | null) as object
}
