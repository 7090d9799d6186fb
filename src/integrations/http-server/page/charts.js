// The charts: ten minutes or a day of one figure of the cluster each, with an axis, the value at the time under the
// pointer or the arrow keys, and marks where something happened.

import { clock, drawn, element, many, percent, say, size, time } from './parts.js'

/** @typedef {import('../watch.js').Mark} Mark */
/** @typedef {import('../history.js').HistoryColumns} Columns */
/** @typedef {Record<keyof Columns, number | null>} Sample */
/** @typedef {{ name: string, colour: string, of: (sample: Sample) => number | null, isFilled?: boolean }} Line */
/**
 * @typedef {{ id: string, title: string, unit: string, say: (value: number | null) => string, lines: Line[], top?:
 * number }} Kind
 */

/** @type {typeof import('uplot')} */
const UPlot = /** @type {any} */ (globalThis).uPlot
/** Seconds; of a cluster that is younger, less, so that there is something to see. */
const SPAN = 600
const DAY = 86_400
const LEAST_SPAN = 60
/** Points of a whole chart: single seconds, or minutes of a day, are restless. */
const POINTS = 120
/** Seconds between two times below a chart. */
const AXIS = [15, 30, 60, 120, 300, 600, 1_800, 3_600, 7_200, 14_400, 21_600]

/** @param {Sample} sample */
const spared = ({ gets, loads }) => gets === null || gets === 0 ? null : Math.max(0, 1 - (loads ?? 0) / gets)
/** @param {Sample} sample */
const own = ({ gets, hits }) => gets === null || gets === 0 ? null : (hits ?? 0) / gets

/** A value in the memory of the process is there at once, and nobody measures that. @param {number | null} ms */
const wait = ms => ms === 0 ? 'no wait' : time(ms)

/** The first line of each is the one that counts. @type {Kind[]} */
const KINDS = [
  {
    id: 'gets',
    title: 'Gets',
    unit: 'a second',
    say: many,
    lines: [{ name: 'gets', colour: 'blue', of: ({ gets }) => gets, isFilled: true }]
  },
  {
    id: 'loads',
    title: 'What the database sees',
    unit: 'loads a second',
    say: many,
    lines: [
      { name: 'loads', colour: 'orange', of: ({ loads }) => loads, isFilled: true },
      { name: 'without the cache', colour: 'grey', of: ({ gets }) => gets, isFilled: true }
    ]
  },
  {
    id: 'memory',
    title: 'From memory',
    unit: 'of the gets need no load',
    say: percent,
    top: 1,
    lines: [
      { name: 'without a load', colour: 'green', of: spared, isFilled: true },
      { name: 'without asking another member either', colour: 'blue', of: own }
    ]
  },
  {
    id: 'waits',
    title: 'How long a get takes',
    unit: 'or less, for 99 of 100 gets',
    say: wait,
    lines: [
      { name: '99 of 100', colour: 'violet', of: ({ p99 }) => p99, isFilled: true },
      { name: 'for half of them', colour: 'blue', of: ({ median }) => median }
    ]
  },
  {
    id: 'errors',
    title: 'Errors',
    unit: 'failed loads a second',
    say: many,
    lines: [
      { name: 'failed loads', colour: 'red', of: ({ loadErrors }) => loadErrors, isFilled: true },
      { name: 'unanswered by members', colour: 'violet', of: ({ peerErrors }) => peerErrors }
    ]
  },
  {
    id: 'cached',
    title: 'Memory',
    unit: 'of values, at all members',
    say: size,
    lines: [{ name: 'values', colour: 'blue', of: ({ cached }) => cached, isFilled: true }]
  }
]

/**
 * What happened, with its sign and colour in the charts. @type {Record<Mark['kind'], { sign: string, colour: string,
 * said: (mark: Mark) => string }>}
 */
