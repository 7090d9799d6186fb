// What the handlers of the HTTP server share.

import type { HttpBindings } from '@hono/node-server'
import type { Context } from 'hono'
import type { Group } from '../../cache/model/types/group.ts'
import type { LocalStatus } from './dashboard/local-status.ts'
import type { ServerSettings } from './options.ts'
import type { ServedGroup } from './served-group.ts'

export interface ServerEnv { Bindings: HttpBindings }
export type RequestContext = Context<ServerEnv>

export interface ServerState extends ServerSettings {
  served: ReadonlyMap<string, ServedGroup>
  /** The groups of other members that the server has found, to inspect or remove their keys. */
  borrowed: Set<string>
  /** A group that stores nothing. Its claims are cluster-wide locks, which serialise conditional changes of a key. */
  locks: Group<unknown>
  local: LocalStatus
}

/** A request to `/v1/{group}…`. */
export interface GroupRequest { server: ServerState, c: RequestContext, served: ServedGroup }
export interface KeyRequest extends GroupRequest { key: string }

/** Whether the member has started, and is not stopping. */
export function isReady ({ cache }: ServerState): boolean {
  return cache.multiaddrs.length > 0 || cache.isRunning === true
}
