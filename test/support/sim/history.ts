// The writes of a run on a network that loses nothing, and the checks that follow from their order in real time.

import type { Versioned } from './origin.js'
import type { SimNode } from './sim-node.js'

/** A time during which something happened. `end` is Infinity until it has ended, and forever if a write has failed. */
export interface Period { readonly begin: number, end: number }

export interface Write extends Period {
  readonly kind: 'set' | 'removal' | 'load'
  readonly group: string
  readonly keys: readonly string[]
}

export interface Fault extends Period {
  readonly kind: 'freeze' | 'crash' | 'stop'
  readonly node: SimNode
  /** False if the process has `copies: 1`, or is the only one that owns keys. */
  readonly hasReplicas: boolean
}

/** Milliseconds after a fault within which each value is at two members again. */
const REPAIRED_AFTER = 2_000

function overlap (a: Period, b: Period, margin = 0): boolean {
  return a.begin <= b.end + margin && b.begin <= a.end + margin
}

export class History {
  /** A value's `source` is its index here. */
  readonly writes: Write[] = []
  readonly faults: Fault[] = []

  /** @returns what is wrong with the answer to a get, if anything */
  checkRead (group: string, key: string, read: Period, value: Versioned | undefined): string | undefined {
    const writes = this.#writesOf(group, key)
    if (value !== undefined) {
      const { end } = this.writes[value.source] as Write
      const later = writes.find(write => write.begin > end && write.end < read.begin)
      return later && `stale read: source ${value.source} is older than write ${this.writes.indexOf(later)}`
    }
    const last = writes.findLast(({ kind, end }) => kind === 'set' && end < read.begin)
    if (last === undefined) return undefined
    const since = { begin: last.begin, end: read.end }
    const mayBeRemoved = writes.some(write =>
      overlap(write, since) && (write.kind !== 'set' || write.end === Infinity))
    return mayBeRemoved || this.#mayLose(since) ? undefined : `lost set: write ${this.writes.indexOf(last)} is missing`
  }

  /** @returns what is wrong if a removal drops this value at its owner now */
  checkDrop (group: string, { key, source }: Versioned): string | undefined {
    const made = this.writes[source] as Write
    const isNewer = this.#writesOf(group, key).every(({ end }) => end < made.begin)
    return isNewer ? `an old removal drops a newer value: source ${source}` : undefined
  }

  /** A process may drop everything only if it was frozen while another one was frozen too, or ended. */
  checkDropAll (node: SimNode, now: number): string | undefined {
    const hasReason = this.faults.some(own => own.node === node && own.kind === 'freeze' && now < own.end + 10_000 &&
      this.faults.some(other => other.node !== node && overlap(own, other, REPAIRED_AFTER)))
    return hasReason ? undefined : 'everything is dropped without a reason'
  }

  /** The documented limits: a value's only member has failed, or two members were away at almost the same time. */
  #mayLose (period: Period): boolean {
    const { faults } = this
    return faults.some(fault => fault.kind !== 'stop' && overlap({ ...fault, end: fault.end + 5_000 }, period) && (
      !fault.hasReplicas ||
      faults.some(other => other.node !== fault.node && overlap(fault, other, REPAIRED_AFTER))))
  }

  #writesOf (group: string, key: string): Write[] {
    return this.writes.filter(write => write.kind !== 'load' && write.group === group && write.keys.includes(key))
  }
}