export const MARKS = {
  fail: { sign: '✕', colour: 'red', said: ({ name }) => `${name} died` },
  leave: { sign: '▽', colour: 'grey', said: ({ name }) => `${name} left` },
  dismiss: { sign: '▽', colour: 'grey', said: ({ name }) => `${name} is not expected any more` },
  deploy: {
    sign: '⟳',
    colour: 'blue',
    said: ({ count = 0, at, since = at, loads }) =>
      `${count} members were replaced, in ${time(at - since)}${loads === undefined ? '' : `, which cost ${many(loads)} loads`}`
  },
  join: { sign: '△', colour: 'green', said: ({ name }) => `${name} came` },
  tag: {
    sign: '◇',
    colour: 'violet',
    said: ({ name, group }) => `tag ${name} of ${group || 'every group'} was removed`
  },
  group: { sign: '◆', colour: 'violet', said: ({ name }) => `all of ${name} was removed` }
}
/** Pixels between two marks: of those that are closer the worse one is drawn. */
const MARK_ROOM = 9

/** One value of a hundred that is so many times as high as the others is no reason to make these a flat line. */
const SPIKE = 4

/**
 * What a chart has to have room for; higher values end at its top.
 * @param {ReadonlyArray<number | null | undefined>} values
 */
function highest (values) {
  const sorted = values.flatMap(value => value ?? []).sort((a, b) => a - b)
  const most = sorted.at(-1) ?? 0
  const usual = sorted[Math.floor(0.97 * (sorted.length - 1))] ?? 0
  return usual > 0 && most > SPIKE * usual ? 2 * usual : most
}

/** The next number above with an even half. @param {number} most @param {boolean} isBytes */
function roundTop (most, isBytes) {
  if (most <= 0) return isBytes ? 1024 ** 2 : 1
  const base = isBytes ? 1024 ** Math.floor(Math.log2(most) / 10) : 1
  if (isBytes && most > 800 * base) return 1024 * base
  const power = 10 ** Math.floor(Math.log10(most / base))
  return base * power * (/** @type {number} */ ([1, 2, 4, 6, 8, 10, 20].find(step => step * power * base >= most)))
}

