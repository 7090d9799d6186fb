// The writes of a run on a network that loses nothing, and the checks that follow from their order in real time.

import type { Versioned } from './origin.ts'
import type { SimNode } from './sim-node.ts'

/** A time during which something happened. `end` is Infinity until it has ended, and forever if a write has failed. */
export interface Period { readonly begin: number, end: number }

export interface Write extends Period {
  readonly kind: 'set' | 'removal' | 'load'
  readonly group: string
  readonly keys: readonly string[]
}

export interface Fault extends Period {
  readonly kind: 'freeze' | 'crash' | 'stop' | 'join'
  readonly node: SimNode
  /** False if the process has `copies: 1`, or is the only one that owns keys. */
  readonly hasReplicas: boolean
  /** The keys of a frozen process that was declared dead. */
  orphanedKeys: readonly string[]
}

/** A value is missing, or is dropped although it is current. */
export interface Loss {
  readonly what: string
  /** The contract allows it; see loss-budget.ts. */
  readonly isPermitted: boolean
}

/** Milliseconds after a fault within which each value is at two members again. */
const REPAIRED_AFTER = 2_000
/** Milliseconds after a fault within which its notifications and catch-ups have arrived. */
const AFTERMATH = 5_000

function overlap (a: Period, b: Period, margin = 0): boolean {
  return a.begin <= b.end + margin && b.begin <= a.end + margin
}

export class History {
  /** A value's `source` is its index here. */
  readonly writes: Write[] = []
  readonly faults: Fault[] = []
  /** Whether a caller has removed more keys than a member's log of removals holds. */
  haveLogsOverflowed = false

  /** @returns what is wrong with the value of a get, if anything */
  checkValue (group: string, key: string, read: Period, value: Versioned): string | undefined {
    if (value.key !== key) return `a wrong value: that of ${value.key}`
    const { end } = this.writes[value.source] as Write
    const later = this.#writesOf(group, key).find(write => write.begin > end && write.end < read.begin)
    return later && `stale read: source ${value.source} is older than write ${this.writes.indexOf(later)}`
  }

  /** Checks a get that has found nothing. A value whose only member has failed does not count as lost. */
  checkMiss (group: string, key: string, read: Period): Loss | undefined {
    const writes = this.#writesOf(group, key)
    const last = writes.findLast(({ kind, end }) => kind === 'set' && end < read.begin)
    if (last === undefined) return undefined
    const since = { begin: last.begin, end: read.end }
    const mayBeRemoved = writes.some(write =>
      overlap(write, since) && (write.kind !== 'set' || write.end === Infinity))
    if (mayBeRemoved || this.#failuresIn(since).some(fault => !fault.hasReplicas)) return undefined
    const isPermitted = this.#mayLose(group, key, since)
    return { what: `lost set: write ${this.writes.indexOf(last)} is missing`, isPermitted }
  }

  /** Checks a value that a removal has dropped at its owner at the time `at`. */
  checkDrop (group: string, { key, source }: Versioned, at: number): Loss | undefined {
    const made = this.writes[source] as Write
    if (this.#writesOf(group, key).some(({ begin, end }) => begin <= at && end >= made.begin)) return undefined
    const isPermitted = this.#mayLose(group, key, { begin: made.begin, end: at })
    return { what: `an old removal drops a newer value: source ${source}`, isPermitted }
  }

  /**
   * Checks a process that drops all its values. It has to if nobody can say which removals it has missed, because any
   * value may then be stale. Values survive any one fault, so this is permitted only if faults overlap.
   */
  checkDropAll (node: SimNode, now: number): Loss {
    const isPermitted = this.#mayLackWitness(node, now) || this.#mayMeetShortLog(node, now)
    return { what: 'everything is dropped without a reason', isPermitted }
  }

  /**
   * Whether a process was frozen while another one was frozen too, or ended. Nobody may then be left who knows what was
   * removed meanwhile. The same holds for a process that has started during that freeze, when the two meet.
   */
  #mayLackWitness (node: SimNode, now: number): boolean {
    return this.faults.some(freeze => {
      if (freeze.kind !== 'freeze' || now >= freeze.end + 10_000) return false
      const others = this.faults.filter(other => other.node !== freeze.node && overlap(freeze, other, REPAIRED_AFTER))
      return others.some(({ kind }) => kind !== 'join') &&
        (freeze.node === node || others.some(other => other.kind === 'join' && other.node === node))
    })
  }

  /**
   * Whether a new process may have taken over values that it cannot check:
   * 1. The logs overflow, so the members no longer know the keys of their older removals.
   * 2. The process joins during two other faults, of which one is a freeze or a crash. So it takes over values before
   *    it has caught up with every member.
   * 3. It meets another member, whose log has removals without keys. They may concern any of those values.
   */
  #mayMeetShortLog (node: SimNode, now: number): boolean {
    const join = this.faults.findLast(fault => fault.kind === 'join' && fault.node === node)
    if (join === undefined || now >= join.begin + 1_000 || !this.haveLogsOverflowed) return false
    const others = this.faults.filter(other => other !== join && overlap(join, other, AFTERMATH))
    return others.length > 1 && others.some(({ kind }) => kind === 'freeze' || kind === 'crash')
  }

  /** Whether faults have overlapped, or the key was written while its owner was frozen and declared dead. */
  #mayLose (group: string, key: string, period: Period): boolean {
    // the process that replaces a crashed one is no second fault
    const isSecond = (fault: Fault, other: Fault): boolean => other.kind === 'join'
      ? overlap(fault, { ...other, end: other.end + REPAIRED_AFTER })
      : other.node !== fault.node && overlap(fault, other, REPAIRED_AFTER)
    return this.#failuresIn(period).some(fault => this.faults.some(other => isSecond(fault, other)) ||
      (fault.orphanedKeys.includes(key) &&
        this.#writesOf(group, key).some(write => overlap(write, { ...fault, end: fault.end + REPAIRED_AFTER }))))
  }

  #failuresIn (period: Period): Fault[] {
    return this.faults.filter(({ kind, begin, end }) =>
      (kind === 'freeze' || kind === 'crash') && overlap({ begin, end: end + AFTERMATH }, period))
  }

  #writesOf (group: string, key: string): Write[] {
    return this.writes.filter(write => write.kind !== 'load' && write.group === group && write.keys.includes(key))
  }
}
