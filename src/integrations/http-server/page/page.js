// The live page of a cluster. What comes from the cluster becomes text, never HTML.

import { Charts, MARKS, sparkline } from './charts.js'
import { at, clock, drawn, element, inOneLine, many, percent, say, size, Table, time } from './parts.js'

/** @typedef {import('../watch.js').Look} Look */
/** @typedef {import('../watch.js').MemberLook} MemberLook */
/** @typedef {import('../watch.js').GroupLook} GroupLook */
/** @typedef {import('../watch.js').KeyLook} KeyLook */
/** @typedef {import('./parts.js').Cell} Cell */

/** Members that are shown until somebody wants to see all. */
const FEW = 8

/** @type {{ token: string, curves: Record<string, Array<number | null>>, look?: Look }} */
const state = { token: sessionStorage.getItem('token') ?? '', curves: {} }
const charts = new Charts(at('charts'))

// ---- the verdict ----

const SIGNS = {
  well: ['M5 12.5 L10 17.5 L19 7'],
  warn: ['M12 5 V14', 'M12 18.5 V18.6'],
  bad: ['M6.5 6.5 L17.5 17.5', 'M17.5 6.5 L6.5 17.5'],
  old: ['M8.5 9 a3.5 3.5 0 1 1 5 3.2 q-1.5 .8 -1.5 2.6', 'M12 18.5 V18.6']
}
const COLOURS = { well: '177245', warn: 'b45f06', bad: 'c0271d', old: '6b7682' }

/** @param {keyof typeof SIGNS} level @param {string} title */
function showLevel (level, title) {
  say(at('verdict-title'), title)
  if (at('verdict').className === level) return
  at('verdict').className = level
  at('verdict-sign').replaceChildren(
    drawn('svg', { viewBox: '0 0 24 24' }, ...SIGNS[level].map(d => drawn('path', { d })))
  )
  at('icon').setAttribute(
    'href',
    `data:image/svg+xml,<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 8 8"><circle cx="4" cy="4" r="4" fill="%23${COLOURS[level]}"/></svg>`
  )
}

/** @param {HTMLElement[]} reasons */
function showReasons (reasons) {
  if (at('reasons').textContent !== reasons.map(({ textContent }) => textContent).join('')) {
    at('reasons').replaceChildren(...reasons)
  }
}

/** @param {Look} look */
function showVerdict ({ cluster, name, whole: { verdict: { level, title, reasons, help, story } } }) {
  showLevel(level, title)
  showReasons(reasons.map((reason, i) => {
    const what = help[i] ?? null
    return element('li', {}, element('strong', {}, reason), ...what === null ? [] : [element('span', {}, what.advice, ' ', element('a', { href: `manual#${what.manual}` }, 'More in the manual'))])
  }))
  say(at('story'), story)
  say(at('cluster'), `${cluster}, seen by ${name}`)
  document.title = `${{ well: '', warn: '! ', bad: '✕ ' }[level]}${cluster} – groupcache`
}

// ---- members ----

/** @type {Array<import('./parts.js').Column<MemberLook>>} */
const OF_MEMBER = [
  { name: 'member', of: ({ name }) => name },
  { name: 'gets/s', class: 'number', of: ({ figures }) => figures?.gets ?? -1 },
  { name: 'keys', class: 'number', of: ({ share }) => share },
  { name: 'memory', class: 'number', of: ({ figures }) => figures?.cached ?? -1 },
  { name: 'process', class: 'number', of: ({ figures }) => figures?.rss ?? -1 },
  { name: 'cpu', class: 'number', of: ({ figures }) => figures?.cpu ?? -1 },
  { name: 'loop delay', class: 'number', of: ({ figures }) => figures?.delay ?? -1 },
  { name: 'up', class: 'number', of: ({ figures, since }) => figures?.uptime ?? since },
  { name: 'version', of: ({ figures }) => figures?.version ?? '' }
]

/** A bar behind a number. @param {number} part */
function bar (part) {
  const full = element('span')
  full.style.width = `${Math.round(Math.min(1, part) * 100)}%`
  return element('span', { class: 'bar', 'aria-hidden': 'true' }, full)
}

/** @param {string} text @param {() => void} onPress */
function action (text, onPress, kind = 'plain') {
  const button = element('button', { type: 'button', class: kind }, text)
  button.addEventListener('click', onPress)
  return button
}

