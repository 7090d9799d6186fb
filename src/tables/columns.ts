// Columns: numbers by slot, outside the garbage collector's heap, and how they become longer while gets go on.

export type Column = Float64Array | Float32Array | Int32Array | Uint8Array | Uint16Array | Uint32Array

/** What was in a column, in a longer one. */
export function wider<A extends Column> (column: A, into: A): A {
  into.set(column)
  return into
}

/** Reads and replaces a column of a table. New slots hold `empty`, or 0. */
export type Access<Table> = readonly [get: (table: Table) => Column, set: (table: Table, column: never) => void, empty?: number]

/** Columns become so much longer each time. */
const GROWTH = 1.25
/** A column becomes longer in so many steps, while this part of the slots is filled. The last column is done when all slots are. */
const STEPS = 8
const WIDENED_WITHIN = 1 / 112

/**
 * Makes the columns of a table longer before they are full, in steps. The first write to a page of memory costs far more than to copy one: for the
 * columns of a million entries it takes a tenth of a second, while gets wait.
 */
export class Widener<Table> {
  /** The slot at which the next step is due. All columns have the slots below it: for these nobody needs to call {@link reach}. */
  dueAt: number
  readonly #table: Table
  readonly #columns: ReadonlyArray<Access<Table>>
  /** Slots that all columns have. */
  #size: number
  /** Steps that are done, and the column that is being made. */
  #steps = 0
  #longer: Column | undefined

  /** @param size - the length of each column now */
  constructor (table: Table, columns: ReadonlyArray<Access<Table>>, size: number) {
    this.#table = table
    this.#columns = columns
    this.#size = size
    this.dueAt = this.#nextDue()
  }

  /** All columns have the slot afterwards. */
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
