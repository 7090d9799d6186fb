// The sources of programs: all short ones, longer ones by seed, each step after a block, a write between two reads
// under each fault, and starts with slow handshakes.

import * as fc from 'fast-check'
import { seeded } from '../seeds.ts'
import { SMALL_LIMITS, type Limits } from './build.ts'
import { ACTORS, type Actor, type Line, type Program } from './program.ts'
import { KINDS, OPTIONS, type Options, type Setup } from './setup.ts'
import { stepsFor, type Step, type StepName } from './steps.ts'

const SETUPS: Setup[] = KINDS.flatMap(kind =>
  [false, true].map(hasTags => ({ kind, hasTags, copies: 1, isHot: true, isEndless: false })))
/** Enumerated programs take these in turn. Their number is a prime, so that each meets all that else takes turns. */
const OPTIONS_IN_TURN: Options[] = [{}, {}, ...Object.entries(OPTIONS).map(([name, value]) => ({ [name]: value }))]
const WARM_UP: Line[] = [['a', 'row(7)'], ['a', 'list()'], ['a', 'page()']]

/** The ways to arrange two steps. */
const ARRANGEMENTS: Array<(first: StepName, second: StepName) => Line[]> = [
  (first, second) => [['a', first], ['a', second]],
  (first, second) => [['a', second], ['a', first]],
  (first, second) => [['a', first, '&'], ['a', second]],
  (first, second) => [['a', 'begin'], ['a', first], ['a', second], ['a', 'commit']],
  (first, second) => [['a', 'begin'], ['a', first], ['a', second], ['a', 'rollback']],
  (first, second) => [['a', 'begin'], ['a', first], ['a2', second], ['a', 'commit']],
  (first, second) => [['a', 'begin'], ['a', first], ['b', 'remove(7)'], ['b', second], ['a', 'commit']],
  (first, second) => [['a', first], ['newcomer', second]],
  (first, second) => [['a', first], ['script', second]]
]

function withOptions (setup: Setup, turn: number): Setup {
  return { ...setup, options: OPTIONS_IN_TURN[turn % OPTIONS_IN_TURN.length] as Options }
}

