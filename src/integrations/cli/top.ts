// The command `top`: shows what the whole cluster does, once a second.

import { CLIENT_FLAGS, clientOf } from './client.js'
import { CliError } from './command.js'
import { firstOf } from '../../util/abort-signal.js'
import { clock, lines, MINUTES_10, percent, plain, rate, size, sparks, table, time, wait } from './text.js'
import type { Command } from './command.js'
import type { Curve, HistoryColumns } from '../http-server/history.js'
import type { Look, Mark, MemberLook } from '../http-server/watch.js'

const CLEAR = '\x1b[H\x1b[2J\x1b[3J'
/** Milliseconds without news after which what is shown counts as old. */
const OLD_AFTER = 3_000

export const top: Command = {
  name: 'top',
  args: [],
  summary:
    'What the whole cluster does, once a second: whether it is well, who stands out, what is asked for most. q ends it.',
  flags: { ...CLIENT_FLAGS, count: { type: 'string', short: 'n', value: 'N', help: 'end after so many' } },
  async run (parsed, shell) {
    const { count = 'Infinity', json } = parsed.flags
    let left = Number(count)
    if (!(left >= 1)) throw new CliError(`--count: expected a number from 1 on, got ${JSON.stringify(count)}`)
    const quitting = new AbortController()
    const client = await clientOf(parsed, { ...shell, signal: firstOf(shell.signal, quitting.signal) })
    const show = (text: string): void => { shell.print(shell.isTerminal && json !== true ? CLEAR + text : text) }
    let last: { look: Look, text: string, at: number } | undefined
    let gets: Curve = []
    let loads: Curve = []
    const watching = setInterval(() => {
      if (last === undefined || json === true || performance.now() - last.at < OLD_AFTER) return
      show([...oldNews(last.look), ...shell.isTerminal ? ['', 'How it was then:', '', last.text] : []].join('\n'))
    }, 1_000)
    const endKeys = shell.onKey?.(key => { if (key === 'q') quitting.abort() })
    try {
      for await (const [event, data] of client.events('/v1/cluster')) {
        if (event === 'history') {
          [gets, loads] = [eachSecond(data as HistoryColumns, 'gets'), eachSecond(data as HistoryColumns, 'loads')]
        }
        if (event === 'failed') throw new CliError(`${client.url} has no figures: ${String(data)}`, 1)
        if (event !== 'look') continue
        const look = data as Look
        gets = [...gets, look.whole.rates.gets].slice(-MINUTES_10)
        loads = [...loads, look.whole.rates.loads].slice(-MINUTES_10)
        const text = json === true ? JSON.stringify(look) : screen(look, { gets, loads }, shell.rows?.())
        last = { look, text, at: performance.now() }
        show(text)
        if (--left < 1) return
      }
    } catch (err) {
      if (!(err instanceof CliError) || last === undefined) throw err
      const others = pagesOf(last.look)
      throw new CliError(`${err.message}${others === '' ? '' : `; ask another member: --url ${others}`}`, err.exitCode)
    } finally {
      clearInterval(watching)
      endKeys?.()
    }
  }
}

/** Expands a history to one sample a second. For the time before watching began, it has only one per ten seconds. */
function eachSecond (history: HistoryColumns, name: 'gets' | 'loads'): Curve {
  const { at } = history
  return history[name].flatMap((rate, i) =>
    Array<number | null>(
      Math.min(MINUTES_10, Math.max(1, Math.round((Number(at[i]) - Number(at[i - 1] ?? at[i])) / 1_000)))
    ).fill(rate)
  )
}

function oldNews (look: Look): string[] {
  const { name, cluster, whole: { at } } = look
  const others = pagesOf(look)
  return [
    `? NO NEWS SINCE ${clock(at)}   cluster ${plain(cluster)}`,
    ...lines(
      `${plain(name)}, which is asked, does not answer.${others === '' ? '' : ` Ask another member: --url ${others}`}`,
      WIDE,
      '  '
    )
  ]
}

function pagesOf ({ members }: Look): string {
  return members.flatMap(({ self, page }) => self || page === null ? [] : plain(page)).slice(0, 3).join(' or ')
}

/** The width of the screen in columns, and the most that a key or a name may take. */
const WIDE = 100
const WIDEST = 30
/** The lines that the screen needs besides its lists, and the fewest lines that each list gets. */
const OTHER_LINES = 14
const FEWEST = 3
const MANY = 12

