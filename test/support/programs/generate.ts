// The sources of programs: all short ones, longer ones by seed, each step after a block, and a write between two reads
// under each fault.

import * as fc from 'fast-check'
import { KINDS, type Setup } from './application.ts'
import { SMALL_LIMITS, type Limits } from './build.ts'
import { ACTORS, type Actor, type Line, type Program } from './program.ts'
import { STEPS, stepsFor, type StepName } from './steps.ts'

const SETUPS: Setup[] = KINDS.flatMap(kind => [false, true].map(hasTags => ({ kind, hasTags, copies: 1, isHot: true, isEndless: false })))
const WARM_UP: Line[] = [['a', 'row(7)'], ['a', 'list()'], ['a', 'page()']]

/** The ways to arrange two steps. */
const ARRANGEMENTS: Array<(first: StepName, second: StepName) => Line[]> = [
  (first, second) => [['a', first], ['a', second]],
  (first, second) => [['a', first, '&'], ['a', second]],
  (first, second) => [['a', 'begin'], ['a', first], ['a', second], ['a', 'commit']],
  (first, second) => [['a', 'begin'], ['a', first], ['a', second], ['a', 'rollback']],
  (first, second) => [['a', 'begin'], ['a', first], ['a2', second], ['a', 'commit']],
  (first, second) => [['a', first], ['newcomer', second]],
  (first, second) => [['a', first], ['script', second]]
]

/** Every write, followed by every read or write, in each arrangement and setup, in a cold cache and in a warm one. */
export function * shortPrograms (): Generator<Program> {
  let seed = 0
  for (const setup of SETUPS) {
    const writes = stepsFor(setup, 'write')
    for (const first of writes) {
      for (const second of [...stepsFor(setup, 'read'), ...writes]) {
        for (const arrange of ARRANGEMENTS) {
          for (const before of [[], WARM_UP]) {
            yield { setup, members: 1, lines: [...before, ...arrange(first, second)], seed: seed++ }
          }
        }
      }
    }
  }
}

/** Every write beside a blocked process, followed by every read or write as the first thing that this process does. */
export function * blocks (): Generator<Program> {
  const warmUp = WARM_UP.map(([, step]): Line => ['b', step])
  let seed = 0
  for (const setup of SETUPS) {
    const writes = stepsFor(setup, 'write')
    for (const first of writes) {
      for (const second of [...stepsFor(setup, 'read'), ...writes]) {
        const lines: Line[] = [...warmUp, ['b', 'block'], ['a', first], ['b', second]]
        yield { setup: { ...setup, copies: seed % 3 === 0 ? 2 : 1 }, members: 2, lines, seed: seed++ }
      }
    }
  }
}

/** For three members: a read that races a write, and a read that follows. Each is run again under each fault. */
export function * races (): Generator<Program> {
  let seed = 0
  for (const setup of SETUPS) {
    const reads = stepsFor(setup, 'read').filter(name => name === 'row(7)' || name === 'page()')
    for (const write of stepsFor(setup, 'write')) {
      for (const read of reads) {
        for (const before of [[], [['c', read]]] as Line[][]) {
          yield { setup, members: 3, lines: [...before, ['b', read, '&'], ['a', write], ['c', read]], seed: seed++ }
        }
      }
    }
  }
}

/** The same program with each of its messages held back in turn, and with a crash at each. */
export function * withEachFault (program: Program, messages: number): Generator<Program> {
  for (let message = 0; message < messages; message++) {
    for (const is of ['held back', 'crashes its sender', 'crashes its receiver'] as const) {
      yield { ...program, fault: { message, is } }
    }
  }
}

const anySetup = fc.record<Setup>({
  // memoized functions have the most rules
  kind: fc.constantFrom('memoize', 'memoize', ...KINDS),
  hasTags: fc.boolean(),
  copies: fc.constantFrom(1, 2),
  isHot: fc.constantFrom(true, true, true, false),
  isEndless: fc.constantFrom(false, false, true)
})

const anyLimits: fc.Arbitrary<Limits> = fc.oneof(
  { withCrossShrink: true },
  fc.constant({}),
  fc.record({ MAX_BATCH_KEYS: fc.integer(SMALL_LIMITS.MAX_BATCH_KEYS) }),
  fc.record(Object.fromEntries(Object.entries(SMALL_LIMITS).map(([name, range]) => [name, fc.integer(range)])),
    { requiredKeys: [] })
)

function anyStepOf (is: 'read' | 'write' | 'control'): fc.Arbitrary<StepName> {
  return fc.constantFrom(...(Object.keys(STEPS) as StepName[]).filter(name => STEPS[name].is === is))
}

const anyLine: fc.Arbitrary<Line> = fc.tuple(
  // most steps are those of one request, so that its transactions get long
  fc.constantFrom<Actor>('a', 'a', 'a', 'a', 'b', ...Object.keys(ACTORS) as Actor[]),
  fc.oneof(
    { withCrossShrink: true },
    { weight: 5, arbitrary: anyStepOf('read') },
    { weight: 4, arbitrary: anyStepOf('write') },
    { weight: 2, arbitrary: anyStepOf('control') },
    { weight: 1, arbitrary: fc.constant<StepName>('begin') }
  ),
  fc.constantFrom(true, true, false)
).map(([actor, step, isAwaited]) => isAwaited ? [actor, step] : [actor, step, '&'])

export const anyProgram: fc.Arbitrary<Program> = fc.record({
  // shrunk first, because a program for one member runs ten times as fast
  members: fc.integer({ min: 1, max: 3 }),
  limits: anyLimits,
  lines: fc.array(anyLine, { maxLength: 40, size: 'max' }),
  setup: anySetup,
  seed: fc.noShrink(fc.nat())
})
