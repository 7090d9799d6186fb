// The one switch for all that is held back while the cluster has a member of release 0.7. The next release deletes this
// file, and everything that reads the switch.

import { VERSION, isAtLeast } from '../rpc/wire/versions.ts'
import type { MemberRecord } from '../membership/member-record.ts'
import type { NodeContext } from './node-context.ts'

export class PreviousRelease {
  readonly #groups: NodeContext['groups']
  readonly #members = new Set<string>()
  /** Those of them that have named their version. */
  readonly #met = new Set<string>()

  constructor (groups: NodeContext['groups']) {
    this.#groups = groups
  }

  /** Whether a member of the previous release, owner or client, is or may be present. */
  get isPresent (): boolean {
    return this.#members.size > 0
  }

  /** As {@link isPresent}, without members that are known only through others. They may be of any release. */
  get isMet (): boolean {
    return this.#met.size > 0
  }

  /** Call this before a change of a member is reported. @param record - undefined = the member has gone */
  update (id: string, record?: MemberRecord): void {
    const wasPresent = this.isPresent
    if (record !== undefined && mayRunPreviousRelease(record)) this.#members.add(id)
    else this.#members.delete(id)
    this.#updateMet(id, this.#members.has(id) && record?.protocol !== undefined)
    if (this.isPresent === wasPresent) return
    for (const { peers } of this.#groups.values()) {
      peers.hasPreviousRelease = this.isPresent
      for (const listener of peers.onPreviousRelease) listener()
    }
  }

  /**
   * Such a member cannot decode the instances of learned classes. A mere suspicion must not turn them into plain data,
   * or a process that joins while a member is frozen would cache entities without their decorators. The same holds
   * for versions, which a suspicion must not turn off.
   */
  #updateMet (id: string, isMet: boolean): void {
    const wasMet = this.isMet
    if (isMet) this.#met.add(id)
    else this.#met.delete(id)
    if (this.isMet === wasMet) return
    for (const group of this.#groups.values()) {
      group.peers.hasMetPreviousRelease = isMet
      if (isMet) group.discardUnknownToPrevious()
    }
  }
}

/**
 * A member that is known only through others has not named its version yet. It counts unless it owns and keeps nothing,
 * or every newcomer would turn the switch on for a moment.
 */
function mayRunPreviousRelease ({ protocol, weight, lease }: MemberRecord): boolean {
  return protocol === undefined ? weight > 0 || lease !== 'none' : !isAtLeast(protocol, VERSION)
}
