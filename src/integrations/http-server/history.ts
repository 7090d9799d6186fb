// Keeps ten minutes of a cluster's rates: one sample a second since watching began, and before that one per ten
// seconds, from the members' own notes.

import { NOTHING, Sum, totalOf } from '../internals.js'
import type { Rates, Figures } from '../internals.js'

export type HistoryColumns = Record<keyof Rates | 'at', Array<number | null>>
/** Gets per second, one sample per ten seconds, the oldest first; null = not known. */
export type Curve = Array<number | null>

const STEP = 10_000
const STEPS = 60
const SPAN = STEP * STEPS
/** A deploy's loads are compared with those of this many milliseconds before it. */
const COMPARED = 120_000

export class History {
  latest: Rates = NOTHING
  /** A member has reported its past since the last sample, so watchers need the history anew. */
  hasNews = false
  hasNewCurves = false
  readonly #openedAt = Date.now()
  readonly #past: Sum[] = Array.from({ length: STEPS }, () => new Sum())
  readonly #samples: Array<Rates & { at: number }> = []
  readonly #curves = new Map<string, Curve>()
  /** For each member, in the current step: the sum of its gets per second, and over how many seconds. */
  readonly #growing = new Map<string, { sum: number, seconds: number }>()
  #stepEnd = this.#openedAt + STEP

  /** How many one-second samples there are. */
  get length (): number {
    return this.#samples.length
  }

  /** Takes in what a member has noted. @param now - as Date.now() */
  learn (id: string, figures: Figures, now: number): void {
    // a member that was given up, and is back, tells its past a second time
    if (this.#curves.has(id)) return
    const curve: Curve = Array<number | null>(STEPS).fill(null)
    this.#curves.set(id, curve)
    const notes = [
      ...figures.past.map(({ unreached, ...note }) => ({ ...note, peerErrors: unreached })),
      { ...totalOf(figures), ago: 0, cached: figures.process.cached, waits: figures.waits }
    ]
    for (const [i, to] of notes.entries()) {
      const from = notes[i - 1]
      if (from === undefined || from.ago - to.ago < 1) continue
      const seconds = (from.ago - to.ago) / 1_000
      for (let step = 0; step < STEPS; step++) {
        // members make their notes at different times: the rate in the middle of a step stands for the whole step
        const middle = now - (this.#openedAt - SPAN + (step + 0.5) * STEP)
        if (middle > from.ago || middle <= to.ago) continue
        this.#past[step]?.add(from, to, seconds)
        curve[step] = Math.max(0, to.gets - from.gets) / seconds
      }
    }
    this.hasNews = true
  }

  /** Adds the sample of the last second. @param told - each member's latest and previous figures, by peer id */
  add (at: number, told: ReadonlyMap<string, { before?: Figures | undefined, figures: Figures }>): void {
    const sum = new Sum()
    for (const [id, { before, figures }] of told) {
      const seconds = before === undefined ? 0 : (figures.process.uptime - before.process.uptime) / 1_000
      if (before === undefined || seconds <= 0) continue
      const [from, to] = [totalOf(before), totalOf(figures)]
      sum.add(
        { ...from, waits: before.waits },
        { ...to, waits: figures.waits, cached: figures.process.cached },
        seconds
      )
      const growing = this.#growing.get(id) ?? { sum: 0, seconds: 0 }
      this.#growing.set(id, growing)
      growing.sum += Math.max(0, to.gets - from.gets) / seconds
      growing.seconds++
    }
    this.latest = sum.done()
    this.#samples.push({ at, ...this.latest })
    while ((this.#samples[0]?.at ?? at) < at - SPAN) this.#samples.shift()
    this.hasNewCurves = at >= this.#stepEnd
    if (this.hasNewCurves) this.#endStep(at)
    this.hasNews = false
  }

  #endStep (at: number): void {
    this.#stepEnd = at + STEP
    for (const id of new Set([...this.#curves.keys(), ...this.#growing.keys()])) {
      const curve = this.#curves.get(id) ?? Array<number | null>(STEPS).fill(null)
      const growing = this.#growing.get(id)
      curve.push(growing === undefined ? null : growing.sum / growing.seconds)
      curve.shift()
      if (curve.some(gets => gets !== null)) this.#curves.set(id, curve)
      else this.#curves.delete(id)
    }
    this.#growing.clear()
  }

  /** Returns all samples as columns, the oldest first. */
  columns (): HistoryColumns {
    const now = this.#samples.at(-1)?.at ?? this.#openedAt
    const past = this.#past.map((sum, step) => ({
      at: this.#openedAt - SPAN + (step + 1) * STEP,
      ...sum.done(),
      isEmpty: sum.isEmpty
    }))
    const all = [
      ...past.filter(({ at, isEmpty }) => !isEmpty && at >= now - SPAN && at < (this.#samples[0]?.at ?? Infinity)),
      ...this.#samples
    ]
    return columnsOf(all)
  }

  /**
   * Returns how many more loads ran between two times than the rate of the two minutes before predicts; undefined = not
   * known. Times are as Date.now().
   */
  extraLoads (from: number, to: number): number | undefined {
    const { at, loads } = this.columns()
    const before = loads.filter((_, i) => (at[i] ?? 0) >= from - COMPARED && (at[i] ?? 0) < from).map(Number)
    if (before.length === 0) return undefined
    const usual = before.reduce((sum, rate) => sum + rate, 0) / before.length
    let extra = 0
    for (const [i, time] of at.entries()) {
      if (time !== null && time >= from && time <= to) {
        extra += ((Number(loads[i]) - usual) * (time - (at[i - 1] ?? time))) / 1_000
      }
    }
    return Math.max(0, Math.round(extra))
  }

  curves (): Record<string, Curve> {
    return Object.fromEntries([...this.#curves].map(([id, curve]) => [id, curve.map(rounded)]))
  }
}

export function columnsOf (samples: ReadonlyArray<Rates & { at: number }>): HistoryColumns {
  const column = (name: keyof Rates | 'at'): Array<number | null> => samples.map(sample => rounded(sample[name]))
  return {
    at: column('at'),
    gets: column('gets'),
    hits: column('hits'),
    loads: column('loads'),
    loadErrors: column('loadErrors'),
    peerErrors: column('peerErrors'),
    cached: column('cached'),
    median: column('median'),
    p99: column('p99')
  }
}

/** Rounds to three digits, or to a whole number from 100 on: a curve shows no more. */
function rounded (number: number | null): number | null {
  return number === null ? null : number >= 100 ? Math.round(number) : Number(number.toPrecision(3))
}
