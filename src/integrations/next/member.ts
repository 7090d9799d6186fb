// The member of a Next.js server: started once for each process, and stopped before Next.js ends it.

import { constants } from 'node:os'
import { serveOptions } from '../cli/serve-options.js'
import { createGroupcache } from '../../index.js'
import { messageOf } from '../../base/errors.js'
import { endBy, stopListener } from '../../api/stop-on-signals.js'
import { warn, warnOnce } from '../../util/warnings.js'
import { BuildSite } from './build-site.js'
import { Site } from './site.js'
import type { GroupcacheOptions, StandaloneGroupcache } from '../../base/types/groupcache.js'

const SIGNALS = ['SIGTERM', 'SIGINT'] as const
/**
 * Milliseconds to wait for the first other member: this process should know its revalidations before the first request.
 */
const DISCOVERY_WAIT = 2_000

interface Shared { starting?: Promise<StandaloneGroupcache> | undefined, site?: Site | BuildSite | undefined }

/** Next.js may load this module several times in a process. */
const KEY = Symbol.for('groupcache/next')
const globals = globalThis as { [KEY]?: Shared }
const shared = globals[KEY] ??= {}

/** `next build` has no member, and no need of one. */
const isBuild = (): boolean => process.env.NEXT_PHASE === 'phase-production-build'

/** @internal */
export function currentSite (): Site | BuildSite | undefined {
  if (isBuild()) shared.site ??= new BuildSite()
  if (shared.site === undefined && shared.starting === undefined) {
    warnOnce('GROUPCACHE_NEXT', 'nothing is cached: startMember() was not called in register() of instrumentation.js')
  }
  return shared.site
}

/**
 * Makes this process a member. To be called in `register()` of `instrumentation.js`; later calls return the same
 * member. SIGTERM and SIGINT reach Next.js only after the member has handed over its values.
 *
 * @param options - as for `createGroupcache`; `maxBytes` limits the pages and all other entries of Next.js, by default
 * to 64 MiB. Absent options come from the environment, as for `groupcache serve`: `GROUPCACHE_CLUSTER`,
 * `GROUPCACHE_DISCOVERY`, `GROUPCACHE_MAX_BYTES` and so on
 * @returns undefined while `next build` runs
 * @throws what `createGroupcache` throws
 */
export async function startMember (options: GroupcacheOptions = {}): Promise<StandaloneGroupcache | undefined> {
  if (isBuild()) return undefined
  shared.starting ??= start(options)
  try {
    return await shared.starting
  } catch (err) {
    shared.starting = undefined
    throw err
  }
}

async function start (options: GroupcacheOptions): Promise<StandaloneGroupcache> {
  // developers on one network must not share a cache: each has a database of their own
  const isAlone =
    process.env.NODE_ENV === 'development' &&
    options.discovery === undefined &&
    process.env.GROUPCACHE_CONFIG === undefined &&
    process.env.GROUPCACHE_DISCOVERY === undefined
  const env = isAlone ? { ...process.env, GROUPCACHE_DISCOVERY: 'none' } : process.env
  const { node, maxBytes } = await serveOptions({}, env)
  const cache = await createGroupcache({ ...node, ...options })
  const site = new Site(cache, options.maxBytes ?? maxBytes)
  stopBeforeOthers(cache)
  try {
    if (!isAlone) await cache.ready({ members: 2, signal: AbortSignal.timeout(DISCOVERY_WAIT) })
  } catch (err) {
    // the first member of a cluster finds no other
    if ((err as Error).name !== 'TimeoutError') throw err
  }
  await site.revalidations.pull()
  shared.site = site
  return cache
}

/**
 * Next.js ends the process some milliseconds after a signal. So this holds the signal back from other listeners until
 * the member has stopped, or a repeated SIGINT insists.
 */
function stopBeforeOthers (cache: StandaloneGroupcache): void {
  // raw listeners, so that a `once` listener stays one
  const held = SIGNALS.flatMap(signal =>
    process.rawListeners(signal).map(listener => ({ signal, listener: listener as NodeJS.SignalsListener }))
  )
  const passOn = (signal: NodeJS.Signals): void => {
    if (!process.listeners(signal).includes(onSignal)) return
    for (const each of SIGNALS) process.off(each, onSignal)
    for (const each of held) process.on(each.signal, each.listener)
    const listening = held.filter(each => each.signal === signal)
    for (const { listener } of listening) Reflect.apply(listener, process, [signal, constants.signals[signal]])
    // raise the signal again only if nobody listened: a `once` listener is off the list by now, but may still be at
    // work
    if (listening.length === 0) endBy(signal)
  }
  const onSignal = stopListener(signal => {
    cache
      .stop()
      .catch((err: unknown) => {
        warn('GROUPCACHE_NEXT', `the member could not be stopped: ${messageOf(err)}`)
      })
      .finally(() => {
        passOn(signal)
      })
  }, passOn)
  for (const { signal, listener } of held) process.off(signal, listener)
  for (const signal of SIGNALS) process.on(signal, onSignal)
}