/** @param {MemberLook} member */
function memberRow (member) {
  const { name, peerId, self, state: life, share, since, findings, figures, isMissing } = member
  const isGone = life === 'dead' || life === 'left'
  const level = findings[0]?.level ?? 'well'
  const curve = state.curves[peerId]
  /** @type {Cell[]} */
  const cells = [
    {
      text: [name, life, isMissing, ...findings.map(({ text }) => text)].join('\n'),
      class: 'member',
      make: () => [
        element('span', { class: `dot ${level}`, role: 'img', 'aria-label': life }),
        action(
          name,
          () => {
            showMember(state.look?.members.find(each => each.peerId === peerId) ?? member)
          },
          'plain name'
        ),
        ...(self ? [element('span', { class: 'quiet' }, ' serves this page')] : []),
        ...findings.map(({ level, text }) => element('span', { class: `finding ${level}` }, text)),
        ...isMissing ? [action('It is not coming back …', () => { question(dismiss(name, peerId)) })] : []
      ]
    },
    {
      text: `${many(figures?.gets)}\n${curve?.join()}`,
      label: 'gets/s',
      class: 'number',
      make: () => [...(curve === undefined || isGone ? [] : [sparkline(curve)]), isGone ? '–' : many(figures?.gets)]
    },
    {
      text: isGone ? '–' : percent(share),
      label: 'keys',
      class: 'number',
      make: () => (isGone ? ['–'] : [percent(share), bar(share)])
    },
    { text: isGone ? '–' : size(figures?.cached), label: 'memory', class: 'number' },
    { text: isGone ? '–' : size(figures?.rss), label: 'process', class: 'number minor' },
    { text: isGone ? '–' : percent(figures?.cpu), label: 'cpu', class: 'number' },
    { text: isGone ? '–' : time(figures?.delay), label: 'loop delay', class: 'number' },
    { text: isGone ? '–' : time(figures?.uptime ?? since), label: 'up', class: 'number' },
    { text: isGone ? '–' : figures?.version ?? '–', label: 'version', class: 'minor' }
  ]
  return { id: peerId, class: isGone ? 'gone' : '', cells }
}

/**
 * A table of which the first rows are shown, and those that stand out, until somebody presses a button.
 *
 * @template T
 * @param {Table<T>} table
 * @param {HTMLElement} button
 */
function shortened (table, button) {
  let showsAll = false
  /** @type {readonly T[]} */
  let items = []
  let few = FEW
  const show = () => {
    // a button for one or two more would take their place
    const isLong = items.length > few + 2
    button.hidden = !isLong
    button.setAttribute('aria-expanded', String(showsAll))
    say(button, showsAll ? 'Show fewer' : `Show all ${items.length}`)
    table.show(items, isLong && !showsAll ? few : Infinity)
  }
  button.addEventListener('click', () => {
    showsAll = !showsAll
    show()
  })
  /** @param {readonly T[]} all @param {number} standOut those at the beginning that are always shown */
  return (all, standOut) => {
    items = all
    few = Math.max(FEW, standOut)
    show()
  }
}

const showSomeMembers = shortened(new Table(at('members-table'), OF_MEMBER, memberRow), at('all-members'))

/** @param {readonly MemberLook[]} all */
function showMembers (all) {
  const sorted = all.toSorted((a, b) => a.place - b.place || a.name.localeCompare(b.name, 'en', { numeric: true }))
  showSomeMembers(sorted, sorted.filter(({ place }) => place < 2).length)
}

const memberDialog = /** @type {HTMLDialogElement} */ (at('member'))

/** @param {MemberLook} member */
function showMember ({ name, peerId, multiaddrs, weight, figures, page, self }) {
  say(at('member-title'), name)
  at('member-details').replaceChildren(
    list([
      ['addresses', multiaddrs.join('\n') || '–'],
      ['peer id', peerId],
      [
        'its own page',
        self
          ? 'this one'
          : page === null || !isReachable(page)
            ? 'it has none that can be reached from here'
            : element('a', { href: page }, page)
      ],
      ['weight', weight === 0 ? '0: it only asks, and owns no keys' : String(weight)],
      ...(figures === undefined
        ? []
        : /** @type {Array<[string, string]>} */ ([
            ['runs', `groupcache ${figures.version}, ${figures.runtime}`],
            ['memory', `${size(figures.cached)} of values; all groups together may take ${size(figures.maxBytes)}`],
            ['answers in', time(figures.took)]
          ]))
    ])
  )
  memberDialog.showModal()
}

