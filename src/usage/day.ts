// Stores the rates of the last day, in 16 bytes a minute. A member records its own rates, and adds those of a member
// that leaves, so the charts of the live page survive a deploy. The member that serves the page adds up the days of all
// members.

import { bufferOf } from '../util/bytes.js'
import { NOTHING, type Rates } from './rates.js'

const MINUTES = 24 * 60
const ADDITIVE = ['gets', 'hits', 'loads', 'loadErrors', 'peerErrors', 'cached'] as const
/** The numbers stored for each minute, in this order. */
const COLUMNS = [...ADDITIVE, 'median', 'p99'] as const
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

  /** Records the minute that has just passed. The format has no column for misses, so they count as loads. */
  add (rates: Rates): void {
    const minute = encode([{ ...rates, loads: rates.loads + rates.misses }])
    this.bytes = Buffer.concat([this.bytes, minute]).subarray(-MAX_DAY_BYTES)
  }

  /** Adds the day of a member that leaves; this member reports both from now on. */
  merge (other: Uint8Array): void {
    this.bytes = encode(sumOf([this.bytes, other.subarray(-MAX_DAY_BYTES)]))
  }
}

/** Adds up the days of several members, aligned at the latest minute. undefined = that minute is not known. */
export function sumOf (days: readonly Uint8Array[]): Array<Rates | undefined> {
  const sums: Array<Rates | undefined> = []
  for (const day of days) {
    for (const [ago, rates] of decode(day).reverse().entries()) sums[ago] = add(sums[ago], rates)
  }
  return sums.reverse()
}

/** Percentiles cannot be added, so the median of a sum is the mean weighted by gets, and p99 is the larger one. */
function add (a: Rates | undefined, b: Rates | undefined): Rates | undefined {
  if (a === undefined || b === undefined) return a ?? b
  const sum = { ...a, median: a.median ?? b.median, p99: a.p99 ?? b.p99 }
  for (const name of ADDITIVE) sum[name] += b[name]
  if (a.median !== null && b.median !== null) {
    sum.median = sum.gets === 0 ? 0 : (a.median * a.gets + b.median * b.gets) / sum.gets
  }
  if (a.p99 !== null && b.p99 !== null) sum.p99 = Math.max(a.p99, b.p99)
  return sum
}

function encode (minutes: ReadonlyArray<Rates | undefined>): Uint8Array {
  const bytes = Buffer.alloc(minutes.length * ROW)
  for (const [i, rates] of minutes.entries()) {
    for (const [j, name] of COLUMNS.entries()) bytes.writeUInt16BE(codeOf(rates?.[name] ?? null), i * ROW + 2 * j)
  }
  return bytes
}

function decode (day: Uint8Array): Array<Rates | undefined> {
  const bytes = bufferOf(day)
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
