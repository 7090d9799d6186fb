// Finds the group that a request names.

import { HTTP_SERVER_GROUPS } from '../../cache/model/http-server-groups.ts'
import { systemClock, within } from '../../cache/runtime/time/clock.ts'
import { waitUntil } from '../../cache/runtime/time/wait.ts'
import { HttpError } from './http-error.ts'
import { applicationGroup, type ServedGroup } from './served-group.ts'
import type { InternalCache } from '../../adapters/internals.ts'
import type { ServerState } from './context.ts'

/** The most groups that an error names. */
const MAX_LISTED = 30
/** Milliseconds that the other members have to say whether they have a group. */
const SEARCH_TIMEOUT = 5_000

/** Whether clients may read the values of a group, if the member has it. */
export function servesValues ({ served, servesAll }: ServerState, name: string): boolean {
  return served.has(name) || (servesAll && !HTTP_SERVER_GROUPS.includes(name))
}

/** Whether clients may list, inspect and remove the keys of a group. A store and `'all'` allow that for every group. */
export function servesKeys ({ served, servesAll, cache }: ServerState, name: string): boolean {
  return served.has(name) || ((servesAll || cache.store !== undefined) && !HTTP_SERVER_GROUPS.includes(name))
}

/** @param usesValues - the request reads or writes values @throws HttpError */
export async function findGroup (server: ServerState, name: string, usesValues: boolean): Promise<ServedGroup> {
  const { cache } = server
  const served = server.served.get(name)
  if (served !== undefined) return served
  if (!(usesValues ? servesValues : servesKeys)(server, name)) {
    throw noSuchGroup(server, usesValues)
  }
  if (Object.hasOwn(cache.stats().groups, name)) return applicationGroup(cache.group(name))
  const isStore = cache.store !== undefined
  if (usesValues && !isStore) throw noSuchGroup(server, usesValues)
  // the member keeps each group that it opens, so a mistyped name must not get that far
  const exists = server.borrowed.has(name) ||
    await within(systemClock, SEARCH_TIMEOUT, isAtAnyMember(cache, name), () => false)
  if (exists && isStore) return applicationGroup(cache.group(name))
  const group = exists ? cache.borrowGroup?.(name) : undefined
  if (group === undefined) throw noSuchGroup(server, usesValues)
  server.borrowed.add(name)
  return { ...applicationGroup(group), isBorrowed: true }
}

/** Lists the groups that the request could have named. */
function noSuchGroup (server: ServerState, usesValues: boolean): HttpError {
  const names = [...new Set([...server.served.keys(), ...Object.keys(server.cache.stats().groups)])]
    .filter(name => (usesValues ? servesValues : servesKeys)(server, name))
    .sort()
  const listed = names.slice(0, MAX_LISTED).map(name => JSON.stringify(name)).join(', ')
  const others = names.length > MAX_LISTED ? ` and ${names.length - MAX_LISTED} more, which its status lists` : ''
  return new HttpError(404, 'NoSuchGroup', names.length === 0
    ? 'this server serves no group: its member has none, or the option `groups` names none'
    : `this server serves ${listed}${others}; the request names another group`)
}

async function isAtAnyMember ({ members, monitor }: InternalCache, name: string): Promise<boolean> {
  // the figures have only the busiest groups of a member, and an application may have many memoized functions
  if (monitor?.hasPrivateKeys(name) === true) return true
  return Promise.any(members.map(async ({ peerId }) => {
    const id = String(peerId)
    const figures = await monitor?.figuresOf(id, { past: false, keys: [] })
    if (figures?.groups.some(group => group.name === name) !== true) throw new Error('not at this member')
    // only the announcement of a new group says who owns its keys, and whether they are private
    const isAnnounced = (): boolean => monitor?.hasGroup(id, name) === true
    if (!await waitUntil(systemClock, SEARCH_TIMEOUT, isAnnounced)) throw new Error('not announced')
  })).then(() => true, () => false)
}