/** A page for one machine only can be seen from there. @param {string} page */
function isReachable (page) {
  const isLocal = (/** @type {string} */ host) => /^(localhost|127\.|\[::1\])/.test(host)
  return !isLocal(new URL(page).hostname) || isLocal(window.location.hostname)
}

/** @param {Array<[string, Node | string]>} entries */
function list (entries) {
  return element('dl', {}, ...entries.flatMap(([term, said]) => [element('dt', {}, term), element('dd', {}, said)]))
}

// ---- groups ----

const NOTHING = 0.05

/** Of the gets, those that needed no load. @param {{ gets: number, loads: number }} rates */
const spared = ({ gets, loads }) => gets === 0 ? null : Math.max(0, 1 - loads / gets)

const showGroups = shortened(new Table(at('groups-table'), /** @type {Array<import('./parts.js').Column<GroupLook>>} */ ([
  { name: 'group', of: ({ name }) => name },
  { name: 'gets/s', class: 'number', of: ({ gets }) => gets },
  { name: 'from memory', class: 'number', of: group => spared(group) ?? -1 },
  { name: 'loads/s', class: 'number', of: ({ loads }) => loads },
  { name: 'load time', class: 'number', of: ({ loadTime }) => loadTime ?? -1 },
  { name: 'failed/s', class: 'number', of: ({ loadErrors }) => loadErrors },
  { name: 'values', class: 'number', of: ({ items }) => items },
  { name: 'copies', class: 'number spare', of: ({ copies, seconds }) => copies + seconds },
  { name: 'memory', class: 'number', of: ({ bytes }) => bytes }
]), group => {
  const { name, gets, loads, loadErrors, evictions, items, copies, seconds, bytes, maxBytes, loadTime, failure, failedAgo, findings } = group
  const failed = failure === '' ? '' : `${failedAgo === 0 ? 'in the last ten minutes' : `${time(failedAgo)} ago`} a load failed: ${failure}`
  return {
    id: name,
    cells: [
      {
        text: [name, failed, ...findings.map(({ text }) => text)].join('\n'),
        class: 'member',
        make: () => [
          element('span', { class: 'name' }, name),
          ...findings.map(({ level, text }) => element('span', { class: `finding ${level}` }, text)),
          ...failed === '' || findings.some(({ text }) => text.endsWith(failure)) ? [] : [element('span', { class: 'more line1', title: failed }, failed)]
        ]
      },
      { text: many(gets), label: 'gets/s', class: 'number' },
      { text: percent(spared(group)), label: 'from memory', class: 'number' },
      { text: many(loads), label: 'loads/s', class: 'number' },
      { text: time(loadTime), label: 'load time', class: 'number minor' },
      { text: many(loadErrors), label: 'failed/s', class: 'number' },
      { text: many(items), label: 'values', class: 'number minor' },
      { text: many(copies + seconds), label: 'copies', class: 'number spare' },
      {
        text: `${size(bytes)} ${maxBytes} ${many(evictions)}`,
        label: 'memory',
        class: 'number wide',
        make: () => [maxBytes === 0 ? size(bytes) : `${size(bytes)} of ${size(maxBytes)}`, ...maxBytes === 0 ? [] : [bar(bytes / maxBytes)], ...evictions < NOTHING ? [] : [element('span', { class: 'more' }, `${many(evictions)}/s dropped for room`)]]
      }
    ]
  }
}), at('all-groups'))

// ---- keys ----

/** @typedef {{ group: string, key: string }} Keyed */

/** The cells of a key and its group. @param {Keyed} of @returns {Cell[]} */
const cellsOf = ({ group, key }) => [
  { text: key, class: 'key', make: () => [keyOf(group, key)] },
  { text: group, label: 'group', class: 'owner', make: () => inOneLine(group) }
]
/** @type {Array<import('./parts.js').Column<any>>} */
const KEYED = [{ name: 'key', of: ({ key }) => key }, { name: 'group', of: ({ group }) => group }]

