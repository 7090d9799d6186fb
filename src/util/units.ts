// Parses durations and sizes that are written with a unit, such as "30s" or "64 MiB".

/** The factor of each unit, by its name in lower case. */
export type Units = Readonly<Record<string, number>>

/** In milliseconds. */
export const DURATION_UNITS: Units = { ms: 1, s: 1e3, sec: 1e3, m: 60e3, min: 60e3, h: 3_600e3, d: 86_400e3 }
/** In bytes. As in Docker, a single letter is the binary unit. */
export const SIZE_UNITS: Units = {
  b: 1, k: 2 ** 10, kb: 1e3, kib: 2 ** 10, m: 2 ** 20, mb: 1e6, mib: 2 ** 20, g: 2 ** 30, gb: 1e9, gib: 2 ** 30
}

/** At most two decimals, because "1.000" means one in some countries and a thousand in others. */
const QUANTITY = /^\s*(\d[\d_]*(?:\.\d{1,2})?)\s*([a-z]+)\s*$/

/** @returns whole milliseconds or bytes, or undefined unless `text` is a number followed by one of the units */
export function parseQuantity (text: string, units: Units): number | undefined {
  const [, digits = '', unit = ''] = QUANTITY.exec(text.toLowerCase()) ?? []
  const factor = Object.hasOwn(units, unit) ? units[unit] : undefined
  return factor === undefined ? undefined : Math.round(Number(digits.replaceAll('_', '')) * factor)
}