class Chart {
  /** @param {Kind} kind @param {(at: number | null) => void} onPick */
  constructor (kind, onPick) {
    this.kind = kind
    /** @type {Mark[]} */
    this.marks = []
    /** @type {Sample[]} */
    this.samples = []
    this.now = Date.now() / 1_000
    this.span = SPAN
    this.value = element('strong')
    this.when = element('span', { class: 'when' })
    this.values = kind.lines.slice(1).map(() => element('b'))
    const swatches = kind.lines.map(({ colour }) =>
      element('span', { class: `swatch ${colour}`, 'aria-hidden': 'true' })
    )
    this.plot = element('div', { class: 'plot', tabindex: '0', role: 'img' })
    const others = kind.lines
      .slice(1)
      .map(({ name }, i) =>
        element(
          'p',
          { class: 'line' },
          /** @type {Node} */ (swatches[i + 1]),
          /** @type {Node} */ (this.values[i]),
          ` ${name}`
        )
      )
    this.element = element(
      'section',
      { class: 'card chart', id: `chart-${kind.id}`, 'aria-label': kind.title },
      element(
        'div',
        {},
        element('div', { class: 'head' }, element('h2', {}, kind.title), this.when),
        element(
          'p',
          { class: 'value' },
          ...(kind.lines.length > 1 ? swatches.slice(0, 1) : []),
          this.value,
          ` ${kind.unit}`
        ),
        ...others
      ),
      this.plot)
    const quiet = () => window.getComputedStyle(this.plot).color
    const rule = () => window.getComputedStyle(this.plot).borderTopColor
    const axis = { stroke: quiet, font: '11px system-ui, sans-serif', ticks: { show: false } }
    this.chart = new UPlot(
      {
        width: 300,
        height: 128,
        padding: [12, 16, 0, 0],
        legend: { show: false },
        // the line goes where the dots are, and so where there are values
        cursor: {
          y: false,
          drag: { x: false, y: false },
          points: { size: 7 },
          move: (chart, left, top) =>
            left < 0 ? [left, top] : [chart.valToPos(chart.data[0][chart.posToIdx(left)] ?? 0, 'x'), top]
        },
        scales: {
          x: { time: true, range: () => [this.now - this.span, this.now] },
          y: {
            range: () => [
              0,
              kind.top ??
                roundTop(Math.max(...kind.lines.map(({ of }) => highest(this.samples.map(of)))), kind.say === size)
            ]
          }
        },
        axes: [
          {
            ...axis,
            grid: { show: false },
            size: 22,
            gap: 4,
            space: () => (this.span < 240 ? 70 : 50),
            incrs: AXIS,
            values: (_chart, times) =>
              times.map(each => clock(each * 1_000).slice(0, times.some(time => time % 60 !== 0) ? 8 : 5))
          },
          {
            ...axis,
            grid: { stroke: rule, width: 1 },
            size: 52,
            gap: 6,
            splits: (_chart, _axis, least, most) => [least, most / 2, most],
            values: (_chart, values) => values.map(value => (value === 0 ? '0' : kind.say(value)))
          }
        ],
        series: [
          {},
          ...kind.lines.map(({ colour, isFilled }, i) => ({
            stroke: () => colourOf(colour),
            width: i === 0 ? 2 : 1.5,
            spanGaps: false,
            points: { show: false },
            ...(isFilled === true
              ? { fill: () => colourOf(colour).replace('rgb(', 'rgba(').replace(')', ', 0.14)') }
              : {})
          }))
        ],
        hooks: {
          draw: [
            chart => {
              this.drawMarks(chart)
              this.drawSpikes(chart)
            }
          ],
          setCursor: [
            chart => {
              onPick(
                chart.cursor.left === undefined || chart.cursor.left < 0
                  ? null
                  : chart.posToVal(chart.cursor.left, 'x') * 1_000
              )
            }
          ]
        }
      },
      [[], ...kind.lines.map(() => [])],
      this.plot
    )
    this.plot.addEventListener('keydown', event => {
      const step = { ArrowLeft: -1, ArrowRight: 1, PageUp: -6, PageDown: 6 }[event.key]
      if (event.key === 'Escape') onPick(null)
      if (step === undefined) return
      event.preventDefault()
      onPick(
        Math.min(this.now, Math.max(this.now - this.span, (this.picked ?? this.now) + (step * this.span) / 60)) * 1_000
      )
    })
    this.plot.addEventListener('blur', () => {
      onPick(null)
    })
    new window.ResizeObserver(() => {
      this.chart.setSize({ width: this.plot.clientWidth, height: this.plot.clientHeight })
    }).observe(this.plot)
  }

  /** @param {Sample[]} samples @param {Sample} latest @param {Mark[]} marks @param {number} longest seconds */
  show (samples, latest, marks, longest) {
    this.samples = samples
    this.latest = latest
    this.marks = marks
    const times = samples.map(({ at }) => (at ?? 0) / 1_000)
    this.now = times.at(-1) ?? this.now
    this.span = Math.min(longest, Math.max(LEAST_SPAN, this.now - (times[0] ?? this.now)))
    this.chart.setData([times, ...this.kind.lines.map(({ of }) => samples.map(of))])
  }

