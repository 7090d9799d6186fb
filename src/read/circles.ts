// Finds loaders that wait for each other in a circle: A gets B, B gets A. None of them would ever end, so the get that
// closes the circle fails with an error that lists the circle.
//
// An async context tells a get which load it comes from. On Node 20 and 22 such a context makes each await in the
// process take three times as long. So the context exists only while loads run in groups whose loaders may wait for
// other keys: see CircleWatch.

import { AsyncLocalStorage } from 'node:async_hooks'
import { LoadCircleError } from '../api/errors.js'
import { addTo } from '../util/limits.js'

/** A key of a group of a cluster. There may be several clusters in a process. */
export interface Place { readonly cluster: string, readonly group: string, readonly key: string }

/** Something that a load waits for. */
export interface Wait { isOver: boolean }

/** A load that runs in this process. */
export interface Load {
  readonly places: readonly Place[]
  readonly waits: Map<string, { readonly place: Place, readonly wait: Wait }>
  /** The loader has asked for a key that was not in memory. */
  hasAsked: boolean
}

/** After this many loads in a row that ask for no key, the group's loader is assumed never to ask. */
const QUIET_LOADS = 20

/** Decides whether a group's loads run in an async context. */
export class CircleWatch {
  #left = QUIET_LOADS

  get isOn (): boolean {
    return this.#left > 0
  }

  /** @param isLate - the load timed out, as loads in an undetected circle do */
  ended (load: Load | undefined, isLate: boolean): void {
    if (isLate || load?.hasAsked === true) this.#left = QUIET_LOADS
    else if (this.#left > 0) this.#left--
  }
}

const current = new AsyncLocalStorage<Load | undefined>()
/** Maps the name of a key to its watched loads in this process. While the map is empty, no get is traced to a load. */
export const running = new Map<string, Set<Load>>()

function nameOf ({ cluster, group, key }: Place): string {
  return JSON.stringify([cluster, group, key])
}

/** Registers a load that {@link runIn} is about to run. The caller must call {@link endLoad} afterwards. */
export function beginLoad (places: readonly Place[]): Load {
  const load: Load = { places, waits: new Map(), hasAsked: false }
  for (const place of places) {
    const name = nameOf(place)
    addTo(running, name, load)
  }
  return load
}

/** Runs `work` in the load's context, so that its gets count as waits of that load, and of no other. */
export function runIn<R> (load: Load | undefined, work: () => R): R {
  return current.run(load, work)
}

export function endLoad (load: Load): void {
  for (const place of load.places) {
    const name = nameOf(place)
    const loads = running.get(name)
    if (loads?.delete(load) === true && loads.size === 0) running.delete(name)
  }
  if (running.size === 0) current.disable()
}

/** The load whose loader makes the current call, if any. Marks that load as having asked. */
export function asking (): Load | undefined {
  const load = running.size === 0 ? undefined : current.getStore()
  if (load !== undefined) load.hasAsked = true
  return load
}

/**
 * Records that a loader is about to wait for the value of a key.
 *
 * @throws LoadCircleError when the load of that key waits for `load`
 */
export function waitFor (load: Load, place: Place, wait: Wait): void {
  const way = wayTo(load, place, [...load.places.slice(0, 1), place], new Set())
  if (way !== undefined) throw new LoadCircleError(way)
  for (const [name, { wait }] of load.waits) if (wait.isOver) load.waits.delete(name)
  load.waits.set(nameOf(place), { place, wait })
}

/** Lists the keys that this process's loads of a key wait for. */
export function waitsOf (place: Place): Place[] {
  return [...(running.get(nameOf(place)) ?? [])].flatMap(load =>
    [...load.waits.values()].filter(({ wait }) => !wait.isOver).map(({ place }) => place)
  )
}

/** Limits the places in one answer, and the places that one search visits. */
export const MAX_WAITS = 256

/**
 * Looks for a circle as {@link waitFor} does, but also follows the waits of loads in other processes.
 * @returns the circle, if there is one
 */
export async function follow (
  load: Load,
  from: Place,
  ask: (place: Place) => Promise<Place[]>
): Promise<Place[] | undefined> {
  const targets = new Set(load.places.map(nameOf))
  const ways = [[...load.places.slice(0, 1), from]]
  const seen = new Set<string>()
  for (const way of ways) {
    const last = way.at(-1) as Place
    const name = nameOf(last)
    if (targets.has(name)) return way
    if (seen.has(name)) continue
    seen.add(name)
    if (seen.size > MAX_WAITS) return undefined
    for (const next of [...waitsOf(last), ...await ask(last)]) ways.push([...way, next])
  }
  return undefined
}

/** Finds a chain of waits that leads from `from` to a key of `load`. */
function wayTo (load: Load, from: Place, way: Place[], seen: Set<string>): Place[] | undefined {
  const name = nameOf(from)
  if (load.places.some(place => nameOf(place) === name)) return way
  if (seen.has(name)) return undefined
  seen.add(name)
  for (const next of waitsOf(from)) {
    const found = wayTo(load, next, [...way, next], seen)
    if (found !== undefined) return found
  }
  return undefined
}
