// Renders docs/troubleshooting.md: headings, paragraphs, lists, tables and code. Nothing here parses HTML.

import { element, render } from './parts.js'

const INLINE = /`([^`]+)`|\[((?:[^\]`]|`[^`]*`)+)\]\(([^)]*)\)|\*\*([^*]+)\*\*|\*([^*]+)\*|[\s\S][^`[*]*/g

/**
 * Code, links, bold and italics. A link to another page of the manual becomes text, because that page is not served.
 * @param {string} text
 * @returns {import('./parts.js').Content}
 */
function inline (text) {
  return Array.from(text.matchAll(INLINE), ([plain, code, label, href = '', strong, emphasis]) => {
    if (code) return element('code', {}, code)
    if (label) return href.startsWith('#') ? element('a', { href }, inline(label)) : inline(label)
    return strong ? element('strong', {}, strong) : emphasis ? element('em', {}, emphasis) : plain
  })
}

/** The anchor that GitHub gives a heading. @param {string} title */
const idOf = title => title.toLowerCase().replaceAll(/[^\w -]/g, '').replaceAll(' ', '-')

/** @param {string} line @param {string} name @param {Record<string, string>} [attributes] of each cell */
function rowOf (line, name, attributes) {
  const cells = line.replace(/^\||\|\s*$/g, '').split(/(?<!\\)\|/)
  return element('tr', {}, cells.map(cell => element(name, attributes, inline(cell.trim()))))
}

/** @param {string} block */
function blockOf (block) {
  const [, hashes, title = ''] = /^(#+) (.*)$/.exec(block) ?? []
  if (hashes) return element(`h${hashes.length}`, { id: idOf(title) }, inline(title))
  const lines = block.split('\n')
  if (block.startsWith('```')) return element('pre', { tabindex: 0 }, lines.slice(1, -1).join('\n'))
  if (block.startsWith('- ')) {
    return element('ul', { class: 'dots' }, block.slice(2).split('\n- ').map(item => element('li', {}, inline(item))))
  }
  if (!block.startsWith('|')) return element('p', {}, inline(block))
  const [head = '', , ...rows] = lines
  return element('table', {},
    element('thead', {}, rowOf(head, 'th', { scope: 'col' })),
    element('tbody', {}, rows.map(row => rowOf(row, 'td'))))
}

const text = await (await fetch('troubleshooting.md')).text()
render('manual', text.trim().match(/```[\s\S]*?```|(?:(?!\n\n)[\s\S])+/g)?.map(block => blockOf(block.trim())))
document.getElementById(window.location.hash.slice(1))?.scrollIntoView()
