// Finds loaders that wait for each other in a cycle: A gets B, B gets A. None of them would ever end, so the get that
// closes the cycle fails with an error that lists the cycle.
//
// An async context tells a get which load it comes from. On Node 20 and 22 such a context makes each await in the
// process take three times as long. So the context exists only while loads run in groups whose loaders may wait for
// other keys.

import { AsyncLocalStorage } from 'node:async_hooks'
import { LoadCircleError, LoadError } from '../base/errors.js'
import { WAITS, type KeyOfGroup } from '../rpc/messages/read.js'
import { addTo } from '../util/limits.js'
import type { Logger } from '@libp2p/interface'
import type { Clock } from '../util/clock.js'
import type { Flight } from './flights.js'
import type { LoadSlot } from './load-slot.js'
import type { Peers } from './peers.js'

interface DetectorHost {
  readonly cluster: string
  readonly clock: Clock
  readonly log: Logger
  readonly isMemoized?: (group: string) => boolean
}

/** A key of a group of a cluster. There may be several clusters in a process. */
interface ClusterKey extends KeyOfGroup { readonly cluster: string }

/** A load in this process whose gets are watched. */
interface WatchedLoad {
  readonly keys: readonly ClusterKey[]
  readonly slot: LoadSlot
  /** What the loader waits for, or has waited for, by {@link nameOf}. */
  readonly waits: Map<string, { readonly target: ClusterKey, readonly work: { readonly isOver: boolean } }>
  /** The loader has asked for a key that was not in memory. */
  hasAsked: boolean
}

/** Cycle detection turns off for a loader after this many loads in a row without a nested get. */
const QUIET_LOADS = 20
/** Milliseconds that a loader waits for a flight before this member looks for a cycle through other processes. */
const FOLLOW_AFTER = 100
/** Limits the keys in one answer, and the keys that one search visits. */
const MAX_WAITS = 256

/** Holds a function, because `util.inspect` of any promise in a loader would show an object, with others' keys. */
const current = new AsyncLocalStorage<() => WatchedLoad | undefined>()
/** The watched loads in this process, by the {@link nameOf} each of their keys. */
const running = new Map<string, Set<WatchedLoad>>()

/** The watched load whose loader makes the current call, if any. */
export function currentLoad (): WatchedLoad | undefined {
  return running.size === 0 ? undefined : current.getStore()?.()
}

/** Wraps a get that has to wait. If a loader has made it, the load releases its slot meanwhile. */
export function releasingSlot<T> (get: Promise<T>): Promise<T> {
  return currentLoad()?.slot.releaseDuring(get) ?? get
}

export class CycleDetector {
  private readonly group: string
  private readonly peers: Peers
  private readonly host: DetectorHost
  private loadsToWatch = QUIET_LOADS

  constructor (group: string, peers: Peers, host: DetectorHost) {
    this.group = group
    this.peers = peers
    this.host = host
  }

  /**
   * Registers a load, unless detection is off. The caller must call {@link end} afterwards. Only a watched load can
   * release its slot, so unwatched loads get at most half of the slots.
   */
  begin (keys: readonly string[], slot: LoadSlot): WatchedLoad | undefined {
    if (this.loadsToWatch === 0 && !slot.queue.isBusy) return undefined
    const load: WatchedLoad = { keys: keys.map(key => this.keyOf(key)), slot, waits: new Map(), hasAsked: false }
    for (const key of load.keys) addTo(running, nameOf(key), load)
    return load
  }

  /** Runs a loader in the context of its load, so that its gets count as waits of that load, and of no other. */
  runIn<R> (load: WatchedLoad | undefined, loader: () => R): R {
    return running.size === 0 ? loader() : current.run(() => load, loader)
  }

  /** @param isLate - the load timed out, as loads in an undetected cycle do */
  end (load: WatchedLoad | undefined, isLate: boolean): void {
    this.loadsToWatch = isLate || load?.hasAsked === true ? QUIET_LOADS : Math.max(0, this.loadsToWatch - 1)
    if (load === undefined) return
    for (const name of load.keys.map(nameOf)) {
      const loads = running.get(name)
      if (loads?.delete(load) === true && loads.size === 0) running.delete(name)
    }
    if (running.size === 0) current.disable()
  }

