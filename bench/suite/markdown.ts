// Formats figures for the tables of docs/performance.md.

/** @param rows - each begins with its name, and has one cell for each column */
export function markdownTable (columns: readonly string[], rows: readonly string[][]): string {
  const line = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`
  return [line(['', ...columns]), `|---|${'---:|'.repeat(columns.length)}`, ...rows.map(line)].join('\n')
}

export function whole (figure: number): string {
  return Math.round(figure).toLocaleString('en')
}

export function cpu (time: number): string {
  return Number.isNaN(time) ? '–' : `${time.toFixed(2)} ms`
}

export function ms (time: number): string {
  return `${time < 10 ? time.toFixed(1) : whole(time)} ms`
}
