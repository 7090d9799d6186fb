// Runs the application's code outside of any caller's async context. A loaded value is shared by all members, so one
// caller's AsyncLocalStorage (an open transaction, say) must not decide what is loaded. And a node that was started
// during a request must not keep that request's context forever.

import { AsyncResource } from 'node:async_hooks'

/** A context without any store. */
const nowhere = new AsyncResource('groupcache') as unknown as Record<symbol, unknown> & AsyncResource
// If this module is loaded during a request, the resource inherits that request's stores. Node keeps them under a
// symbol with one of two names, which this loop clears. In a runtime without these symbols, the context stays the one
// in which this module was loaded.
for (const symbol of Object.getOwnPropertySymbols(nowhere)) {
  if (symbol.description === 'kResourceStore' || symbol.description === 'context_frame') nowhere[symbol] = undefined
}

/**
 * Each call gets a resource of its own. Node.js 20 and 22 keep a store on the current resource, so with a shared one,
 * nested and later calls would see the stores that `work` enters.
 */
export function outside<R> (work: () => R): R {
  return nowhere.runInAsyncScope(() => new AsyncResource('groupcache')).runInAsyncScope(work)
}

/** The global state that all copies of OpenTelemetry's API in a process share. */
interface Telemetry {
  context?: { active: () => unknown, with: <R>(context: unknown, work: () => R) => R }
}
const TELEMETRY = Symbol.for('opentelemetry.js.api.1')

/**
 * Returns a function that runs work as {@link outside} does, but keeps the current trace context: its spans belong to
 * the caller of this function.
 */
export function outsideButTraced (): (work: () => void) => void {
  const contexts = (globalThis as { [TELEMETRY]?: Telemetry })[TELEMETRY]?.context
  if (contexts === undefined) return outside
  const active = contexts.active()
  return work => { outside(() => contexts.with(active, work)) }
}