/** Every write with every read or write, in each arrangement and setup, in a cold cache and in a warm one. */
export function * shortPrograms (): Generator<Program> {
  let seed = 0
  for (const setup of SETUPS) {
    const writes = stepsFor(setup, 'write')
    for (const first of writes) {
      for (const second of [...stepsFor(setup, 'read'), ...writes]) {
        for (const arrange of ARRANGEMENTS) {
          for (const before of [[], WARM_UP]) {
            const lines = [...before, ...arrange(first, second)]
            const members = lines.some(([actor]) => actor === 'b') ? 2 : 1
            yield { setup: { ...withOptions(setup, seed), isEndless: seed % 3 === 0 }, members, lines, seed: seed++ }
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
        // after a pause, the letter that lifts the write's bar has come too
        const pause: Line[] = seed % 2 === 0 ? [] : [['a', 'wait 5 ms'], ['a', 'wait 5 ms']]
        const lines: Line[] = [...warmUp, ['b', 'block'], ['a', first], ...pause, ['b', second]]
        const copies = seed % 3 === 0 ? 2 : 1
        yield { setup: { ...withOptions(setup, seed), copies }, members: 2, lines, seed: seed++ }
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
          const lines: Line[] = [...before, ['b', read, '&'], ['a', write], ['c', read]]
          yield { setup: withOptions(setup, seed), members: 3, lines, seed: seed++ }
        }
      }
    }
  }
}

/** Milliseconds. With its own messages, a handshake still takes less than a second. */
const HANDSHAKE_DELAYS = [300, 600, 900, 950]
const START_SEEDS = 1_000

/** Members that start together. These programs need no lines, because the start has its own reads. */
export function * starts (): Generator<Program> {
  let seed = 0
  while (seed < START_SEEDS) {
    for (const members of [2, 3]) {
      for (const handshakeDelay of HANDSHAKE_DELAYS) {
        yield { setup: SETUPS[0] as Setup, members, handshakeDelay, lines: [], seed: seed++ }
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

const MAX_LINES = 60
/** Of one program. */
const MAX_ACTORS = 5
/** Of one program and one sort. */
const MAX_STEPS = 5
const WEIGHTED_SORTS = ([['read', 5], ['write', 3], ['control', 3]] as const)
  .flatMap(([is, weight]) => Array<Step['is']>(weight).fill(is))

const anySetup = fc.record<Setup>({
  // memoized functions have the most rules
  kind: fc.constantFrom('memoize', 'memoize', ...KINDS),
  hasTags: fc.boolean(),
  copies: fc.constantFrom(1, 2),
  isHot: fc.constantFrom(true, true, true, false),
  isEndless: fc.constantFrom(false, false, true),
  options: fc.oneof(
    { weight: 1, arbitrary: fc.constant({}) },
    { weight: 2, arbitrary: fc.subarray(Object.entries(OPTIONS)).map(entries => Object.fromEntries(entries)) }
  )
})

const anyLimits: fc.Arbitrary<Limits> = fc.oneof(
  { withCrossShrink: true },
  fc.constant({}),
  fc.record({ MAX_BATCH_KEYS: fc.integer(SMALL_LIMITS.MAX_BATCH_KEYS) }),
  fc.record(Object.fromEntries(Object.entries(SMALL_LIMITS).map(([name, range]) => [name, fc.integer(range)])),
    { requiredKeys: [] })
)

/** A line whose actor and step are chosen, by these numbers, from those of its program. */
const anyChoice = fc.record({
  is: fc.noShrink(fc.constantFrom(...WEIGHTED_SORTS)),
  step: fc.noShrink(fc.nat()),
  actor: fc.nat(MAX_ACTORS - 1),
  isAwaited: fc.constantFrom(true, true, false)
})

/**
 * Each program uses only a few of the actors and steps, which then meet each other far more often than they would among
 * all. That is known as swarm testing.
 */
export const anyProgram: fc.Arbitrary<Program> = fc.record({
  // shrunk first, because a program for one member runs ten times as fast
  members: fc.integer({ min: 1, max: 3 }),
  limits: anyLimits,
  choices: fc.array(anyChoice, { maxLength: MAX_LINES, size: 'max' }),
  setup: fc.noShrink(anySetup),
  seed: fc.noShrink(fc.nat())
}).map(({ choices, ...program }) => {
  const random = seeded(program.seed)
  const draw = <T>(all: T[], count: number): T[] =>
    Array.from({ length: count }, () => all[Math.floor(random() * all.length)] as T)
  const some = (is: Step['is']): StepName[] => draw(stepsFor(program.setup, is), 2 + Math.floor(random() * MAX_STEPS))
  const actors: Actor[] = ['a', 'a', 'a2', ...draw(Object.keys(ACTORS) as Actor[], MAX_ACTORS - 3)]
  const transactions: StepName[] = random() < 0.5 ? [] : ['begin', 'begin', 'begin', 'commit', 'commit']
  const steps = { read: some('read'), write: some('write'), control: [...some('control'), ...transactions] }
  // few programs would otherwise have a stale value, and fewer an error then
  const { staleWhileRevalidate, staleIfError } = program.setup.options ?? {}
  if ((staleWhileRevalidate ?? staleIfError) !== undefined) {
    steps.write.push('expire(7)')
    steps.control.push('age 2 min')
  }
  if (staleIfError !== undefined) steps.read.push('row(7), database down')
  const lines = choices.map(({ is, step, actor, isAwaited }): Line => {
    const line = [actors[actor] as Actor, steps[is][step % steps[is].length] as StepName] as const
    return isAwaited ? line : [...line, '&']
  })
  return { ...program, lines }
})