const hottest = new Table(at('hottest-table'), /** @type {Array<import('./parts.js').Column<KeyLook>>} */ ([
  ...KEYED,
  { name: 'gets/s', class: 'number', of: ({ rate }) => rate },
  { name: 'size', class: 'number', of: ({ bytes }) => bytes ?? -1 },
  { name: 'owner', of: ({ owner }) => owner ?? '' },
  { name: 'copies', class: 'number', of: ({ copies }) => copies ?? -1 }
]), ({ group, key, rate, owner, bytes, copies }) => ({
  id: `${group}\0${key}`,
  cells: [
    ...cellsOf({ group, key }),
    { text: many(rate), label: 'gets/s', class: 'number' },
    { text: size(bytes), label: 'size', class: 'number minor' },
    { text: owner ?? '–', label: 'owner', class: 'owner minor', make: () => inOneLine(owner ?? '–') },
    { text: many(copies), label: 'copies', class: 'number minor' }
  ]
}))

const slowest = new Table(at('slowest-table'), /** @type {Array<import('./parts.js').Column<Keyed & { ms: number, at: number }>>} */ ([
  ...KEYED, { name: 'at', class: 'number', of: ({ at }) => at }, { name: 'took', class: 'number', of: ({ ms }) => ms }
]), of => ({ id: `${of.group}\0${of.key}`, cells: [...cellsOf(of), { text: clock(of.at), label: 'at', class: 'number' }, { text: time(of.ms), label: 'took', class: 'number' }] }))

const largest = new Table(at('largest-table'), /** @type {Array<import('./parts.js').Column<Keyed & { bytes: number }>>} */ ([
  ...KEYED, { name: 'size', class: 'number', of: ({ bytes }) => bytes }
]), of => ({ id: `${of.group}\0${of.key}`, cells: [...cellsOf(of), { text: size(of.bytes), label: 'size', class: 'number' }] }))

const beginnings = new Table(at('beginnings-table'), /** @type {Array<import('./parts.js').Column<Look['whole']['holdings']['beginnings'][number]>>} */ ([
  { name: 'beginning', of: ({ beginning }) => beginning },
  { name: 'group', of: ({ group }) => group },
  { name: 'values, about', class: 'number', of: ({ items }) => items },
  { name: 'memory', class: 'number', of: ({ bytes }) => bytes }
]), ({ group, beginning, items, bytes }) => ({
  id: `${group}\0${beginning}`,
  cells: [
    { text: beginning, class: 'key', make: () => beginning === '' ? [element('span', { class: 'quiet' }, '(all others)')] : inOneLine(`${beginning}…`) },
    { text: group, label: 'group', class: 'owner', make: () => inOneLine(group) },
    { text: many(items), label: 'values, about', class: 'number' },
    { text: size(bytes), label: 'memory', class: 'number' }
  ]
}))

/** @param {Look} look */
function showKeys ({ whole: { hottest: hot, holdings } }) {
  hottest.show(hot)
  at('hottest-table').hidden = hot.length === 0
  at('no-hottest').hidden = hot.length > 0
  slowest.show(holdings.slow)
  at('slowest-table').hidden = holdings.slow.length === 0
  at('no-slowest').hidden = holdings.slow.length > 0
  largest.show(holdings.largest)
  at('largest-card').hidden = holdings.largest.length === 0
  beginnings.show(holdings.beginnings)
  at('beginnings-card').hidden = holdings.beginnings.length === 0
}

/** @param {string} id */
const field = id => /** @type {HTMLInputElement | HTMLSelectElement} */ (at(id))

/** Members tell so many letters of a key in their figures, and an ellipsis for the rest. */
const MAX_SHOWN = 200

/** A key that can be looked up, where this member serves its group. @param {string} group @param {string} key */
function keyOf (group, key) {
  const isCut = key.length === MAX_SHOWN + 1 && key.endsWith('…')
  const text = key === '' ? '(the empty key)' : key
  if (state.look?.served.includes(group) !== true) return element('span', {}, ...inOneLine(text))
  const button = element('button', { type: 'button', class: 'plain', 'aria-label': text }, ...inOneLine(text))
  button.addEventListener('click', () => {
    // the cut may have gone through a letter of two units
    const wanted = isCut ? key.replace(/\ufffd?…$/, '') : key
    field('look-group').value = group
    field('look-key').value = wanted
    lookUp(group, wanted, isCut)
  })
  return button
}

