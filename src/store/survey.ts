// Lists and samples the values that a member owns, for `group.keys()` and the live page.

import { MAX_BATCH_KEYS, MAX_BATCH_UNITS } from '../util/constants.js'
import { FIRST_SLOT, NEW, PROVEN, type EntryTable } from './entry-table.js'

/** Slots that one page of keys scans at most. */
const MAX_SCANNED = 65_536

/** @param next - where the next page begins; 0 = there is none */
export interface OwnedKeys { keys: string[], next: number }

/** `bytes` is the size of the encoded value, and `cost` all the memory that its entry takes. */
export interface Survey {
  largest: Array<{ key: string, bytes: number }>
  sample: Array<{ key: string, cost: number }>
}

function isMain ({ list }: EntryTable<unknown>, slot: number): boolean {
  return list[slot] === NEW || list[slot] === PROVEN
}

/**
 * One page of the keys that begin with `prefix` and have fresh owned values. Keys that are stored between pages may be
 * missed, or listed twice.
 */
export function keysPage (table: EntryTable<unknown>, from: number, prefix: string, now: number): OwnedKeys {
  const keys: string[] = []
  const end = Math.min(table.end, from + MAX_SCANNED)
  let slot = from
  for (let units = 0; slot < end && keys.length < MAX_BATCH_KEYS && units < MAX_BATCH_UNITS; slot++) {
    if (!isMain(table, slot) || table.lease[slot] !== undefined || now >= (table.freshUntil[slot] as number)) continue
    const key = table.keyOf(slot)
    if (!key.startsWith(prefix)) continue
    keys.push(key)
    units += key.length
  }
  return { keys, next: slot < table.end ? slot : 0 }
}

/** The `largest` largest of the owned and moving entries, and every `step`th of them. */
export function survey (table: EntryTable<unknown>, largest: number, step: number): Survey {
  const found: Survey = { largest: [], sample: [] }
  for (let slot = FIRST_SLOT, seen = 0; slot < table.end; slot++) {
    if (!isMain(table, slot)) continue
    const cost = (table.cost[slot] as number) + (table.decoded[slot]?.cost ?? 0)
    if (seen++ % step === 0) found.sample.push({ key: table.keyOf(slot), cost })
    const bytes = table.length[slot] as number
    if (bytes <= (found.largest[largest - 1]?.bytes ?? 0)) continue
    found.largest = [...found.largest, { key: table.keyOf(slot), bytes }]
      .sort((a, b) => b.bytes - a.bytes)
      .slice(0, largest)
  }
  return found
}
