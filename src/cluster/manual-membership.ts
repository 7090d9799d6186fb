// Manual membership: the members are this node and the peers that the user or discovery names.

import { isDeepStrictEqual } from 'node:util'
import { every, type Clock } from '../util/clock.js'
import { describedBy, type MemberRecord } from '../membership/member-record.js'
import type { MemberChange } from '../membership/member-states.js'

/**
 * Nothing probes manual members, so they are pinged at this interval in milliseconds. That finds a silently lost
 * connection before a get has to wait for it, and firewalls drop connections that are idle for less than a minute.
 */
const PING_INTERVAL = 5_000
const PING_TIMEOUT = 4_000

interface ManualMembershipInit {
  clock: Clock
  ping: (id: string, timeout: number) => unknown
  onChange: (change: MemberChange) => void
}

export class ManualMembership {
  self: MemberRecord
  readonly #init: ManualMembershipInit
  readonly #members = new Map<string, MemberRecord>()
  #stopPinging: (() => void) | undefined

  constructor (self: MemberRecord, init: ManualMembershipInit) {
    this.self = self
    this.#init = init
  }

  start (addresses: readonly string[]): void {
    const { clock, ping } = this.#init
    this.self = { ...this.self, addresses }
    this.#stopPinging = every(clock, PING_INTERVAL, () => {
      for (const id of this.#members.keys()) ping(id, PING_TIMEOUT)
    })
  }

  /** The members stay: it was the user who named them. */
  stop (): void {
    this.#stopPinging?.()
  }

  readdress (addresses: readonly string[]): void {
    if (isDeepStrictEqual(addresses, this.self.addresses)) return
    this.self = { ...this.self, addresses }
    this.#init.onChange({ kind: 'update', member: this.self })
  }

  /** What this node sends in a table exchange. */
  records (): MemberRecord[] {
    return [this.self]
  }

  /** The records of the other members. */
  all (): MemberRecord[] {
    return [...this.#members.values()]
  }

  /** Adds or updates a member. This node never hears when the member creates a group, so it assumes that it has all. */
  add (received: MemberRecord): void {
    const { app: _app, groups: _groups, ...rest } = received
    const member = describedBy(rest, received)
    const kind = this.#members.has(member.id) ? 'update' : 'join'
    this.#members.set(member.id, member)
    this.#init.onChange({ kind, member })
  }

  remove (id: string): void {
    const record = this.#members.get(id)
    if (record === undefined) return
    this.#members.delete(id)
    this.#init.onChange({ kind: 'leave', member: { ...record, state: 'left' } })
  }
}
