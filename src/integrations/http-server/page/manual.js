// Shows docs/troubleshooting.md: headings, paragraphs, tables and code. Text stays text: nothing here makes HTML.

import { at, element } from './parts.js'

/**
 * Code, links, strong and emphasised text; a link to another document of the manual is text, because it is not here.
 * @param {string} text
 * @returns {Array<Node | string>}
 */
function inline (text) {
  /** @type {Array<Node | string>} */
  const parts = []
  let end = 0
  for (const match of text.matchAll(/`([^`]+)`|\[((?:[^\]`]|`[^`]*`)+)\]\(([^)]*)\)|\*\*([^*]+)\*\*|\*([^*]+)\*/g)) {
    const [all, code, label, target = '', strong, emphasis] = match
    parts.push(text.slice(end, match.index))
    end = match.index + all.length
    if (code !== undefined) parts.push(element('code', {}, code))
    else if (label !== undefined) {
      parts.push(...(target.startsWith('#') ? [element('a', { href: target }, ...inline(label))] : inline(label)))
    } else parts.push(element(strong === undefined ? 'em' : 'strong', {}, strong ?? emphasis ?? ''))
  }
  return [...parts, text.slice(end)]
}

/** As GitHub names a heading. @param {string} title */
const idOf = title => title.toLowerCase().replaceAll(/[^\w -]/g, '').replaceAll(' ', '-')

/** @param {string} row */
const cellsOf = row => row.replace(/^\|/, '').replace(/\|\s*$/, '').split(/(?<!\\)\|/).map(cell => cell.trim())

/** @param {string} block */
function made (block) {
  const [, hashes, title] = /^(#+) (.*)$/.exec(block) ?? []
  if (hashes !== undefined && title !== undefined) {
    return element(`h${hashes.length}`, { id: idOf(title) }, ...inline(title))
  }
  const lines = block.split('\n')
  if (block.startsWith('```')) return element('pre', { tabindex: 0 }, lines.slice(1, -1).join('\n'))
  if (block.startsWith('- ')) {
    return element(
      'ul',
      { class: 'dots' },
      ...block
        .slice(2)
        .split('\n- ')
        .map(item => element('li', {}, ...inline(item)))
    )
  }
  if (!block.startsWith('|')) return element('p', {}, ...inline(block))
  const [head = '', , ...rows] = lines
  return element(
    'table',
    {},
    element(
      'thead',
      {},
      element('tr', {}, ...cellsOf(head).map(cell => element('th', { scope: 'col' }, ...inline(cell))))
    ),
    element(
      'tbody',
      {},
      ...rows.map(row => element('tr', {}, ...cellsOf(row).map(cell => element('td', {}, ...inline(cell)))))
    )
  )
}

const text = await (await fetch('troubleshooting.md')).text()
at('manual').append(
  ...(text.trim().match(/```[\s\S]*?```|(?:(?!\n\n)[\s\S])+/g) ?? []).map(block => made(block.trim()))
)
document.getElementById(window.location.hash.slice(1))?.scrollIntoView()