/** @param {string[]} names */
function showServed (names) {
  const select = at('look-group')
  if ([...select.children].map(child => child.textContent).join('\0') === names.join('\0')) return
  select.replaceChildren(...names.map(name => element('option', { value: name }, name)))
}

/** @param {string} group @param {string} operation @param {Record<string, string>} query */
async function ask (group, operation, query) {
  const response = await fetch(`v1/${encodeURIComponent(group)}:${operation}?${new URLSearchParams(query)}`, {
    headers: headers()
  })
  const answer = await response.json()
  if (!response.ok) throw new Error(answer.error?.message ?? `the member answered ${response.status}`)
  return answer
}

/** The search that is under way: an answer to an earlier one comes too late. */
let search = 0

/** @param {string} group @param {string} key @param {boolean} withOthers whether keys are wanted that begin so */
async function lookUp (group, key, withOthers) {
  const mine = ++search
  try {
    const [found, others] = await Promise.all([
      ask(group, 'look', { key }),
      withOthers ? ask(group, 'keys', { prefix: key }) : { keys: [], hasMore: false }
    ])
    if (mine !== search) return
    const keys = /** @type {string[]} */ (others.keys).filter(other => other !== key)
    at('found').replaceChildren(
      ...(found.cachedAt.length > 0 || keys.length === 0 ? detailsOf(found) : []),
      ...keysOf(group, key, keys, others.hasMore)
    )
  } catch (err) {
    if (mine === search) {
      at('found').replaceChildren(
        element('p', { class: 'finding bad' }, `It cannot be looked up: ${/** @type {Error} */ (err).message}`)
      )
    }
  }
}

/** @param {string} group @param {string} prefix @param {string[]} keys @param {boolean} hasMore */
function keysOf (group, prefix, keys, hasMore) {
  if (keys.length === 0) return []
  const count = `${hasMore ? 'The first ' : ''}${keys.length} ${keys.length === 1 ? 'key' : 'keys'}`
  return [
    element(
      'h3',
      {},
      prefix === ''
        ? `${count} in memory`
        : `${count} in memory that begin${keys.length === 1 ? 's' : ''} with “${prefix}”`
    ),
    element(
      'ul',
      { class: 'keys' },
      ...keys.map((key, i) => {
        const more = element('span', { class: 'quiet' })
        if (i < MOST_DETAILS) tellSize(group, key, more)
        return element('li', {}, keyOf(group, key), more)
      })
    )
  ]
}

/** Keys of a list whose size and time are told: each is a question to all members. */
const MOST_DETAILS = 25

/**
 * Says the size of a value, and for how long it is fresh.
 * @param {string} group
 * @param {string} key
 * @param {HTMLElement} target
 */
async function tellSize (group, key, target) {
  const found = /** @type {Found | undefined} */ (await ask(group, 'look', { key }).catch(() => undefined))
  if (found?.held) {
    say(
      target,
      `${size(found.held.bytes)}, ${found.held.where === 'stale' ? 'old' : found.held.ttl === null ? 'no end' : `${time(found.held.ttl)} left`}`
    )
  }
}

/** @typedef {{ displayName: string }} Named */
/**
 * @typedef {object} Found
 * @property {string} group
 * @property {string} key
 * @property {Named} owner
 * @property {Named | null} successor
 * @property {Array<Named & { where: 'main' | 'stale' | 'hot' | 'second' }>} cachedAt
 * @property {Named[]} unknown
 * @property {{ where: 'main' | 'stale' | 'hot', bytes: number, age: number, ttl: number | null, tags: string[] } |
 * null} held
 * @property {{ contentType: string | null, text: string | null, isWhole: boolean } | null} [value] where values may be
 * shown
 */

