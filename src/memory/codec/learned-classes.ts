// The classes that a group has seen in the results of its loader or function in this process. Their instances travel
// as their properties and a reference to their class, and get their prototype back wherever the class is known.
//
// A value with such instances begins with the ids of their classes, so that a reader can tell without decoding it
// whether it knows them all. group/gets/class-learner.ts acts if it does not.

import { C1, Unpackr } from 'msgpackr/pack'
import { types } from 'node:util'
import { hash32 } from '../../ring/hash-ring.ts'
import { dropOldest } from '../../util/limits.ts'
import { nameOf, type ListedClass } from './classes.ts'

/** The first bytes of `[C1, 'classes', ids, value]`. */
const HEAD = Buffer.from('\x94\xc1\xa7classes', 'latin1')
/** Takes the place of an id if the instances are to stay plain. */
const PLAIN = ''
const MAX_CLASSES = 1_000
/** Limits {@link KnownClass.keys}. */
const MAX_KEYS = 10_000
/** State in a WeakMap or in the engine. Unlike a private field, its absence may give a wrong answer and no error. */
const EXTERNAL_STATE = /\.(?:get|has)\(this\)|\{ \[native code\] \}$/

const unpackr = new Unpackr({ useRecords: false, structuredClone: false })
/** By prototype; {@link PLAIN} = its class cannot be restored. */
const ids = new WeakMap<object, string>()

interface KnownClass {
  /** The newest prototype of an id; undefined = several classes of that name and source are in use. */
  prototype: object | undefined
  /** While it may be a twin of the class that it has replaced: the hashes of the keys that were made with it. */
  keys?: Set<number> | undefined
  /** The function defines the class anew in each run, so a run shows nothing about earlier values. */
  isPerRun?: boolean
}

export class LearnedClasses {
  /** Called when a stored value may decode to other instances than before. */
  onChange = (): void => {}
  readonly #known = new Map<string, KnownClass>()
  /** The ids that a run in this process has not brought. Another build makes them. */
  readonly #foreign = new Set<string>()
  readonly #seen = new WeakSet<object>()

  /** Whether a prototype has ever been learned. */
  readonly has = (prototype: unknown): boolean => this.#seen.has(prototype as object)

  prototypeOf (id: string): object | undefined {
    return this.#known.get(id)?.prototype
  }

  /** Whether the value of a key has an instance whose class only a run in this process can show. */
  lacks (key: string, encoded: Uint8Array): boolean {
    return namesClasses(encoded) && idsIn(encoded).some(id => {
      const known = this.#known.get(id)
      return known === undefined ? id !== PLAIN : known.keys?.has(hash32(key)) === false
    })
  }

