// How many of the public cases for HTTP caches does `groupcache serve` pass? A copy of them is beside the project, or
// not.

import { expect } from 'chai'
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

const PROJECT = fileURLToPath(new URL('../..', import.meta.url))
const CASES = fileURLToPath(new URL('../../../shared/http-cache-tests/run.mjs', import.meta.url))
const isThere = existsSync(CASES)
/** Of those that it has to pass, and of those that a good one passes. */
const LEAST = '125+68'

describe('the public cases for HTTP caches', function () {
  this.timeout(300_000)

  it(`are passed, ${LEAST} of them at the ` +
    `least${isThere ? '' : ' [left out: the cases for HTTP caches are not next to the project]'}`, async function () {
    if (!isThere) this.skip()
    const { code, said } = await new Promise<{ code: number, said: string }>(resolve => {
      execFile(process.execPath, [CASES, '--failures', '--least', LEAST], { cwd: PROJECT }, (err, out, complaints) => {
        resolve({ code: Number(err?.code ?? 0), said: out + complaints })
      })
    })
    expect(code, said).to.equal(0)
  })
})
