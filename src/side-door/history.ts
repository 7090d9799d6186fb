// Ten minutes of a cluster: since somebody looks a sample each second, and before that one for each ten seconds, of what members had noted.

import { NOTHING, Sum, totalOf } from '../metrics/rates.js'
import type { Rates, Totals } from '../metrics/rates.js'
import type { Figures, WaitCounts } from '../wire/figures.js'

export type HistoryColumns = Record<keyof Rates | 'at', Array<number | null>>
/** Gets a second, the oldest first, one for each ten seconds; null = not known. */
export type Curve = Array<number | null>

const STEP = 10_000
const STEPS = 60
const SPAN = STEP * STEPS
/** Milliseconds before a deploy that it is compared with. */
const COMPARED = 120_000

export class History {
  latest: Rates = NOTHING
  /** More is known of the time before somebody looked than when it was told of last. */
  hasNews = false
  hasNewCurves = false
  readonly #openedAt = Date.now()
  readonly #past: Sum[] = Array.from({ length: STEPS }, () => new Sum())
  readonly #samples: Array<Rates & { at: number }> = []
  readonly #curves = new Map<string, Curve>()
  /** Of each member in the step that is under way: gets a second of so many seconds. */
  readonly #growing = new Map<string, { sum: number, seconds: number }>()
  #stepEnd = this.#openedAt + STEP

  /** Samples since somebody looks. */
  get length (): number {
    return this.#samples.length
  }

  /** Takes in what a member has noted. @param now - as Date.now() */
  learn (id: string, figures: Figures, now: number): void {
    // a member that was given up, and is back, tells its past a second time
    if (this.#curves.has(id)) return
    const curve: Curve = Array<number | null>(STEPS).fill(null)
    this.#curves.set(id, curve)
    const notes: Array<Totals & { ago: number, cached: number, waits: WaitCounts }> = [...figures.past.map(({ unreached, ...note }) => ({ ...note, peerErrors: unreached })), { ...totalOf(figures), ago: 0, cached: figures.process.cached, waits: figures.waits }]
    for (const [i, to] of notes.entries()) {
      const from = notes[i - 1]
      if (from === undefined || from.ago - to.ago < 1) continue
      const seconds = (from.ago - to.ago) / 1_000
      for (let step = 0; step < STEPS; step++) {
        // members make their notes at different times: what was the case in the middle of a step stands for all of it
        const middle = now - (this.#openedAt - SPAN + (step + 0.5) * STEP)
        if (middle > from.ago || middle <= to.ago) continue
        this.#past[step]?.add(from, to, seconds)
        curve[step] = Math.max(0, to.gets - from.gets) / seconds
      }
    }
    this.hasNews = true
  }

  /** What was the case in the last second. @param told - by peer id, what each member told last, and before that */
  add (at: number, told: ReadonlyMap<string, { before?: Figures | undefined, figures: Figures }>): void {
    const sum = new Sum()
    for (const [id, { before, figures }] of told) {
      const seconds = before === undefined ? 0 : (figures.process.uptime - before.process.uptime) / 1_000
      if (before === undefined || seconds <= 0) continue
      const [from, to] = [totalOf(before), totalOf(figures)]
      sum.add({ ...from, waits: before.waits }, { ...to, waits: figures.waits, cached: figures.process.cached }, seconds)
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

  /** The oldest first. */
  columns (): HistoryColumns {
    const now = this.#samples.at(-1)?.at ?? this.#openedAt
    const past = this.#past.map((sum, step) => ({ at: this.#openedAt - SPAN + (step + 1) * STEP, ...sum.done(), isEmpty: sum.isEmpty }))
    const all = [...past.filter(({ at, isEmpty }) => !isEmpty && at >= now - SPAN && at < (this.#samples[0]?.at ?? Infinity)), ...this.#samples]
    return columnsOf(all)
  }

  /** Loads between two times that there would not have been at the rate of the two minutes before; undefined = that is not known. Times are as Date.now(). */
  extraLoads (from: number, to: number): number | undefined {
    const { at, loads } = this.columns()
    const before = loads.filter((_, i) => (at[i] ?? 0) >= from - COMPARED && (at[i] ?? 0) < from).map(Number)
    if (before.length === 0) return undefined
    const usual = before.reduce((sum, rate) => sum + rate, 0) / before.length
    let extra = 0
    for (const [i, time] of at.entries()) if (time !== null && time >= from && time <= to) extra += (Number(loads[i]) - usual) * (time - (at[i - 1] ?? time)) / 1_000
    return Math.max(0, Math.round(extra))
  }

  curves (): Record<string, Curve> {
    return Object.fromEntries([...this.#curves].map(([id, curve]) => [id, curve.map(rounded)]))
  }
}

export function columnsOf (samples: ReadonlyArray<Rates & { at: number }>): HistoryColumns {
  const column = (name: keyof Rates | 'at'): Array<number | null> => samples.map(sample => rounded(sample[name]))
  return { at: column('at'), gets: column('gets'), hits: column('hits'), loads: column('loads'), loadErrors: column('loadErrors'), peerErrors: column('peerErrors'), cached: column('cached'), median: column('median'), p99: column('p99') }
}

/** Three digits say as much as a curve shows. */
function rounded (number: number | null): number | null {
  return number === null ? null : number >= 100 ? Math.round(number) : Number(number.toPrecision(3))
}
