// Keeps ten minutes of a cluster's rates: one sample per second since monitoring began, and before that one per ten
// seconds, from the totals that the members have recorded themselves.

import { NOTHING, RateSum, totalOf, type Rates } from '../../../observability/rates.js'
import type { Figures } from '../../../rpc/wire/figures.js'
import { sumBy } from './aggregate.js'

type RateSample = Rates & { at: number }
export type HistoryColumns = Record<keyof RateSample, Curve>
/** Samples, the oldest first; null = unknown. */
export type Curve = Array<number | null>
/** A member's latest figures, and those before them. */
export interface FiguresPair { figures: Figures, before?: Figures | undefined }

const STEP = 10_000
const STEPS = 60
export const HISTORY_SPAN = STEP * STEPS
/** A deploy's loads are compared with those of this many milliseconds before it. */
const BASELINE = 120_000

export class History {
  latest = NOTHING
  /** A member has reported its past since the last sample, so subscribers need the whole history again. */
  hasNewPast = false
  hasNewCurves = false
  readonly #startedAt = Date.now()
  readonly #past = Array.from({ length: STEPS }, () => new RateSum())
  readonly #samples: RateSample[] = []
  /** Each member's gets per second, one sample per step. */
  readonly #curves = new Map<string, Curve>()
  /** Each member's gets per second in the current step. */
  readonly #currentStep = new Map<string, number[]>()
  #stepEnd = this.#startedAt + STEP

  /** Adds the totals that a member has recorded. @param now - a Date.now() */
  addPast (id: string, figures: Figures, now: number): void {
    // a member that was declared dead, and is back, reports its past a second time
    if (this.#curves.has(id)) return
    const curve = emptyCurve()
    this.#curves.set(id, curve)
    const records = [
      ...figures.past,
      { ...totalsOf(figures), ago: 0 }
    ]
    for (const [step, sum] of this.#past.entries()) {
      // members record at different times: the rate in the middle of a step stands for the whole step
      const middle = now - (this.#startedAt - HISTORY_SPAN + (step + 0.5) * STEP)
      const next = records.findIndex(({ ago }) => ago < middle)
      const [from, to] = [records[next - 1], records[next]]
      if (from === undefined || to === undefined || from.ago - to.ago < 1) continue
      const seconds = (from.ago - to.ago) / 1_000
      sum.add(from, to, seconds)
      curve[step] = Math.max(0, to.gets - from.gets) / seconds
    }
    this.hasNewPast = true
  }

  /** Adds the sample of the last second. @param members - by peer id */
  add (at: number, members: ReadonlyMap<string, FiguresPair>): void {
    this.latest = ratesOf([...members.values()])
    for (const [id, pair] of members) {
      if (pair.before !== undefined) {
        this.#currentStep.set(id, [...(this.#currentStep.get(id) ?? []), ratesOf([pair]).gets])
      }
    }
    this.#samples.push({ at, ...this.latest })
    while ((this.#samples[0]?.at ?? at) < at - HISTORY_SPAN) this.#samples.shift()
    this.hasNewCurves = at >= this.#stepEnd
    if (this.hasNewCurves) this.#endStep(at)
    this.hasNewPast = false
  }

  #endStep (at: number): void {
    this.#stepEnd = at + STEP
    for (const id of new Set([...this.#curves.keys(), ...this.#currentStep.keys()])) {
      const rates = this.#currentStep.get(id)
      const mean = rates === undefined ? null : sumBy(rates, Number) / rates.length
      const curve = [...(this.#curves.get(id) ?? emptyCurve()).slice(1), mean]
      if (curve.some(gets => gets !== null)) this.#curves.set(id, curve)
      else this.#curves.delete(id)
    }
    this.#currentStep.clear()
  }

  /** All samples, the oldest first. */
  #all (): RateSample[] {
    const now = this.#samples.at(-1)?.at ?? this.#startedAt
    const past = this.#past.flatMap((sum, step) => {
      const at = this.#startedAt - HISTORY_SPAN + (step + 1) * STEP
      return sum.isEmpty || at < now - HISTORY_SPAN || at >= (this.#samples[0]?.at ?? Infinity)
        ? []
        : { at, ...sum.done() }
    })
    return [...past, ...this.#samples]
  }

  columns (): HistoryColumns {
    return columnsOf(this.#all())
  }

  /**
   * Returns how many more loads ran between two times than the rate of the two minutes before predicts; undefined =
   * unknown. Both times are a Date.now().
   */
  extraLoads (from: number, to: number): number | undefined {
    const samples = this.#all()
    const before = samples.filter(({ at }) => at >= from - BASELINE && at < from)
    if (before.length === 0) return undefined
    const usual = sumBy(before, ({ loads }) => loads) / before.length
    const extra = samples.map(({ at, loads }, i) =>
      at < from || at > to ? 0 : (loads - usual) * (at - (samples[i - 1]?.at ?? at)) / 1_000)
    return Math.max(0, Math.round(sumBy(extra, Number)))
  }

  curves (): Record<string, Curve> {
    return Object.fromEntries([...this.#curves].map(([id, curve]) => [id, curve.map(rounded)]))
  }
}

/** The rates of some members together, between their last two reports. */
export function ratesOf (members: readonly FiguresPair[]): Rates {
  const sum = new RateSum()
  for (const { figures, before = figures } of members) {
    const seconds = (figures.process.uptime - before.process.uptime) / 1_000
    if (seconds > 0) sum.add(totalsOf(before), totalsOf(figures), seconds)
  }
  return sum.done()
}

function totalsOf (figures: Figures): Parameters<RateSum['add']>[1] {
  return { ...totalOf(figures), waits: figures.waits, cached: figures.process.cached }
}

export function columnsOf (samples: readonly RateSample[]): HistoryColumns {
  const names = ['at', ...Object.keys(NOTHING)] as Array<keyof RateSample>
  return Object.fromEntries(names.map(name => [name, samples.map(sample => rounded(sample[name]))])) as HistoryColumns
}

function emptyCurve (): Curve {
  return Array<null>(STEPS).fill(null)
}

/** Rounds to three digits, or to a whole number from 100 on: a chart shows no more. */
function rounded (number: number | null): number | null {
  return number === null ? null : number >= 100 ? Math.round(number) : Number(number.toPrecision(3))
}
