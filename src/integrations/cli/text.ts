// Numbers, texts and tables as the terminal shows them.

import type { Curve } from '../http-server/history.js'

/** The number of one-second samples in ten minutes. */
export const MINUTES_10 = 600
const SPARKS = '▁▂▃▄▅▆▇█'
const SPARKS_WIDE = 30

/** Draws ten minutes as a sparkline. Each character shows the peak of twenty seconds. */
export function sparks (curve: Curve): string {
  const wide = Math.ceil(MINUTES_10 / SPARKS_WIDE)
  const columns = Array.from({ length: SPARKS_WIDE }, (_, i) =>
    Math.max(
      0,
      ...curve
        .slice(
          Math.max(0, curve.length - (SPARKS_WIDE - i) * wide),
          Math.max(0, curve.length - (SPARKS_WIDE - i - 1) * wide)
        )
        .map(Number)
    )
  )
  const most = Math.max(...columns)
  return columns.map(column => SPARKS[most === 0 ? 0 : Math.round(column / most * (SPARKS.length - 1))]).join('')
}

/**
 * Formats a table, with numbers aligned right.
 * @param widest - the most characters in a cell: a longer text is cut in the middle, because keys differ at their end
 */
export function table (
  head: readonly string[],
  rows: ReadonlyArray<ReadonlyArray<string | number>>,
  widest = Infinity
): string {
  const texts = [head, ...rows].map(row =>
    row.map(cell => (typeof cell === 'number' ? cell.toLocaleString('en') : cut(plain(cell), widest)))
  )
  const widths = head.map((_, column) => Math.max(...texts.map(row => (row[column] ?? '').length)))
  const isNumber = head.map(
    (_, column) =>
      rows.length > 0 &&
      rows.every(row => typeof row[column] === 'number' || /^(< )?[\d.,]+( %| \w+)?$|^–$/.test(String(row[column])))
  )
  return texts
    .map(row =>
      row
        .map((cell, column) =>
          isNumber[column] === true ? cell.padStart(widths[column] as number) : cell.padEnd(widths[column] as number)
        )
        .join('  ')
        .trimEnd()
    )
    .join('\n')
}

function cut (text: string, widest: number): string {
  if (text.length <= widest) return text
  const end = Math.floor(widest / 2)
  return `${text.slice(0, widest - end - 1).toWellFormed()}…${text.slice(-end).toWellFormed()}`
}

/** Breaks a text between words. @param indent - put before each line */
export function lines (text: string, wide: number, indent = ''): string[] {
  const broken: string[] = []
  for (const word of text.split(' ')) {
    const last = broken.at(-1)
    if (last === undefined || last.length + 1 + word.length > wide) {
      broken.push(indent + cut(word, wide - indent.length))
    } else broken[broken.length - 1] = `${last} ${word}`
  }
  return broken
}

/** Escapes the characters in untrusted text that would steer the terminal. */
export function plain (text: string): string {
  // eslint-disable-next-line no-control-regex -- these are what is looked for
  return text.replaceAll(
    /[\u0000-\u001f\u007f-\u009f\u2028-\u202e\u2066-\u2069]/g,
    char => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`
  )
}

export function size (bytes: number | null | undefined): string {
  if (bytes === null || bytes === undefined) return '–'
  if (bytes < 1024) return `${bytes} B`
  const unit = ['KiB', 'MiB', 'GiB', 'TiB'].find((_, i) => bytes < 1024 ** (i + 2)) ?? 'TiB'
  return `${(bytes / 1024 ** (['KiB', 'MiB', 'GiB', 'TiB'].indexOf(unit) + 1)).toFixed(1)} ${unit}`
}

/** Formats a rate per second. */
export function rate (number: number | undefined): string {
  if (number === undefined) return '–'
  return number >= 10 || Number.isInteger(number) ? Math.round(number).toLocaleString('en') : number.toFixed(1)
}

export function wait (ms: number | null | undefined): string {
  if (ms === null || ms === undefined) return '–'
  if (ms === 0) return 'no wait'
  if (ms < 0.01) return '< 0.01 ms'
  return ms < 1_000 ? `${ms < 10 ? ms.toFixed(1) : Math.round(ms)} ms` : `${(ms / 1_000).toFixed(1)} s`
}

export function clock (at: number): string {
  return new Date(at).toLocaleTimeString('en-GB')
}

export function percent (part: number): string {
  return `${(part * 100).toFixed(1)} %`
}

export function time (ms: number): string {
  const seconds = Math.round(ms / 1_000)
  if (seconds < 60) return `${seconds} s`
  if (seconds < 3_600) return `${Math.floor(seconds / 60)} min`
  return seconds < 86_400 ? `${Math.floor(seconds / 3_600)} h` : `${Math.floor(seconds / 86_400)} d`
}