  /** Shows the values at a time; null = now. @param {number | null} at as Date.now() */
  pick (at) {
    this.picked = at === null ? undefined : at / 1_000
    const sample = this.picked === undefined ? this.latest : this.samples[this.chart.valToIdx(this.picked)]
    const dot = sample?.at === null || sample?.at === undefined ? this.now : sample.at / 1_000
    const values = this.kind.lines.map(({ of }) => this.kind.say(sample === undefined ? null : of(sample)))
    say(this.value, values[0] ?? '')
    for (const [i, target] of this.values.entries()) say(target, values[i + 1] ?? '')
    const near =
      at === null ? undefined : this.marks.find(mark => Math.abs(mark.at - at) < (this.span * 1_000) / POINTS)
    say(
      this.when,
      at === null ? '' : near === undefined ? clock(at) : `${clock(near.at)} ${MARKS[near.kind].said(near)}`
    )
    this.chart.setCursor(
      this.picked === undefined ? { left: -10, top: -10 } : { left: this.chart.valToPos(dot, 'x'), top: 10 },
      false
    )
    const label = this.kind.lines.map(({ name }, i) => `${name} ${values[i]}`).join(', ')
    if (this.picked !== undefined || document.activeElement !== this.plot) {
      this.plot.setAttribute('aria-label', `${this.kind.title}${at === null ? '' : ` at ${clock(at)}`}: ${label}`)
    }
  }

  /** Says how high the highest value is that ends at the top. @param {import('uplot')} chart */
  drawSpikes (chart) {
    const top = chart.scales.y?.max ?? Infinity
    let [spike, height] = [-1, top]
    for (const [i, sample] of this.samples.entries()) {
      const most = Math.max(...this.kind.lines.map(({ of }) => of(sample) ?? 0))
      if (most > height) [spike, height] = [i, most]
    }
    const at = this.samples[spike]?.at
    if (at === undefined || at === null) return
    const { ctx, bbox: { left, width, top: edge } } = chart
    const scale = window.devicePixelRatio
    const x = chart.valToPos(at / 1_000, 'x', true)
    const isLeft = x > left + width / 2
    ctx.save()
    ctx.fillStyle = colourOf('grey')
    ctx.font = `${10 * scale}px system-ui, sans-serif`
    ctx.textAlign = isLeft ? 'right' : 'left'
    ctx.fillText(
      isLeft ? `${this.kind.say(height)} ↑` : `↑ ${this.kind.say(height)}`,
      x + (isLeft ? -4 : 4) * scale,
      edge + 10 * scale
    )
    ctx.restore()
  }

  /** @param {import('uplot')} chart */
  drawMarks (chart) {
    const { ctx, bbox: { top, height, left, width } } = chart
    const scale = window.devicePixelRatio
    const order = Object.keys(MARKS)
    /** @type {number[]} */
    const taken = []
    ctx.save()
    for (const { at, kind } of this.marks.toSorted((a, b) => order.indexOf(a.kind) - order.indexOf(b.kind))) {
      const x = chart.valToPos(at / 1_000, 'x', true)
      if (x < left || x > left + width || taken.some(other => Math.abs(other - x) < MARK_ROOM * scale)) continue
      taken.push(x)
      const { sign, colour } = MARKS[kind]
      ctx.strokeStyle = ctx.fillStyle = colourOf(colour)
      ctx.lineWidth = scale
      ctx.setLineDash([3 * scale, 3 * scale])
      ctx.beginPath()
      ctx.moveTo(x, top)
      ctx.lineTo(x, top + height)
      ctx.stroke()
      ctx.font = `${10 * scale}px system-ui, sans-serif`
      ctx.textAlign = 'center'
      ctx.fillText(sign, x, top - 2 * scale)
    }
    ctx.restore()
  }
}

/** @param {string} name */
function colourOf (name) {
  const probe = document.querySelector(`#colours .${name}`)
  return probe === null ? 'grey' : window.getComputedStyle(probe).color
}