  /** The first id in a value that this process has tried in vain to learn. */
  foreignIn (encoded: Uint8Array): string | undefined {
    if (this.#foreign.size === 0 || !namesClasses(encoded)) return undefined
    return idsIn(encoded).find(id => this.#foreign.has(id) && !this.#known.has(id))
  }

  /** Call this when this process has made a key whose cached value {@link lacks} a class. */
  noteRun (key: string, cached: Uint8Array): void {
    for (const id of idsIn(cached)) {
      const known = this.#known.get(id)
      if (known === undefined && id !== PLAIN) dropOldest(this.#foreign.add(id), MAX_CLASSES)
      if (known?.keys?.has(hash32(key)) !== true) continue
      // the key has the newest class now, so that is no twin. If no other key has it, this very run has defined it
      known.isPerRun = known.keys.size === 1
      known.keys = undefined
      this.onChange()
    }
  }

  /**
   * A class replaces an earlier one with the same id, as after a hot reload. But it may be a twin from the same factory
   * with another closure, so the first read of an earlier value makes that again. If the earlier class is seen again,
   * the id stands for two classes, and for neither from then on.
   *
   * @returns whether the id now stands for this prototype
   */
  learn (id: string, prototype: object, key: string): boolean {
    const known = this.#known.get(id)
    if (known?.prototype === prototype) {
      if (known.keys !== undefined) dropOldest(known.keys.add(hash32(key)), MAX_KEYS)
      return true
    }
    if (known === undefined ? this.#known.size === MAX_CLASSES : known.prototype === undefined) return false
    const isNew = !this.#seen.has(prototype)
    this.#seen.add(prototype)
    const keys = known === undefined || known.isPerRun === true ? undefined : new Set([hash32(key)])
    this.#known.set(id, isNew ? { ...known, prototype, keys } : { prototype: undefined })
    this.onChange()
    return isNew
  }
}

/** The classes of one value that is being encoded. */
export class ClassTable {
  readonly #learned: LearnedClasses
  readonly #key: string
  readonly #ids: string[] = []
  readonly #prototypes: object[] = []

  constructor (learned: LearnedClasses, key: string) {
    this.#learned = learned
    this.#key = key
  }

  /** Learns the class of an instance. @returns its index in the table; undefined = the instance stays plain */
  indexOf (instance: object): number | undefined {
    const prototype = Object.getPrototypeOf(instance) as object
    const id = idOf(prototype)
    if (id === PLAIN || !isWholeInItsData(instance, prototype)) return undefined
    const index = this.#ids.indexOf(id)
    const first = this.#prototypes[index]
    const isLearned = this.#learned.learn(id, prototype, this.#key)
    if (first === undefined) {
      if (!isLearned) return undefined
      this.#ids.push(id)
      return this.#prototypes.push(prototype) - 1
    }
    if (first === prototype && isLearned) return index
    // this value has two classes with one id
    this.#learned.learn(id, first, this.#key)
    this.#ids[index] = PLAIN
    return undefined
  }

  /** Puts the table in front of a written value, unless it is empty. */
  around (written: unknown): unknown {
    return this.#ids.length === 0 ? written : [C1, 'classes', this.#ids, written]
  }
}

/** Whether a value in the default codec's format has instances of learned classes. */
export function namesClasses (encoded: Uint8Array): boolean {
  return encoded[0] === HEAD[0] && HEAD.every((byte, i) => encoded[i] === byte)
}

function idsIn (encoded: Uint8Array): string[] {
  let found: unknown
  try {
    unpackr.unpackMultiple(encoded.subarray(HEAD.length), (first: unknown) => {
      found = first
      return false
    })
  } catch {
    // the value is malformed, which decoding it will report
  }
  return Array.isArray(found) ? found as string[] : []
}

/** The name of a class, and a digest of its source and that of its ancestors: minifiers swap names between builds. */
function idOf (prototype: object): string {
  let id = ids.get(prototype)
  if (id !== undefined) return id
  const sources: string[] = []
  for (let each = prototype; Object.getPrototypeOf(each) !== null; each = Object.getPrototypeOf(each) as object) {
    // an old-style subclass may have no `constructor` of its own, so that it cannot be told from its siblings
    sources.push(each.constructor?.prototype === each ? Function.prototype.toString.call(each.constructor) : '')
  }
  if (sources[0] === '' || sources.some(source => EXTERNAL_STATE.test(source))) id = PLAIN
  else {
    // a static member may hide the name
    const Class = prototype.constructor as ListedClass
    const name = typeof Class.name === 'string' ? encodeURIComponent(nameOf(Class).toWellFormed()) : ''
    id = `${name} ${hash32(sources.join('\n')).toString(36)}`
  }
  ids.set(prototype, id)
  return id
}

/** Whether the methods of an instance find all that they need in its enumerable data properties. */
function isWholeInItsData (instance: object, prototype: object): boolean {
  const names = Object.keys(instance)
  if (types.isProxy(instance) || Reflect.ownKeys(instance).length !== names.length) return false
  // functions are left out, which would uncover the method that one overrides. A bound method does the same as it
  return names.every(name => {
    if (!(name in prototype)) return true
    const part = (instance as Record<string, unknown>)[name]
    return typeof part !== 'function' || part.name === `bound ${name}`
  })
}
