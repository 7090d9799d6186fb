// Runs generated programs, and reports those that fail.

import * as fc from 'fast-check'
import { seeded } from '../seeds.ts'
import { anyProgram, blocks, races, shortPrograms, starts, withEachFault } from './generate.ts'
import { showProgram, type Program } from './program.ts'
import type { Outcome } from './world.ts'

export type Run = (program: Program) => Promise<Outcome>

export interface Failure {
  readonly program: Program
  readonly fault: string
}

/** After so many tries, a failing program counts as small enough. */
const MAX_SHRINK_RUNS = 200

/** Each takes a number, and runs the programs that it stands for. An enumeration begins again after its last. */
export const SEARCHES = {
  short: (run: Run, index: number) => findFailure(run, SHORT.at(index)),
  seeds: searchSeed,
  blocks: (run: Run, index: number) => findFailure(run, BLOCKS.at(index)),
  races: (run: Run, index: number) => searchFaults(run, RACES.at(index)),
  starts: (run: Run, index: number) => findFailure(run, STARTS.at(index))
} satisfies Record<string, (run: Run, index: number) => Promise<Failure | undefined>>

/** An enumeration in a fixed random order, so that any range of it is a fair sample. */
class Shuffled {
  readonly #enumerate: () => Iterable<Program>
  #programs: Program[] | undefined

  constructor (enumerate: () => Iterable<Program>) {
    this.#enumerate = enumerate
  }

  get all (): Program[] {
    const random = seeded(1)
    return (this.#programs ??= Array.from(this.#enumerate(), program => ({ program, rank: random() }))
      .sort((a, b) => a.rank - b.rank).map(({ program }) => program))
  }

  at (index: number): Program {
    return this.all[index % this.all.length] as Program
  }
}

export const SHORT = new Shuffled(shortPrograms)
export const BLOCKS = new Shuffled(blocks)
export const RACES = new Shuffled(races)
export const STARTS = new Shuffled(starts)

async function findFailure (run: Run, program: Program): Promise<Failure | undefined> {
  const { fault } = await run(program)
  return fault === undefined ? undefined : { program, fault }
}

/** Runs the program of a seed, and shrinks it if it fails. */
async function searchSeed (run: Run, seed: number): Promise<Failure | undefined> {
  let smallest: Failure | undefined
  let runs = 0
  const errors: unknown[] = []
  // without its default plugins, fast-check reports nothing itself
  await fc.assert(fc.property(anyProgram, async program => {
    if (++runs > MAX_SHRINK_RUNS) return true
    const failure = await findFailure(run, program).catch((err: unknown) => { errors.push(err); return undefined })
    smallest = failure ?? smallest
    return failure === undefined
  }), { seed, numRuns: 1, noDefaultPlugins: true, plugins: [fc.unbiased()] })
  if (errors.length > 0) throw errors[0]
  return smallest
}

/**
 * Runs a program as it is, and then once for each fault at each of its messages.
 * @param stride - only every so many faults are tried
 */
export async function searchFaults (run: Run, program: Program, stride = 1): Promise<Failure | undefined> {
  const { fault, messages } = await run(program)
  if (fault !== undefined) return { program, fault }
  for (const disturbed of withEachFault(program, messages).filter((_, i) => i % stride === 0)) {
    const failure = await findFailure(run, disturbed)
    if (failure !== undefined) return failure
  }
  return undefined
}

/** Lets the programs pass unrun whose text, as {@link showProgram} gives it, does not match a pattern. */
export function only (pattern: string, run: Run): Run {
  const regExp = new RegExp(pattern)
  return async program =>
    regExp.test(showProgram(program)) ? run(program) : { fault: undefined, trace: [], messages: 0 }
}

export function showFailure ({ program, fault }: Failure): string {
  const argument = JSON.stringify(program).replaceAll("'", '\\u0027')
  return `${fault}\n  ${showProgram(program)}\n  npm run simulate -- programs --replay '${argument}'`
}
