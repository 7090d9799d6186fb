// Formats numbers for the live page, the command line and the health findings. Runs in browsers and in Node.js.

import { databaseOf } from '../../../cache/model/reserved-tags.ts'
import type { KeyInspection } from '../inspection.ts'

export type NumberFormat = (value: number | null | undefined) => string

export const NONE = '–'

/** Shows a dash for an unknown value. */
const orNone = (format: (value: number) => string): NumberFormat => value =>
  typeof value === 'number' && !Number.isNaN(value) ? format(value) : NONE

/** A count or a rate, with one decimal below 10. */
export const count = orNone(number => number.toLocaleString('en', { maximumFractionDigits: number < 10 ? 1 : 0 }))

/** As {@link count}, but large numbers are short, as in `12.3K`. */
export const compact = orNone(number =>
  number < 1e4 ? count(number) : number.toLocaleString('en', { notation: 'compact', maximumSignificantDigits: 3 }))

/** Takes a share from 0 to 1. */
export const percent = orNone(share => `${Number((share * 100).toFixed(1))} %`)

/** Takes bytes. */
export const size = orNone(bytes => {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, bytes)) / 10))
  return `${count(bytes / 1024 ** power)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][power]}`
})

/** Takes milliseconds. */
export const duration = orNone(ms => {
  if (ms < 1) return ms < 0.01 ? '< 0.01 ms' : `${ms.toFixed(2)} ms`
  if (ms < 1_000) return `${count(ms)} ms`
  if (ms < 60_000) return `${count(ms / 1_000)} s`
  if (ms < 3_600_000) return `${Math.floor(ms / 60_000)} min`
  return ms < 86_400_000 ? `${Math.floor(ms / 3_600_000)} h` : `${Math.floor(ms / 86_400_000)} d`
})

/** How long a get waits. Hits in the process's own memory are not timed, and count as 0. */
export const latency = orNone(ms => ms === 0 ? 'no wait' : duration(ms))

/** Takes a Date.now(). */
export const clock = orNone(at => new Date(at).toLocaleTimeString('en-GB'))

export const plural = (number: number, noun: string): string =>
  `${count(number)} ${noun}${count(number) === '1' ? '' : 's'}`

/** How often the database is asked: by a loader, or by the application after a miss. */
export const sourceLoad = ({ loads, misses }: Record<'loads' | 'misses', number | null>): number =>
  Number(loads) + Number(misses)

/** The share of the gets that found a cached value. */
export const hitRate = ({ gets, foundGets }: Record<'gets' | 'foundGets', number | null>): number | null =>
  gets ? Math.min(1, Number(foundGets) / gets) : null

export function whyMissing (missing: KeyInspection['missing']): string {
  if (!missing) return 'not known: it was never loaded by its owner, or has ended long ago'
  const { reason, ago = 0, by, tag = '', source, version } = missing
  if (reason === 'version') return `of another version: it was made by other code${version ? ` (${version})` : ''}`
  const when = `${reason} ${duration(ago)} ago`
  if (by === undefined) return reason === 'evicted' ? `${when}, for lack of memory` : when
  const database = databaseOf(tag)
  if (database !== undefined) return `${when} with all results of the database ${database}`
  const key = source ? 'a key' : 'its key'
  const named = by === 'tag' ? `the tag ${JSON.stringify(tag)}` : by === 'clear' ? 'clear' : key
  return `${when} by ${named}${source ? ` of ${JSON.stringify(source)}, which it was built from` : ''}`
}
