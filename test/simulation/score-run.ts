// Measures the generated programs instead of the product: npm run simulate -- score [COMMIT...]
//
// For each fix, it runs them on the commit before that fix. The fix is found if a program fails there, and passes on
// the fix itself.

import { parseArgs } from 'node:util'
import { loadBuild } from '../support/programs/build.ts'
import { showProgram } from '../support/programs/program.ts'
import { BLOCKS, SEARCHES, SHORT, only, type Run } from '../support/programs/search.ts'
import { runProgram } from '../support/programs/world.ts'

/**
 * Fixes of 0.7 and 1.0. To save hours, only those of the usual programs run that match a fix's pattern, so the whole
 * search finds at least as many.
 */
const FIXES: Record<string, string> = {
  // a set inside cache.write is lost if its call has other spellings
  f65f5a05: '^memoize.*begin; a: set.*commit',
  // a page misses the clear of its own cache.write
  a1eaac95: String.raw`^memoize \|.*page.*begin; a: clear\(\); a: page`,
  // a page misses the removal of its own cache.write
  30160624: String.raw`^memoize \|.*page.*begin; a: remove\(7\); a: page`,
  // a load that has set and read a key outlives its removal
  a22d6d9c: String.raw`primer\(\); a: remove\(7\)`,
  // the end of a cache.write does not remove a key whose set was not stored
  a0dc45ac: String.raw`begin; a: set\(7, aborted\); a2: row\(7\)`,
  // a process that only names a group does not learn its endless ttl
  '089ae6f0': String.raw`^getOrSet.*endless.*script: row`,
  // has() finds the value of a release that has left
  d40130d8: String.raw`^(?=.*has\(7\)).*(row\(7\)|page|site).*deploy`,
  // a ttl of more than 49.7 days is cut on its way to the owner
  '3b086f11': String.raw`block; a: set\(7, 100 days\); b: row`,
  // a set cancels the repetition of a late removal of a tag
  '805b0413': String.raw`a: begin; a: removeByTag\(7\), late.*set\(`,
  // a set with too many tags and a signal is never stored
  be515291: String.raw`block; a: removeByTag.*; b: set\(7, 2,000`
}
const SEEDS = 5_000

const { positionals } = parseArgs({ allowPositionals: true })

async function isFound (fix: string): Promise<boolean> {
  const [before, after] = [await loadBuild(`${fix}^`), await loadBuild(fix)]
  // both commits have the faults that were fixed later
  const run: Run = only(FIXES[fix] ?? '', async program => {
    const outcome = await runProgram(before, program)
    const isOfFix = outcome.fault !== undefined && (await runProgram(after, program)).fault === undefined
    return isOfFix ? outcome : { ...outcome, fault: undefined }
  })
  for (const [name, count] of [['short', SHORT.all.length], ['blocks', BLOCKS.all.length], ['seeds', SEEDS]] as const) {
    for (let index = 0; index < count; index++) {
      const failure = await SEARCHES[name](run, index)
      if (failure === undefined) continue
      console.log(`${fix}: found by ${name} ${index}: ${failure.fault}\n  ${showProgram(failure.program)}`)
      return true
    }
  }
  console.log(`${fix}: not found`)
  return false
}

const fixes = positionals.length > 0 ? positionals : Object.keys(FIXES)
let found = 0
for (const fix of fixes) if (await isFound(fix)) found++
console.log(`${found} of ${fixes.length} found, in ${(process.cpuUsage().user / 1e6).toFixed()} s of CPU time`)
