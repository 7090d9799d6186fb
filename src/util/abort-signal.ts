// How the application's calls stop waiting: by an AbortSignal, which many calls may share.

import { AbortError, TimeoutError } from '@libp2p/interface'
import { getOrInsert } from './limits.js'
import type { Clock } from './clock.js'

/**
 * The calls that wait on each signal. They share one event listener: to add one, Node.js goes through all the others,
 * and it warns of the eleventh.
 */
const waitingOn = new WeakMap<AbortSignal, { readonly listeners: Set<() => void>, readonly notify: () => void }>()

/**
 * Calls `listener` when the signal aborts, if there is a signal. It is never called for a signal that has aborted
 * already.
 *
 * @returns a function that stops listening
 */
export function onAbortOf (signal: AbortSignal | undefined, listener: () => void): () => void {
  if (signal === undefined) return () => {}
  const { listeners, notify } = getOrInsert(waitingOn, signal, () => {
    const listeners = new Set<() => void>()
    return { listeners, notify: () => { for (const each of [...listeners]) if (listeners.has(each)) each() } }
  })
  if (listeners.size === 0) signal.addEventListener('abort', notify)
  listeners.add(listener)
  return () => { if (listeners.delete(listener) && listeners.size === 0) signal.removeEventListener('abort', notify) }
}

/** What a waiter is rejected with when its signal aborts: the signal's reason where it is an error. */
export function abortReason (signal: AbortSignal | undefined): Error {
  const reason: unknown = signal?.reason
  return reason instanceof Error ? reason : new AbortError('aborted by the caller')
}

/**
 * Settles as `work` does, or rejects when the caller's signal aborts before. The work goes on then, and its outcome is
 * ignored.
 */
export async function untilAborted<T> (signal: AbortSignal | undefined, work: Promise<T>): Promise<T> {
  if (signal === undefined) return work
  const aborted = Promise.withResolvers<never>()
  const stopListening = onAbortOf(signal, () => { aborted.reject(abortReason(signal)) })
  if (signal.aborted) aborted.reject(abortReason(signal))
  try {
    return await Promise.race([work, aborted.promise])
  } finally {
    stopListening()
  }
}

/** Runs `work` with a signal that aborts with TimeoutError after `ms` milliseconds of a clock, unless it has ended. */
export async function withDeadline<T> (
  clock: Clock, ms: number, work: (signal: AbortSignal) => Promise<T>
): Promise<T> {
  const deadline = new AbortController()
  const timer = clock.setTimeout(() => { deadline.abort(new TimeoutError(`no answer within ${ms} ms`)) }, ms)
  try {
    return await work(deadline.signal)
  } finally {
    clock.clearTimeout(timer)
  }
}

/** Keeps the source signals alive for as long as the signal that {@link firstOf} made of them. */
const sources = new WeakMap<AbortSignal, readonly AbortSignal[]>()

/**
 * Aborts when the first of `signals` does. Replaces AbortSignal.any(), which on Node 20 and 22 does not keep them
 * alive: an AbortSignal.timeout() that nobody else holds is collected before its time, and its waiters wait forever
 * (nodejs/node#57736).
 */
export function firstOf (...signals: AbortSignal[]): AbortSignal {
  // eslint-disable-next-line no-restricted-properties -- this is the replacement that the rule recommends
  const first = AbortSignal.any(signals)
  sources.set(first, signals)
  return first
}
