// Loaders that wait for each other in a circle: A gets B, B gets A. None of them would ever end, so the get that closes the circle fails, and says how it goes.
//
// A load is known to what its loader does by an async context. On Node 20 and 22 that makes each await in the process take three times as long. So there is one
// only while loads run of groups whose loaders wait for others, as far as is known: see Watch.

import { AsyncLocalStorage } from 'node:async_hooks'
import { LoadCircleError } from '../errors.js'

/** A key of a group of a cluster. There may be several clusters in a process. */
export interface Place { readonly cluster: string, readonly group: string, readonly key: string }

/** Something that a load waits for. */
export interface Wait { isOver: boolean }

/** A load that runs in this process. */
export interface Load {
  readonly places: readonly Place[]
  readonly waits: Map<string, { readonly place: Place, readonly wait: Wait }>
  /** Its loader wanted something that was not in memory. */
  hasAsked: boolean
}

/** Loads in a row that ask for nothing, after which a loader is taken for one that never does. */
const QUIET_LOADS = 20

/** Says of a group whether its loads are to be known to what they do. */
export class CircleWatch {
  #left = QUIET_LOADS

  get isOn (): boolean {
    return this.#left > 0
  }

  /** @param isLate - it took longer than it may, as those in a circle do that was not found */
  ended (load: Load | undefined, isLate: boolean): void {
    if (isLate || load?.hasAsked === true) this.#left = QUIET_LOADS
    else if (this.#left > 0) this.#left--
  }
}

const current = new AsyncLocalStorage<Load>()
/** By the name of a key, its loads that run in this process. While there are none, nobody asks in a load. */
export const running = new Map<string, Set<Load>>()

function nameOf ({ cluster, group, key }: Place): string {
  return JSON.stringify([cluster, group, key])
}

/** A loader is about to run, by {@link runIn}. To be followed by {@link endLoad}. */
export function beginLoad (places: readonly Place[]): Load {
  const load: Load = { places, waits: new Map(), hasAsked: false }
  for (const place of places) {
    const name = nameOf(place)
    running.set(name, (running.get(name) ?? new Set()).add(load))
  }
  return load
}

/** What `work` waits for is what the load waits for. */
export function runIn<R> (load: Load, work: () => R): R {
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

/** The load whose loader asks, if any does. */
export function asking (): Load | undefined {
  const load = running.size === 0 ? undefined : current.getStore()
  if (load !== undefined) load.hasAsked = true
  return load
}

/**
 * A loader is about to wait for the value of a key.
 *
 * @throws LoadCircleError when the load of that key waits for this one
 */
export function waitFor (load: Load, place: Place, wait: Wait): void {
  const way = wayTo(load, place, [...load.places.slice(0, 1), place], new Set())
  if (way !== undefined) throw new LoadCircleError(way)
  for (const [name, { wait }] of load.waits) if (wait.isOver) load.waits.delete(name)
  load.waits.set(nameOf(place), { place, wait })
}

/** What the loads of a key in this process wait for. */
export function waitsOf (place: Place): Place[] {
  return [...running.get(nameOf(place)) ?? []].flatMap(load => [...load.waits.values()].filter(({ wait }) => !wait.isOver).map(({ place }) => place))
}

/** Places of one answer, and of one way. */
export const MAX_WAITS = 256

/** As {@link waitFor}, with what loads of other processes wait for. @returns the circle, where there is one */
export async function follow (load: Load, from: Place, ask: (place: Place) => Promise<Place[]>): Promise<Place[] | undefined> {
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

/** How `from` leads to a key of `load`, by what loads wait for. */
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