/** @param {readonly Sample[]} samples @param {number} ms that a point stands for @returns {Sample[]} */
function means (samples, ms) {
  /** @type {Map<number, Sample[]>} */
  const steps = new Map()
  for (const sample of samples) {
    const step = Math.floor((sample.at ?? 0) / ms)
    const others = steps.get(step)
    if (others === undefined) steps.set(step, [sample])
    else others.push(sample)
  }
  return [...steps.values()].map(step => {
    const names = /** @type {Array<keyof Sample>} */ (Object.keys(step[0] ?? {}))
    return /** @type {Sample} */ (
      Object.fromEntries(
        names.map(name => {
          const known = step.flatMap(sample => sample[name] ?? [])
          return [
            name,
            name === 'at'
              ? known.at(-1)
              : known.length === 0
                ? null
                : known.reduce((sum, value) => sum + value, 0) / known.length
          ]
        })
      )
    )
  })
}

/** @param {Columns} columns @returns {Sample[]} */
function samplesOf (columns) {
  const names = /** @type {Array<keyof Columns>} */ (Object.keys(columns))
  return columns.at.map(
    (_, i) => /** @type {Sample} */ (Object.fromEntries(names.map(name => [name, columns[name][i] ?? null])))
  )
}

export class Charts {
  /** @param {HTMLElement} target */
  constructor (target) {
    /** @type {number | null} */
    this.picked = null
    /** @type {Sample[]} */
    this.samples = []
    /** The last day, where that is shown. @type {{ samples: Sample[], marks: Mark[] } | undefined} */
    this.day = undefined
    /** @type {Chart[]} */
    this.charts = []
    const colours = ['red', 'grey', 'green', 'violet', 'blue', 'orange'].map(name => element('span', { class: name }))
    target.replaceChildren(element('span', { id: 'colours', hidden: '' }, ...colours))
    this.charts = KINDS.map(kind => new Chart(kind, at => { this.pick(at) }))
    target.append(...this.charts.map(({ element }) => element))
    window.matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => {
      for (const { chart } of this.charts) chart.redraw()
    })
  }

  /** @param {Columns} columns */
  learn (columns) {
    this.samples = samplesOf(columns)
  }

  /** @param {import('../watch.js').DayLook | undefined} day nothing = the last ten minutes again */
  showDay (day) {
    this.day =
      day === undefined
        ? undefined
        : { samples: means(samplesOf(day.history), (DAY * 1_000) / POINTS / 2), marks: day.marks }
    if (this.latest !== undefined) this.draw(this.latest)
  }

  /** @param {import('../watch.js').Look['whole']} whole */
  show ({ at, rates, marks }) {
    if ((this.samples.at(-1)?.at ?? 0) < at) this.samples.push({ ...rates, at })
    while ((this.samples[0]?.at ?? at) < at - SPAN * 1_000) this.samples.shift()
    this.latest = { sample: { ...rates, at }, marks }
    this.draw(this.latest)
  }

  /** @param {{ sample: Sample, marks: Mark[] }} latest */
  draw ({ sample, marks }) {
    const { picked, day } = this
    const shown = day === undefined ? means(this.samples, SPAN * 1_000 / POINTS) : [...day.samples, sample]
    for (const chart of this.charts) chart.show(shown, sample, day?.marks ?? marks, day === undefined ? SPAN : DAY)
    this.pick(picked)
  }

  /** @param {number | null} at */
  pick (at) {
    this.picked = at
    for (const chart of this.charts) chart.pick(at)
  }
}

/** The gets of a member, small. @param {Array<number | null>} curve */
export function sparkline (curve) {
  const most = Math.max(1, ...curve.map(gets => gets ?? 0))
  /** @type {string[]} */
  const parts = []
  for (const [i, gets] of curve.entries()) {
    if (gets !== null) {
      parts.push(
        `${parts.length === 0 || curve[i - 1] === null ? 'M' : 'L'}${i + 1} ${(17 - (gets / most) * 15).toFixed(1)}`
      )
    }
  }
  return drawn(
    'svg',
    { class: 'curve blue', viewBox: '0 0 61 18', 'aria-hidden': 'true' },
    drawn('path', { d: parts.join('') === '' ? 'M1 17' : parts.join('') })
  )
}
