// Tests that this machine cannot run are skipped, and their titles say why: the count at the end lists the reasons.

import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'

/** Skips a test, or in a hook all tests of its suite. @param reason - what is missing, and how to get it */
export function leaveOut (context: Mocha.Context, reason: string): never {
  const { test } = context
  const titled = test !== undefined && 'type' in test && test.type === 'hook' ? test.parent : test
  if (titled !== undefined) titled.title += ` [left out: ${reason}]`
  return context.skip()
}

/** Skips as {@link leaveOut} does, unless all these programs are on the PATH. */
export function needPrograms (context: Mocha.Context, ...names: string[]): void {
  const missing = names.filter(
    name => !(process.env.PATH ?? '').split(delimiter).some(folder => existsSync(join(folder, name)))
  )
  if (missing.length > 0) leaveOut(context, `not installed: ${missing.join(', ')}`)
}
