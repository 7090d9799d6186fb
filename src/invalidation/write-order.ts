// Makes the writes of this process to one key take effect in the order of their calls: a write starts when the earlier
// ones that it conflicts with have ended. Sharing a stream would not be enough, because a request can be sent in parts,
// forwarded, held back or retried:
//
// 1. A key is set, and the request waits at a member that forwards it to a frozen owner.
// 2. The key is removed, which that member does at once.
// 3. The set is retried, and brings the removed value back.

import { whenSettled } from '../util/clock.js'
import { namesOf, type Removal } from '../rpc/wire/removal.js'

export type Write =
  | Removal
  | { readonly kind: 'set', readonly group: string, readonly keys: readonly string[], readonly tags: readonly string[] }

/** Removals may overlap, and so may the sets of a tag or a group. A set overlaps with no other write of its key. */
type Access = 'removals' | 'sets' | 'exclusive'

/** Consecutive writes of one key, tag or group that may overlap. */
interface Phase {
  readonly subject: string
  readonly access: Access
  /** How many of its writes have not ended. */
  writes: number
  /** Resolves when the previous phase ends, if there was one. */
  readonly turn: PromiseWithResolvers<void> | undefined
  next?: Phase
}

export class WriteOrder {
  /** The latest phase of each subject that is being written. */
  readonly #latest = new Map<string, Phase>()
  /** Removals in progress, by their results. They need no phases until a set is called. */
  readonly #unordered = new Map<Promise<void>, Removal>()

  /** Calls `send` when it is the write's turn, in this tick if it conflicts with no other. */
  run (write: Write, send: () => Promise<void>): Promise<void> {
    if (write.kind === 'set' || this.#latest.size > 0) return this.#inTurn(write, send)
    const done = send()
    whenSettled(done, () => { this.#unordered.delete(done) })
    this.#unordered.set(done, write)
    return done
  }

  /** Whether a removal may have to wait for its turn. */
  mayDelay (removal: Removal): boolean {
    return this.#latest.size > 0 && namesOf(removal).some(name => {
      const phase = this.#latest.get(subjectOf(removal, name))
      return phase !== undefined && (phase.access !== 'removals' || phase.turn !== undefined)
    })
  }

  async #inTurn (write: Write, send: () => Promise<void>): Promise<void> {
    for (const [done, removal] of this.#unordered) {
      const entered = this.#enter(removal, 'removals')
      whenSettled(done, () => { this.#leave(entered) })
      this.#unordered.delete(done)
    }
    const phases = write.kind === 'set'
      ? this.#enterSet(write.group, write.keys, write.tags)
      : this.#enter(write, 'removals')
    try {
      for (const { turn } of phases) if (turn !== undefined) await turn.promise
      await send()
    } finally {
      this.#leave(phases)
    }
  }

  #enterSet (group: string, keys: readonly string[], tags: readonly string[]): Phase[] {
    const phases = this.#enter({ kind: 'keys', group, keys }, 'exclusive')
    phases.push(...this.#enter({ kind: 'all', group }, 'sets'))
    for (const tag of tags) phases.push(...this.#enter({ kind: 'tag', group, tag }, 'sets'))
    return phases
  }

  /** Adds a write to a phase of each subject that `scope` names. */
  #enter (scope: Removal, access: Access): Phase[] {
    return namesOf(scope).map(name => {
      const subject = subjectOf(scope, name)
      const latest = this.#latest.get(subject)
      if (latest?.access === access && access !== 'exclusive') {
        latest.writes++
        return latest
      }
      const phase: Phase = { subject, access, writes: 1, turn: latest && Promise.withResolvers() }
      if (latest !== undefined) latest.next = phase
      this.#latest.set(subject, phase)
      return phase
    })
  }

  #leave (phases: readonly Phase[]): void {
    for (const phase of phases) {
      if (--phase.writes > 0) continue
      if (phase.next === undefined) this.#latest.delete(phase.subject)
      else phase.next.turn?.resolve()
    }
  }
}

/** A tag is one subject for all groups. */
function subjectOf (scope: Removal, name: string): string {
  return `${scope.kind} ${scope.kind === 'keys' ? scope.group : ''}\n${name}`
}
