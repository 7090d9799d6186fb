// Runs the application's code outside of any caller's async context. A loaded value is shared by all members, so one
// caller's context (an open transaction, say) must not decide what is loaded. And a node that was started during a
// request must not keep that request's context forever.

import { AsyncResource } from 'node:async_hooks'
import { isMap } from 'node:util/types'

type Resource = AsyncResource & Record<symbol, unknown>
type Namespaces = Record<string, { active: unknown } | null>

/** Runs work in some async context, at once or after the present task. `work` must not throw. */
export type Enter = (work: () => void) => void

/** The symbols under which Node.js keeps the stores of AsyncLocalStorage on a resource. Other runtimes have none. */
function storeSymbolsOf (resource: Resource): symbol[] {
  return Object.getOwnPropertySymbols(resource)
    .filter(({ description }) => description === 'kResourceStore' || description === 'context_frame')
}

/** A context without any store. */
const nowhere = new AsyncResource('groupcache') as Resource
// if this module is loaded during a request, the resource inherits that request's stores
for (const symbol of storeSymbolsOf(nowhere)) nowhere[symbol] = undefined

/**
 * Leaves every AsyncLocalStorage, but not cls-hooked: code that may query the source needs {@link outsideButTraced}.
 *
 * Each call gets a resource of its own. Node.js 20 and 22 keep a store on the current resource, so with a shared one,
 * nested and later calls would see the stores that `work` enters.
 */
export function outside<R> (work: () => R): R {
  return nowhere.runInAsyncScope(() => new AsyncResource('groupcache')).runInAsyncScope(work)
}

const waiting: Array<() => void> = []
let wake: () => void

/**
 * cls-hooked keeps its context in a variable, which no nested call can clear, and passes it on to every callback that
 * is scheduled meanwhile. So the callback that runs the waiting work is scheduled in advance, each by the one before.
 */
function awaitWork (): void {
  void new Promise<void>(resolve => { wake = resolve }).then(() => {
    awaitWork()
    for (const work of waiting.splice(0)) work()
  })
}
outside(awaitWork)

function schedule (work: () => void): void {
  if (waiting.push(work) === 1) wake()
}

/** Leaves every async context, whichever library keeps it. */
const enterOutside: Enter = work => { schedule(() => { outside(work) }) }

/** As {@link enterOutside}, for work that has a result or may throw. */
export function resultOutside<R> (work: () => R | Promise<R>): Promise<R> {
  return new Promise((resolve, reject) => {
    enterOutside(() => {
      try {
        resolve(work())
      } catch (err) {
        // eslint-disable-next-line @typescript-eslint/prefer-promise-reject-errors -- passed on as it was thrown
        reject(err)
      }
    })
  })
}

/** The global state that all copies of OpenTelemetry's API in a process share. */
interface Telemetry {
  context?: { active: () => unknown, with: <R>(context: unknown, work: () => R) => R }
}
const TELEMETRY = Symbol.for('opentelemetry.js.api.1')

/** As {@link enterOutside}, but keeps the current trace context: the work's spans belong to the present caller. */
export function outsideButTraced (): Enter {
  const contexts = (globalThis as { [TELEMETRY]?: Telemetry })[TELEMETRY]?.context
  if (contexts === undefined) return enterOutside
  const active = contexts.active()
  return work => { enterOutside(() => contexts.with(active, work)) }
}

/** Enters the context that is the current one now, with nothing left of the one that asks for the work. */
export function thisContext (): Enter {
  // AsyncResource.bind() costs as much as a load
  const resource = new AsyncResource('groupcache')
  const enter: Enter = work => { resource.runInAsyncScope(work) }
  // a resource replaces every AsyncLocalStorage, but not a namespace that its creator was outside of
  return clsNamespaces() === undefined ? enter : work => { schedule(() => { enter(work) }) }
}

/** Present once cls-hooked has been loaded. */
function clsNamespaces (): Namespaces | undefined {
  return (process as { namespaces?: Namespaces }).namespaces
}

/** Whether an AsyncLocalStorage or a namespace of cls-hooked has a value here. */
export function hasContext (): boolean {
  const resource = new AsyncResource('groupcache') as Resource
  return storeSymbolsOf(resource)
    .map(symbol => resource[symbol])
    // from Node.js 24 on, one Map holds all stores
    .flatMap(store => isMap(store) && store.constructor.name === 'AsyncContextFrame' ? [...store.values()] : [store])
    .concat(Object.values(clsNamespaces() ?? {}).map(namespace => namespace?.active ?? undefined))
    .some(store => store !== undefined)
}
