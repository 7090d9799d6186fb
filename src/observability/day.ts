// Stores the rates of the last day, in 16 bytes a minute. A member records its own rates, and adds those of a member
// that leaves, so the charts of the live page survive a deploy. The member that serves the page adds up the days of all
// members.

import { NOTHING } from './rates.js'
import type { Rates } from './rates.js'

const MINUTES = 24 * 60
/** The numbers stored for each minute, in this order. */
const COLUMNS = ['gets', 'hits', 'loads', 'loadErrors', 'peerErrors', 'cached', 'median', 'p99'] as const
const ROW = 2 * COLUMNS.length
const MAX_DAY_BYTES = MINUTES * ROW
/**
 * Each number is a two-byte code: 0 = not known, 1 = zero; higher codes are logarithmic, with STEPS codes for each
 * doubling from SMALLEST on.
 */
const STEPS = 1_000
const SMALLEST = 0.001

export class Day {
  /** The oldest minute first. */
  bytes: Uint8Array = new Uint8Array()

  /** Notes the minute that has just passed. */
  add (rates: Rates): void {
    this.bytes = Buffer.concat([
      this.bytes.subarray(Math.max(0, this.bytes.length + ROW - MAX_DAY_BYTES)),
      written([rates])
    ])
  }

  /** Adds the day of a member that leaves; this member reports both from now on. */
  take (other: Uint8Array): void {
    this.bytes = written(sumOf([this.bytes, other.subarray(-MAX_DAY_BYTES)]))
  }
}

/** Adds up the days of several members, aligned at the latest minute. undefined = that minute is not known. */
export function sumOf (days: readonly Uint8Array[]): Array<Rates | undefined> {
  const all = days.map(read)
  const length = Math.max(0, ...all.map(({ length }) => length))
  return Array.from({ length }, (_, i) =>
    all
      .flatMap(day => day[day.length - length + i] ?? [])
      .reduce<Rates | undefined>((sum, rates) => (sum === undefined ? rates : together(sum, rates)), undefined)
  )
}

/**
 * Adds up two members' rates. Percentiles cannot be added, so the median is their mean weighted by gets, and p99 is the
 * larger one.
 */
function together (a: Rates, b: Rates): Rates {
  const gets = a.gets + b.gets
  return {
    gets,
    hits: a.hits + b.hits,
    loads: a.loads + b.loads,
    loadErrors: a.loadErrors + b.loadErrors,
    peerErrors: a.peerErrors + b.peerErrors,
    cached: a.cached + b.cached,
    median:
      a.median === null || b.median === null
        ? (a.median ?? b.median)
        : gets === 0
          ? 0
          : (a.median * a.gets + b.median * b.gets) / gets,
    p99: a.p99 === null || b.p99 === null ? a.p99 ?? b.p99 : Math.max(a.p99, b.p99)
  }
}

function written (minutes: ReadonlyArray<Rates | undefined>): Uint8Array {
  const kept = minutes.slice(-MINUTES)
  const bytes = Buffer.alloc(kept.length * ROW)
  for (const [i, rates] of kept.entries()) {
    for (const [j, name] of COLUMNS.entries()) bytes.writeUInt16BE(codeOf(rates?.[name] ?? null), i * ROW + 2 * j)
  }
  return bytes
}

function read (day: Uint8Array): Array<Rates | undefined> {
  const bytes = Buffer.from(day.buffer, day.byteOffset, day.byteLength)
  return Array.from({ length: Math.floor(bytes.length / ROW) }, (_, i) => {
    const numbers = COLUMNS.map((name, j) => [name, numberOf(bytes.readUInt16BE(i * ROW + 2 * j))] as const)
    return numbers[0]?.[1] === null ? undefined : { ...NOTHING, ...Object.fromEntries(numbers) }
  })
}

function codeOf (number: number | null): number {
  if (number === null) return 0
  return number < SMALLEST ? 1 : Math.min(0xffff, 2 + Math.round(STEPS * Math.log2(number / SMALLEST)))
}

function numberOf (code: number): number | null {
  return code === 0 ? null : code === 1 ? 0 : SMALLEST * 2 ** ((code - 2) / STEPS)
}
