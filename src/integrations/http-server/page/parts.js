// What the page is made of: elements, tables that change each second, and numbers for people. Text stays text: nothing
// here makes HTML.

/** @param {string} id */
export const at = id => /** @type {HTMLElement} */ (document.getElementById(id))

/**
 * @param {string} name
 * @param {Record<string, string | number>} [attributes]
 * @param {Array<Node | string>} children
 */
export function element (name, attributes = {}, ...children) {
  const made = document.createElement(name)
  for (const [key, value] of Object.entries(attributes)) made.setAttribute(key, String(value))
  made.append(...children)
  return made
}

/** @param {string} name @param {Record<string, string | number>} attributes @param {Node[]} children */
export function drawn (name, attributes, ...children) {
  const made = document.createElementNS('http://www.w3.org/2000/svg', name)
  for (const [key, value] of Object.entries(attributes)) made.setAttribute(key, String(value))
  made.append(...children)
  return made
}

/**
 * Changes the text of an element only if it is another one: a screen reader would read it again.
 * @param {Element} target
 * @param {string} text
 */
export function say (target, text) {
  if (target.textContent !== text) target.textContent = text
}

/**
 * @typedef {object} Cell
 * @property {string} text what it says; two cells that say the same look the same
 * @property {string} [class]
 * @property {string} [label] its column, where a row is shown as a card
 * @property {() => Array<Node | string>} [make] what is in it, where that is more than text
 */

/** @type {WeakMap<Element, string>} */
const shown = new WeakMap()

/**
 * Brings the rows of a table up to date. What has not changed stays as it is, so that it keeps the focus.
 *
 * @template T
 * @param {HTMLElement} body
 * @param {readonly T[]} items
 * @param {(item: T) => { id: string, class?: string, cells: Cell[] }} rowOf
 */
function showRows (body, items, rowOf) {
  const before = new Map([...body.children].map(row => [row.getAttribute('data-id') ?? '', row]))
  const rows = items.map(item => {
    const { id, class: name = '', cells } = rowOf(item)
    const row =
      before.get(id) ??
      element('tr', { role: 'row', 'data-id': id }, ...cells.map(() => element('td', { role: 'cell' })))
    before.delete(id)
    if (row.className !== name) row.className = name
    for (const [i, { text, label = '', class: kind = '', make }] of cells.entries()) {
      const cell = /** @type {HTMLElement} */ (row.children[i])
      const said = `${kind}\0${text}`
      if (shown.get(cell) === said) continue
      shown.set(cell, said)
      cell.className = kind
      if (label !== '') cell.setAttribute('data-label', label)
      cell.replaceChildren(...make === undefined ? [text] : make())
    }
    return row
  })
  for (const row of before.values()) row.remove()
  for (const [i, row] of rows.entries()) if (body.children[i] !== row) body.insertBefore(row, body.children[i] ?? null)
}

/**
 * @template T
 * @typedef {object} Column
 * @property {string} name
 * @property {string} [class]
 * @property {(item: T) => number | string} [of] by what the table is sorted when somebody presses its head: numbers
 * from the top, texts from A on
 */

/** A table whose columns sort: `members-table` has its rows in `members`. @template T */
export class Table {
  /**
   * @param {HTMLElement} target
   * @param {Array<Column<T>>} columns
   * @param {(item: T) => { id: string, class?: string, cells: Cell[] }} rowOf
   */
  constructor (target, columns, rowOf) {
    this.columns = columns
    this.rowOf = rowOf
    /** @type {readonly T[]} */
    this.items = []
    this.most = Infinity
    this.sort = ''
    this.heads = columns.map(column => this.head(column))
    this.body = element('tbody', { role: 'rowgroup', id: target.id.replace('-table', '') })
    target.classList.add('stacked')
    target.setAttribute('role', 'table')
    target.replaceChildren(
      element('thead', { role: 'rowgroup' }, element('tr', { role: 'row' }, ...this.heads)),
      this.body
    )
  }

