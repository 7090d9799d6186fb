// The IPC messages between the driver and a node.

import type { GroupStats } from 'groupcache'
import type { DatabaseAddress } from './database.ts'
import type { City } from './dataset.ts'

/** Where a node reads a city: through the cache, or with a query of its own each time. */
export type Source = 'cache' | 'database'

/** Driver to node. */
export type Command =
  | { type: 'start', settings: NodeSettings }
  /** Get these cities; an `answers` message follows for each. */
  | { type: 'get', ids: number[], from: Source }
  /** How many of these keys does this member own, in your view? */
  | { type: 'count-owned', ids: number[], owner: string }
  | { type: 'stop' }

export interface NodeSettings {
  name: string
  cluster: string
  /** How many members there are, this one included. */
  members: number
  database: DatabaseAddress
  /** It serves the live page of the cluster. */
  hasPage: boolean
}

/** Node to driver. */
export type Report =
  /** The node has found the others, and accepts gets. */
  | { type: 'ready', page?: string }
  | { type: 'status', status: Status }
  | { type: 'answers', answers: Answer[] }
  | { type: 'owned', count: number }
  /** This node has taken a member off its ring, at that `Date.now()`. */
  | { type: 'dropped', member: string, at: number }

export interface Status {
  /** Names of the members that this node sees, its own included. */
  members: string[]
  /** The part of the keys that this node owns, 0 to 1. */
  share: number
  stats: GroupStats
}

export type Answer = { id: number, from: Source, took: number } & ({ city: City } | { error: string })
