// A generated program, and how it is written down.

import type { Limits } from './build.ts'
import type { Setup } from './setup.ts'
import type { StepName } from './steps.ts'

/**
 * Who can take a step. `a`, `b` and `c` run from the start. Any other process, and one that has ended, starts right
 * before its step, and so has not met the others yet.
 */
export const ACTORS = {
  a: { process: 'a' },
  b: { process: 'b' },
  c: { process: 'c' },
  /** A second request in the same process. */
  a2: { process: 'a' },
  newcomer: { process: 'newcomer' },
  script: { process: 'script' },
  client: { process: 'client' }
} as const

export type Actor = keyof typeof ACTORS

/** An actor and its step. With '&', the program goes on without waiting for the step. */
export type Line = readonly [Actor, StepName, '&'?]

export interface Program {
  readonly setup: Setup
  /** How many of `a`, `b` and `c` run from the start. */
  readonly members: number
  readonly lines: readonly Line[]
  /** Decides which member owns a key, and how long each query and message takes. */
  readonly seed: number
  readonly limits?: Limits
  /**
   * If given, the first members all dial each other, and each handshake is delayed by up to so many milliseconds. Each
   * member reads as soon as its `ready()` has resolved.
   */
  readonly handshakeDelay?: number
  /** What happens to one message. Messages are counted from the first line. */
  readonly fault?: {
    readonly message: number
    readonly is: 'held back' | 'crashes its sender' | 'crashes its receiver'
  }
}

export function showLine ([actor, step, mark]: Line): string {
  return `${actor}: ${step}${mark === undefined ? '' : ' &'}`
}

export function showProgram ({ setup, lines, fault, handshakeDelay }: Program): string {
  const suffix = fault === undefined ? '' : ` (message ${fault.message}: ${fault.is})`
  const rows = `${setup.kind}${setup.hasTags ? ', tags' : ''}${setup.isEndless ? ', endless' : ''}`
  const options = Object.keys(setup.options ?? {})
  if (handshakeDelay !== undefined) options.push('slow handshakes')
  return `${[rows, ...options].join(', ')} | ${lines.map(showLine).join('; ')}${suffix}`
}