/** @param {Found} found */
function detailsOf ({ group, key, owner, successor, cachedAt, unknown, held, value }) {
  /** @type {Array<[string, Node | string]>} */
  const entries = []
  /** @param {Named[]} members */
  const names = members => members.map(({ displayName }) => displayName).join(', ')
  const copies = cachedAt.filter(({ where }) => where === 'hot')
  entries.push(
    ['owner', successor === null ? owner.displayName : `${owner.displayName}, and then ${successor.displayName}`],
    ['copies', copies.length === 0 ? 'none' : names(copies)]
  )
  const seconds = cachedAt.filter(({ where }) => where === 'second')
  if (seconds.length > 0) entries.push(['if the owner dies', names(seconds)])
  if (unknown.length > 0) entries.push(['no answer', names(unknown)])
  if (held !== null) {
    entries.push(['size', size(held.bytes)])
    if (held.where !== 'hot') entries.push(['age', time(held.age)])
    entries.push([
      'fresh for',
      held.where === 'stale'
        ? 'no longer: it is renewed when it is asked for'
        : held.ttl === null
          ? 'as long as there is room'
          : time(held.ttl)
    ])
    for (const tag of held.tags) {
      entries.push([
        'tag',
        element(
          'span',
          {},
          `${tag} `,
          action('Remove all with it …', () => {
            question(removeTag(group, tag))
          }),
          ' ',
          action('Expire them …', () => {
            question(expireTag(group, tag))
          })
        )
      ])
    }
  }
  if (value?.text === null) {
    entries.push(['value', value.contentType === null ? 'no text' : `no text, but ${value.contentType}`])
  } else if (value?.text !== undefined) {
    entries.push(['value', element('pre', { tabindex: 0 }, `${value.text}${value.isWhole ? '' : ' …'}`)])
  }
  const title = element('h3', {}, key === '' ? '(the empty key)' : key)
  if (cachedAt.length === 0) {
    return [title, element('p', { class: 'quiet' }, "It is in nobody's memory."), list(entries)]
  }
  return [
    title,
    list(entries),
    element(
      'div',
      { class: 'buttons' },
      ...[expire(group, key), remove(group, key)].map(change =>
        action(
          `${change.verb} …`,
          () => {
            question(change)
          },
          ''
        )
      )
    )
  ]
}

at('look-form').addEventListener('submit', event => {
  event.preventDefault()
  lookUp(field('look-group').value, field('look-key').value, true)
})

// ---- changes, after a question ----

/**
 * @typedef {{ title: string, verb: string, text: string, path: string, request: RequestInit | (() => RequestInit),
 * asksTag?: boolean, then?: () => unknown }} Change
 */

/** @param {string} group @param {string} operation */
const pathOf = (group, operation) => `v1/${encodeURIComponent(group)}:${operation}`

/** @param {string} group @param {string} key @returns {Change} */
const remove = (group, key) => ({
  title: `Remove ${key} of ${group}?`,
  verb: 'Remove',
  text: 'When it is done, no member answers with its value any more. The next get loads it anew.',
  path: `${pathOf(group, 'key')}?${new URLSearchParams({ key })}`,
  request: { method: 'DELETE' },
  then: () => lookUp(group, key, false)
})
const OLD_FROM_THEN =
  'old from then on. Where the group serves old values while it loads new ones, the next get has the old one at once; elsewhere it waits for a new one.'
/** @param {string} group @param {string} key @returns {Change} */
const expire = (group, key) => ({
  title: `Expire ${key} of ${group}?`,
  verb: 'Expire',
  text: `Its value is ${OLD_FROM_THEN}`,
  path: pathOf(group, 'expire'),
  request: { method: 'POST', body: JSON.stringify({ key }) },
  then: () => lookUp(group, key, false)
})
/** @param {string} group @param {string} tag @returns {Change} */
const removeTag = (group, tag) => ({
  title: `Remove all values with the tag ${tag} of ${group}?`,
  verb: 'Remove them',
  text: 'When it is done, no member answers with any of them. The next gets load them anew, all at once if they are asked for.',
  path: pathOf(group, 'removeByTag'),
  request: { method: 'POST', body: JSON.stringify({ tag }) }
})
/** @param {string} group @param {string} tag @returns {Change} */
const expireTag = (group, tag) => ({
  title: `Expire all values with the tag ${tag} of ${group}?`,
  verb: 'Expire them',
  text: `They are ${OLD_FROM_THEN}`,
  path: pathOf(group, 'expireByTag'),
  request: { method: 'POST', body: JSON.stringify({ tag }) }
})
/** @param {string} group @returns {Change} */
const removeSomeTag = group => ({
  ...removeTag(group, ''),
  title: `Remove all values of ${group} with a tag?`,
  asksTag: true,
  request: () => ({ method: 'POST', body: JSON.stringify({ tag: field('tag').value }) })
})
/** @param {string} group @returns {Change} */
const clear = group => ({
  title: `Clear all of ${group}?`,
  verb: 'Clear it',
  text: 'When it is done, no member has any of its values. All that is asked for is loaded anew: the database has to bear that.',
  path: pathOf(group, 'clear'),
  request: { method: 'POST' }
})
/** @param {string} name @param {string} id @returns {Change} */
const dismiss = (name, id) => ({
  title: `Is ${name} not coming back?`,
  verb: 'It is not',
  text: 'Then nobody waits for it any more: it goes from the list and from the count, at the pages of all members.',
  path: `v1/members?${new URLSearchParams({ name, id })}`,
  request: { method: 'DELETE' }
})