  /** @param {Column<T>} column */
  head ({ name, class: kind = '', of }) {
    const head = element('th', { role: 'columnheader', scope: 'col', class: kind })
    if (of === undefined) {
      head.append(name)
      return head
    }
    const button = element(
      'button',
      { type: 'button', class: 'plain', title: 'sort by this; press again for the order as it was' },
      name
    )
    button.addEventListener('click', () => {
      this.sort = this.sort === name ? '' : name
      for (const [i, each] of this.heads.entries()) {
        if (this.sort === this.columns[i]?.name) {
          each.setAttribute(
            'aria-sort',
            this.columns[i]?.class?.includes('number') === true ? 'descending' : 'ascending'
          )
        } else each.removeAttribute('aria-sort')
      }
      this.show(this.items)
    })
    head.append(button)
    return head
  }

  /**
   * @param {readonly T[]} items in the order that they have unless somebody sorts them
   * @param {number} [most] of them that are shown
   */
  show (items, most = this.most) {
    this.items = items
    this.most = most
    const of = this.columns.find(({ name }) => name === this.sort)?.of
    const sorted =
      of === undefined
        ? items
        : items.toSorted((a, b) => {
          const [one, other] = [of(a), of(b)]
          return typeof one === 'number' && typeof other === 'number'
            ? other - one
            : String(one).localeCompare(String(other), 'en', { numeric: true })
        })
    showRows(this.body, sorted.slice(0, most), this.rowOf)
  }
}

/** Letters at the end of a long text that are always to be seen: keys differ there. */
const END = 14
const LONG = 24

/**
 * A text in one line, which is cut in the middle where there is no room for it.
 * @param {string} text
 * @returns {Array<Node | string>}
 */
export function inOneLine (text) {
  if (text.length <= LONG) return [text]
  const letters = [...text]
  const [begin, end] = [letters.slice(0, -END).join(''), letters.slice(-END).join('')]
  return [element('span', { class: 'cut', title: text }, element('span', {}, begin), element('span', {}, end))]
}

// ---- numbers ----

const NONE = '–'

/** @param {number | null | undefined} number */
export function many (number) {
  if (number === null || number === undefined) return NONE
  if (number >= 1e6) return `${(number / 1e6).toFixed(number >= 1e7 ? 0 : 1)}M`
  if (number >= 1e4) return `${(number / 1e3).toFixed(number >= 1e5 ? 0 : 1)}k`
  if (number >= 10 || Number.isInteger(number)) return Math.round(number).toLocaleString('en')
  return number < 0.05 ? '0' : number.toFixed(1)
}

/** @param {number | null | undefined} part from 0 to 1 */
export function percent (part) {
  if (part === null || part === undefined || Number.isNaN(part)) return NONE
  const whole = part * 100
  return `${whole > 99 && whole < 99.95 ? whole.toFixed(1) : whole < 10 && whole > 0 ? whole.toFixed(1) : Math.round(whole)} %`
}

/** @param {number | null | undefined} bytes */
export function size (bytes) {
  if (bytes === null || bytes === undefined) return NONE
  if (bytes < 1024) return `${Math.round(bytes)} B`
  const power = Math.min(4, Math.floor(Math.log2(bytes) / 10))
  const number = bytes / 1024 ** power
  return `${number < 10 ? number.toFixed(1) : Math.round(number)} ${['KiB', 'MiB', 'GiB', 'TiB'][power - 1]}`
}

/** @param {number | null | undefined} ms */
export function time (ms) {
  if (ms === null || ms === undefined) return NONE
  if (ms < 1) return ms < 0.01 ? '< 0.01 ms' : `${ms.toFixed(2)} ms`
  if (ms < 1_000) return `${ms < 10 ? ms.toFixed(1) : Math.round(ms)} ms`
  const seconds = ms / 1_000
  if (seconds < 10) return `${seconds.toFixed(1)} s`
  if (seconds < 60) return `${Math.round(seconds)} s`
  if (seconds < 3_600) return `${Math.floor(seconds / 60)} min`
  return seconds < 86_400 ? `${Math.floor(seconds / 3_600)} h` : `${Math.floor(seconds / 86_400)} d`
}

/** @param {number} at as Date.now() */
export const clock = at => new Date(at).toLocaleTimeString('en-GB')