  /** Call this before a loader waits for a key. @throws LoadError when that closes a cycle within this process */
  check (load: WatchedLoad, key: string): void {
    load.hasAsked = true
    const search = searchFrom(load, this.keyOf(key))
    let step = search.next()
    while (step.done !== true) step = search.next([])
    if (step.value !== undefined) throw this.error(key, step.value)
  }

  /** Records that a loader waits for a key until `work` is over. */
  record (load: WatchedLoad, key: string, work: { readonly isOver: boolean }): void {
    // only the oldest waits: to go through all of them for each key of a long list would block the process
    for (const [name, wait] of load.waits) {
      if (!wait.work.isOver) break
      load.waits.delete(name)
    }
    const target = this.keyOf(key)
    load.waits.set(nameOf(target), { target, work })
  }

  /**
   * As {@link record}, and looks for a cycle through other processes at doubling intervals. A cycle fails the flight,
   * but only if two searches in a row find one.
   */
  follow (load: WatchedLoad, flight: Flight, ms = FOLLOW_AFTER): void {
    const { clock, log } = this.host
    this.record(load, flight.key, flight)
    const look = async (): Promise<void> => {
      const cycle = await this.search(load, flight) && await this.search(load, flight)
      if (cycle !== undefined) flight.settle(undefined, this.error(flight.key, cycle))
      else if (!flight.isOver) this.follow(load, flight, 2 * ms)
    }
    const timer = clock.setTimeout(() => {
      look().catch((err: unknown) => { log('what a load waits for could not be followed - %e', err) })
    }, ms)
    flight.whenAborted(() => { clock.clearTimeout(timer) })
  }

  /** Lists the keys that this member's loads of `key` wait for. */
  waitsOf (key: string): KeyOfGroup[] {
    return waitsOf(this.keyOf(key)).slice(0, MAX_WAITS).map(({ group, key }) => ({ group, key }))
  }

  private async search (load: WatchedLoad, flight: Flight): Promise<ClusterKey[] | undefined> {
    if (flight.isOver) return undefined
    const { ring, self, network } = this.peers
    const search = searchFrom(load, this.keyOf(flight.key))
    let step = search.next()
    for (let visited = 0; step.done !== true; visited++) {
      if (visited === MAX_WAITS) return undefined
      const { group, key } = step.value
      const owner = ring.owner(key) ?? self
      // an owner that has left names no keys
      const keys = owner === self ? [] : await network.peer(owner).call(WAITS, { group, key }).catch(() => [])
      step = search.next(keys.map(next => ({ cluster: this.host.cluster, ...next })))
    }
    return step.value
  }

  private keyOf (key: string): ClusterKey {
    return { cluster: this.host.cluster, group: this.group, key }
  }

  private error (key: string, cycle: ClusterKey[]): LoadError {
    const { isMemoized } = this.host
    const shown = cycle.map(step => isMemoized?.(step.group) === true ? { ...step, key: '…' } : step)
    const cause = new LoadCircleError(shown)
    return new LoadError({ group: this.group, key, isPrivate: isMemoized?.(this.group), cause })
  }
}

function nameOf ({ cluster, group, key }: ClusterKey): string {
  return JSON.stringify([cluster, group, key])
}

/** Lists the keys that this process's loads of a key wait for. */
function waitsOf (key: ClusterKey): ClusterKey[] {
  return [...running.get(nameOf(key)) ?? []]
    .flatMap(({ waits }) => [...waits.values()].flatMap(({ target, work }) => work.isOver ? [] : target))
}

/**
 * Searches breadth first for a chain of waits that leads from `from` to a key of `load`. Yields each key that it
 * visits, and takes the keys that loads of it in other processes wait for.
 *
 * @returns the cycle, if there is one
 */
function * searchFrom (
  load: WatchedLoad,
  from: ClusterKey
): Generator<ClusterKey, ClusterKey[] | undefined, ClusterKey[]> {
  const paths = [[...load.keys.slice(0, 1), from]]
  const seen = new Set<string>()
  for (const path of paths) {
    const last = path.at(-1) as ClusterKey
    const { cluster, group, key } = last
    if (load.keys.some(own => own.key === key && own.group === group && own.cluster === cluster)) return path
    if (seen.has(nameOf(last))) continue
    seen.add(nameOf(last))
    for (const next of [...waitsOf(last), ...yield last]) paths.push([...path, next])
  }
  return undefined
}