const dialog = /** @type {HTMLDialogElement} */ (at('question'))
/** @type {(() => Promise<void>) | undefined} */
let answer

/** @param {Change} change */
function question ({ title, verb, text, path, request, asksTag = false, then }) {
  say(at('question-title'), title)
  say(at('question-text'), text)
  say(at('question-yes'), verb)
  say(at('question-error'), '')
  at('question-token').hidden = true
  at('question-tag').hidden = !asksTag
  answer = async () => {
    const response = await fetch(path, { ...typeof request === 'function' ? request() : request, headers: headers() })
    if (response.status === 401) {
      const token = at('question-token')
      if (!token.hidden) say(at('question-error'), 'That is not the token.')
      // the member refuses a wrong token also where it needs none
      useToken('')
      token.hidden = false
      at('change-token').focus()
      return
    }
    if (!response.ok) throw new Error((await response.json()).error.message)
    dialog.close()
    await then?.()
  }
  dialog.showModal()
}

at('question-form').addEventListener('submit', event => {
  event.preventDefault()
  if (!at('question-token').hidden) useToken(field('change-token').value)
  const button = /** @type {HTMLButtonElement} */ (at('question-yes'))
  button.disabled = true
  answer?.().catch(err => { say(at('question-error'), err.message) }).finally(() => { button.disabled = false })
})
at('question-no').addEventListener('click', () => { dialog.close() })

at('remove-tag').addEventListener('click', () => { question(removeSomeTag(field('look-group').value)) })
at('clear-group').addEventListener('click', () => { question(clear(field('look-group').value)) })

// ---- the last day ----

const DAY_INTERVAL = 60_000
/** @type {import('../watch.js').DayLook | undefined} */
let day
/** @type {ReturnType<typeof setInterval> | undefined} */
let dayTimer

async function showDay () {
  const response = await fetch('v1/day', { headers: headers() })
  if (!response.ok) throw new Error((await response.json()).error.message)
  const found = await response.json()
  if (dayTimer === undefined) return
  day = found
  charts.showDay(found)
  showMarks(found.marks)
}

/** @param {boolean} isDay */
function showSpan (isDay) {
  clearInterval(dayTimer)
  dayTimer = undefined
  for (const [id, isShown] of /** @type {const} */ ([
    ['show-day', isDay],
    ['show-minutes', !isDay]
  ])) { at(id).setAttribute('aria-pressed', String(isShown)) }
  say(at('span-error'), '')
  say(at('marks-title'), isDay ? 'What happened in the last day' : 'What happened in the last ten minutes')
  const show = () => { showDay().catch(err => { say(at('span-error'), `It cannot be shown: ${err.message}`) }) }
  if (isDay) {
    dayTimer = setInterval(show, DAY_INTERVAL)
    show()
    return
  }
  day = undefined
  charts.showDay(undefined)
  if (state.look !== undefined) showMarks(state.look.whole.marks)
}
at('show-day').addEventListener('click', () => { showSpan(true) })
at('show-minutes').addEventListener('click', () => { showSpan(false) })

// ---- what happened ----

/** @param {Look['whole']['marks']} marks */
function showMarks (marks) {
  const lines = marks.slice(0, 12).map(mark => {
    const { sign, colour, said } = MARKS[mark.kind]
    return element(
      'li',
      {},
      element('span', { class: `sign ${colour}`, 'aria-hidden': 'true' }, sign),
      element('time', {}, clock(mark.at)),
      ` ${said(mark)}`
    )
  })
  if (lines.length === 0) lines.push(element('li', {}, 'Nobody came or went, and no tag or group was removed.'))
  if (at('marks').textContent !== lines.map(line => line.textContent).join('')) at('marks').replaceChildren(...lines)
}

