// A sortable table that is updated every second. Cells that have not changed stay as they are, and keep the focus.

import { NONE } from './format.js'
import { button, byId, element, render } from './parts.js'

/**
 * @template T
 * @typedef {object} Column
 * @property {string} name
 * @property {string} class
 * @property {(item: T) => number | string | null | undefined} value what the column is sorted by: descending if it has
 *   the class `number`, else alphabetically
 * @property {(item: T) => import('./parts.js').Content} [cell] by default the value
 */

/** Rows that a long table shows until somebody asks for all. */
const FEW = 8

/** @template T */
export class Table {
  /** @type {Column<T> | undefined} */
  #sortedBy
  #showsAll = false
  #refresh = () => {}
  #name
  #columns
  #rowOf

  /**
   * @param {string} name the id of the table's body. The table is `#NAME-table`; if it can be shortened, the button for
   *   that is `#all-NAME`
   * @param {Array<Column<T>>} columns
   * @param {(item: T) => { id: string, class?: string }} rowOf
   */
  constructor (name, columns, rowOf) {
    this.#name = name
    this.#columns = columns
    this.#rowOf = rowOf
    const heads = columns.map(column => {
      const sort = () => {
        this.#sortedBy = this.#sortedBy === column ? undefined : column
        for (const each of heads) each.removeAttribute('aria-sort')
        if (this.#sortedBy) head.setAttribute('aria-sort', isNumeric(column) ? 'descending' : 'ascending')
        this.#refresh()
      }
      const head = element('th', { role: 'columnheader', scope: 'col', class: column.class },
        button(column.name, sort, { title: 'Sort by this column; press again for the default order' }))
      return head
    })
    // the roles are explicit because a phone shows the rows as cards, which would drop them
    render(`${name}-table`,
      element('thead', { role: 'rowgroup' }, element('tr', { role: 'row' }, heads)),
      element('tbody', { role: 'rowgroup', id: name }))
    byId(`all-${name}`)?.addEventListener('click', () => {
      this.#showsAll = !this.#showsAll
      this.#refresh()
    })
  }

  /**
   * @param {readonly T[]} items in their default order
   * @param {number} important how many of the first items a shortened table has to show; by default all
   */
  show (items, important = Infinity) {
    this.#refresh = () => { this.show(items, important) }
    const column = this.#sortedBy
    const sorted = column === undefined
      ? items
      : items.toSorted((a, b) => isNumeric(column)
        ? Number(column.value(b) ?? -1) - Number(column.value(a) ?? -1)
        : compareNames(String(column.value(a) ?? ''), String(column.value(b) ?? '')))
    const few = Math.max(FEW, important)
    // a button for one or two more rows would save no space
    const isLong = items.length > few + 2
    const toggle = byId(`all-${this.#name}`)
    if (toggle !== null) {
      toggle.hidden = !isLong
      toggle.setAttribute('aria-expanded', String(this.#showsAll))
      render(toggle, this.#showsAll ? 'Show fewer' : `Show all ${items.length}`)
    }
    this.#showRows(isLong && !this.#showsAll ? sorted.slice(0, few) : sorted)
  }

  /** @param {readonly T[]} items */
  #showRows (items) {
    const body = byId(this.#name)
    const unused = new Map([...body.children].map(row => [row.getAttribute('data-id'), row]))
    const rows = items.map(item => {
      const { id, class: className = '' } = this.#rowOf(item)
      // on a card, each cell but the first is labelled with its column
      const row = unused.get(id) ?? element('tr', { role: 'row', 'data-id': id }, this.#columns.map((column, i) =>
        element('td', { role: 'cell', class: column.class, ...i > 0 && { 'data-label': column.name } })))
      unused.delete(id)
      row.className = className
      for (const [i, { value, cell }] of this.#columns.entries()) {
        render(/** @type {Element} */ (row.children[i]), cell?.(item) ?? String(value(item) ?? NONE))
      }
      return row
    })
    for (const row of unused.values()) row.remove()
    for (const [i, row] of rows.entries()) {
      if (body.children[i] !== row) body.insertBefore(row, body.children[i] ?? null)
    }
  }
}

/** @template T @param {Column<T>} column */
const isNumeric = column => column.class.includes('number')

export const compareNames = new Intl.Collator('en', { numeric: true }).compare