/** @param rows - the terminal's height */
function screen (
  { name, cluster, members, whole: { at, verdict, rates, hottest, groups, marks } }: Look,
  curves: { gets: Curve; loads: Curve },
  rows = Infinity
): string {
  const room = Math.max(FEWEST, Math.min(MANY, Math.floor((rows - OTHER_LINES) / 4)))
  const sorted = members.toSorted((a, b) => a.place - b.place)
  const shown = sorted.slice(0, 2 * room)
  const rest = members.length - shown.length
  const ofGets = (part: number): string => rates.gets === 0 ? '–' : percent(Math.max(0, part))
  return [
    `${{ well: '✓', warn: '!', bad: '✕' }[verdict.level]} ${verdict.title.toUpperCase()}   cluster ${plain(cluster)}, seen by ${plain(name)} at ${clock(at)}`,
    ...verdict.reasons.flatMap((reason, i) => {
      const advice = verdict.help[i]?.advice
      return lines(`${plain(reason)}.${advice === undefined ? '' : ` ${advice}`}`, WIDE, '  ')
    }),
    `  ${verdict.story}`,
    '',
    `gets      ${rate(rates.gets).padStart(8)}/s  ${sparks(curves.gets)}  ${ofGets(1 - rates.loads / rates.gets)} from memory`,
    `database  ${rate(rates.loads).padStart(8)}/s  ${sparks(curves.loads)}  ${rate(rates.loadErrors)} fail`,
    `a get takes ${wait(rates.p99)} or less for 99 of 100, ${wait(rates.median)} for half of them; ${size(rates.cached)} of values`,
    '',
    table(['member', 'gets/s', 'keys', 'memory', 'cpu', 'loop delay', 'up'], shown.map(memberRow), WIDEST),
    ...(rest > 0 ? [`and ${rest} more`] : []),
    ...(hottest.length === 0
      ? []
      : [
          '',
          table(
            ['asked for most', 'group', 'gets/s', 'size', 'owner'],
            hottest
              .slice(0, room)
              .map(({ key, group, rate: gets, bytes, owner }) => [key, group, rate(gets), size(bytes), owner ?? '–']),
            WIDEST - 8
          )
        ]),
    ...(groups.length === 0
      ? []
      : [
          '',
          table(
            ['group', 'gets/s', 'from memory', 'loads/s', 'load time', 'failed/s', 'memory', 'of'],
            groups
              .slice(0, room)
              .map(({ name, gets, loads, loadErrors, loadTime, bytes, maxBytes }) => [
                name,
                rate(gets),
                gets === 0 ? '–' : percent(Math.max(0, 1 - loads / gets)),
                rate(loads),
                wait(loadTime),
                rate(loadErrors),
                size(bytes),
                maxBytes === 0 ? '–' : size(maxBytes)
              ]),
            WIDEST - 10
          )
        ]),
    ...(marks.length === 0
      ? []
      : [
          '',
          ...marks
            .slice(0, FEWEST)
            .map(mark => `${clock(mark.at)}  ${plain(HAPPENED[mark.kind](mark))}`.slice(0, WIDE))
        ])
  ].join('\n')
}

function memberRow ({ name, self, state, share, since, figures }: MemberLook): string[] {
  const isGone = state === 'dead' || state === 'left'
  if (isGone) return [`${name} (${state})`, '–', '–', '–', '–', '–', '–']
  return [
    `${name}${self ? ' *' : ''}`,
    rate(figures?.gets),
    percent(share),
    size(figures?.cached),
    figures === undefined ? '–' : percent(figures.cpu),
    wait(figures?.delay),
    time(figures?.uptime ?? since)
  ]
}

const HAPPENED: Readonly<Record<Mark['kind'], (mark: Mark) => string>> = {
  join: ({ name }) => `${name} came`,
  leave: ({ name }) => `${name} left`,
  fail: ({ name }) => `${name} died`,
  dismiss: ({ name }) => `${name} is not expected any more`,
  deploy: ({ count = 0, at, since = at, loads }) =>
    `${count} members were replaced, in ${time(at - since)}${loads === undefined ? '' : `, which cost ${rate(loads)} loads`}`,
  tag: ({ name, group = '' }) => `tag ${name} of ${group} was removed`,
  group: ({ name }) => `all of ${name} was removed`
}