// ---- the connection ----

/**
 * Replaces letters that a header cannot hold, so that the member refuses the token: `fetch` would throw, and the page
 * would never ask for another.
 * @returns {Record<string, string>}
 */
const headers = () => state.token === '' ? {} : { authorization: `Bearer ${state.token.replace(/[^ -\xff]/g, '?')}` }

/** @param {string} token */
function useToken (token) {
  state.token = token
  sessionStorage.setItem('token', token)
}

/** @param {string} text */
function connection (text, isLost = false) {
  say(at('connection'), text)
  at('connection').classList.toggle('lost', isLost)
}

/** Milliseconds without news after which what is shown counts as old, and after which the page asks anew. */
const OLD_AFTER = 3_000
const ASK_AGAIN_AFTER = 10_000
/** As performance.now(). */
let newsAt = performance.now()
let asking = new AbortController()

/** What is shown is from before: nobody may take it for what is. */
function showAge () {
  const silentFor = performance.now() - newsAt
  if (silentFor > ASK_AGAIN_AFTER && state.look !== undefined) asking.abort(new Error('no answer'))
  if (silentFor <= OLD_AFTER || state.look === undefined) return
  const { name, cluster, members, whole } = state.look
  at('main').classList.add('old')
  const pages = members.flatMap(({ self, name, page }) =>
    self || page === null || !isReachable(page) ? [] : element('a', { href: page }, name)
  )
  showLevel('old', `No news since ${clock(whole.at)}`)
  showReasons([
    element(
      'li',
      {},
      element('strong', {}, `${name}, which serves this page, does not answer: what is below is how it was then.`),
      element(
        'span',
        {},
        ...(pages.length === 0
          ? ['Open the page of another member.']
          : ['Open the page of another member: ', ...pages.flatMap((page, i) => (i === 0 ? [page] : [', ', page]))])
      )
    )
  ])
  say(at('story'), '')
  connection('not connected', true)
  document.title = `? ${cluster} – groupcache`
}
setInterval(showAge, 500)

/** @param {string} event @param {any} data */
function receive (event, data) {
  if (event === 'history') charts.learn(data)
  if (event === 'curves') state.curves = data
  if (event === 'failed') connection(`no figures: ${data}`, true)
  if (event !== 'look') return
  newsAt = performance.now()
  state.look = data
  at('main').hidden = false
  at('main').classList.remove('old')
  connection('live')
  charts.show(data.whole)
  showVerdict(data)
  showMembers(data.members)
  showServed(data.served)
  showGroups(
    data.whole.groups,
    data.whole.groups.filter((/** @type {GroupLook} */ { findings }) => findings.length > 0).length
  )
  showKeys(data)
  if (day === undefined) showMarks(data.whole.marks)
}

/** Reads events until the stream ends: not an EventSource, which can show no token. */
async function follow () {
  asking = new AbortController()
  newsAt = Math.max(newsAt, performance.now() - OLD_AFTER)
  const response = await fetch('v1/cluster', { headers: headers(), signal: asking.signal })
  at('token-form').hidden = response.status !== 401
  if (response.status === 401) {
    say(at('token-error'), state.token === '' ? '' : 'That is not the token.')
    useToken('')
    await newToken()
    return
  }
  if (!response.ok || response.body === null) throw new Error(`the member answered ${response.status}`)
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader()
  let text = ''
  for (;;) {
    const { done, value } = await reader.read()
    if (done) throw new Error('the member has closed the connection')
    const blocks = (text + value).split('\n\n')
    text = blocks.pop() ?? ''
    for (const block of blocks) {
      const [, event = '', data = ''] = /^event: (.*)\ndata: ([\s\S]*)$/.exec(block) ?? []
      receive(event, JSON.parse(data))
    }
  }
}

/** Resolves when somebody has typed one. */
function newToken () {
  connection('a token is needed', true)
  return new Promise(resolve => { at('token-form').addEventListener('submit', resolve, { once: true }) })
}

at('token-form').addEventListener('submit', event => {
  event.preventDefault()
  useToken(field('token').value)
  say(at('token-error'), '')
})

for (;;) {
  await follow().catch(err => { connection(`not connected: ${err.message}; trying again`, true) })
  await new Promise(resolve => { setTimeout(resolve, 1000) })
}
