// Keeps this node's view up to date: the members that the membership reports, minus those that the user removed.
// Reports each change of the members and of the ring.

import { rightAfter } from '../util/clock.js'
import { MAX_MEMBERS } from '../util/constants.js'
import { View, type ViewInit } from './view.js'
import { dropOldest } from '../util/limits.js'
import type { Member } from '../base/types/group.js'
import type { MemberRecord } from '../membership/member-record.js'
import type { MemberChange } from '../membership/member-states.js'

export interface RosterInit extends Omit<ViewInit, 'onGroupsChanged'> {
  self: MemberRecord
  /** @param hasEnded - see {@link MemberChange.hasEnded} */
  onMember: (kind: 'join' | 'leave' | 'fail', member: Member, hasEnded?: boolean) => void
  onRing: () => void
  /**
   * A member has left or died. Called after the ring has changed, and also if it has not: a member that stops cleanly
   * owns no keys by then.
   */
  onGone?: (id: string) => void
  /** A member has announced a change of its groups, or has gone with them. */
  onGroups?: (() => void) | undefined
  /** Whether a peer may be a member at all. @default everybody */
  mayJoin?: ((id: string) => boolean) | undefined
}

/** More than anybody removes by hand. */
const MAX_EXCLUDED = 10 * MAX_MEMBERS

export class Roster {
  readonly view: View
  readonly #init: RosterInit
  /** Members that the user removed, whatever the others say. */
  readonly #excluded = new Set<string>()
  #isRingChanging = false

  constructor (init: RosterInit) {
    this.#init = init
    this.view = new View(init.self.id, { ...init, onGroupsChanged: () => { this.#ringChanged() } })
    this.view.put(init.self)
  }

  isExcluded (id: string): boolean {
    // an `allow` list need not name the node that has it
    return id !== this.#init.self.id && (this.#excluded.has(id) || this.#init.mayJoin?.(id) === false)
  }

  exclude (id: string): void {
    this.#excluded.delete(id)
    this.#excluded.add(id)
    // a list of addresses that comes from elsewhere may go on naming others for as long as the process lives
    dropOldest(this.#excluded, MAX_EXCLUDED)
  }

  /** Undoes an exclusion. Only the user can bring back a member that the user removed. */
  include (id: string): void {
    this.#excluded.delete(id)
  }

  /** Applies a change that the membership reports. */
  apply ({ kind, member: record, hasEnded }: MemberChange): void {
    if (kind === 'leave' || kind === 'fail') {
      this.drop(record.id, kind, hasEnded)
      return
    }
    if (this.isExcluded(record.id)) return
    const isNew = !this.view.has(record.id)
    const put = this.view.put(record)
    if (put === undefined) return
    if (isNew) this.#init.onMember('join', put.member)
    if (put.groupsChanged) this.#init.onGroups?.()
    // a member of weight 0 may stay only for a moment, and owns no keys of its groups
    if (put.ringChanged || (put.groupsChanged && !isNew && record.weight > 0)) this.#ringChanged()
  }

  drop (id: string, kind: 'leave' | 'fail', hasEnded?: boolean): void {
    const removed = this.view.remove(id, kind === 'leave' ? 'left' : 'dead')
    if (removed === undefined) return
    this.#init.onMember(kind, removed.member, hasEnded)
    this.#init.onGroups?.()
    // a member that says goodbye may have given up its keys already
    if (removed.ringChanged) this.#ringChanged()
    rightAfter(() => { if (!this.view.has(id)) this.#init.onGone?.(id) })
  }

  /**
   * Reports all changes of a tick at once: one member table may bring many changes, and each report makes the groups
   * reassign their values.
   */
  #ringChanged (): void {
    if (this.#isRingChanging) return
    this.#isRingChanging = true
    rightAfter(() => {
      this.#isRingChanging = false
      this.#init.onRing()
    })
  }
}
