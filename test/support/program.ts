// How a test starts a program of the project's: compiled where the tests are, which takes a third of the time; else by
// tsx.

import { relative } from 'node:path'
import { fileURLToPath } from 'node:url'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
/** Set by scripts/test.mjs: a folder that has `test/a.js` for `test/a.ts`. */
const { COMPILED } = process.env

export interface Program {
  /** For Node, in front of the file. */
  readonly flags: readonly string[]
  readonly file: string
}

/** @param source - a file in TypeScript */
export function program (source: string | URL): Program {
  const file = typeof source === 'string' ? source : fileURLToPath(source)
  if (COMPILED === undefined) return { flags: ['--import', 'tsx'], file }
  return { flags: [], file: `${ROOT}${COMPILED}/${relative(ROOT, file).replace(/\.ts$/, '.js')}` }
}

/** The same as arguments of Node. */
export function argumentsOf (source: string | URL): string[] {
  const { flags, file } = program(source)
  return [...flags, file]
}
