// What callers have asked for and wait for.

import type { SimNode } from './sim-node.ts'

export interface Get {
  node: SimNode
  key: string
  bar: number
  beganAt: number
  /** Its caller may leave: aborted, or with a timeout. */
  mayLeave: boolean
  /** For what is fresh. */
  freshBar: number
  /** The last write of the key that its process had called before it. */
  ownWrite: Change | undefined
}

export interface Change {
  node: SimNode
  what: string
  keys: readonly string[]
  called: number
  calledAt: number
  /** Members in whose views; by process. */
  held: Array<Set<SimNode>>
  owners: Array<SimNode | undefined>
  wasWhole: boolean
  /** What is there may still be answered with, but not as fresh. */
  isExpiry: boolean
  mayLeave: boolean
}
