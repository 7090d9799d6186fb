// Columns are typed arrays indexed by slot, outside the garbage collector's heap. This file grows them without holding
// up gets.

import { release } from './release.js'

export type Column = Float64Array | Float32Array | Int32Array | Uint8Array | Uint16Array | Uint32Array

/** Copies a column into a longer one, and returns that. */
export function wider<A extends Column> (column: A, into: A): A {
  into.set(column)
  return into
}

/** Reads and replaces a column of a table. New slots hold `empty`, or 0. */
export type Access<Table> = readonly [
  get: (table: Table) => Column,
  set: (table: Table, column: never) => void,
  empty?: number
]

/** Each growth multiplies a column's length by this. */
const GROWTH = 1.25
/**
 * Each column grows in STEPS steps, spread over the filling of WIDENED_WITHIN of the slots. The last column is done
 * when the table is full.
 */
const STEPS = 8
const WIDENED_WITHIN = 1 / 112

/**
 * Grows the columns of a table in steps, before they are full. The first write to a page of memory costs far more than
 * copying one: for the columns of a million entries it takes a tenth of a second, while gets wait.
 *
 * A replaced column is emptied, so never hold one while slots are added. All replaced columns together are four times
 * as large as the table. Left to the garbage collector, they would leave holes between the values that were stored
 * meanwhile, and the process would keep that memory.
 */
export class Widener<Table> {
  /**
   * The slot at which the next step is due. All columns cover the slots below it, so those need no call of
   * {@link reach}.
   */
  dueAt: number
  readonly #table: Table
  readonly #columns: ReadonlyArray<Access<Table>>
  /** Slots that all columns have. */
  #size: number
  /** The steps done in this growth, and the longer column that is being prepared. */
  #steps = 0
  #longer: Column | undefined

  /** @param size - the length of each column now */
  constructor (table: Table, columns: ReadonlyArray<Access<Table>>, size: number) {
    this.#table = table
    this.#columns = columns
    this.#size = size
    this.dueAt = this.#nextDue()
  }

  /** Grows the columns until all of them cover `slot`. */
  reach (slot: number): void {
    while (slot >= this.dueAt) this.#step()
  }

  #step (): void {
    const [get, set, empty = 0] = this.#columns[Math.floor(this.#steps / STEPS)] as Access<Table>
    const column = get(this.#table)
    const size = Math.ceil(this.#size * GROWTH)
    const into = this.#longer ??= new (column.constructor as new (size: number) => Column)(size)
    const part = this.#steps++ % STEPS
    into.fill(empty, Math.floor(size * part / STEPS), Math.floor(size * (part + 1) / STEPS))
    if (part === STEPS - 1) {
      set(this.#table, wider(column, into) as never)
      release(new Uint8Array(column.buffer))
      this.#longer = undefined
    }
    if (this.#steps === this.#columns.length * STEPS) {
      this.#size = size
      this.#steps = 0
    }
    this.dueAt = this.#nextDue()
  }

  #nextDue (): number {
    const columnsLeft = this.#columns.length - this.#steps / STEPS
    return Math.floor(this.#size * (1 - WIDENED_WITHIN * columnsLeft))
  }
}
