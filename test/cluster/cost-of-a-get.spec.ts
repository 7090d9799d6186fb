// In a real service, the CPU time of a get follows the amount of code that it runs through. This test counts that code.

import { expect } from 'chai'
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'

const MOST_FUNCTIONS = 185
const SCRIPT = fileURLToPath(new URL('../support/functions-of-a-get.ts', import.meta.url))

describe('a get of a value that another member has', () => {
  it(`runs at most ${MOST_FUNCTIONS} functions of ours, at both members together`, async () => {
    const { stdout } = await promisify(execFile)(process.execPath, ['--import', 'tsx', SCRIPT])
    const functions = JSON.parse(stdout) as string[]
    expect(functions.map(name => name.split(':')[0])).to.include.members(['api/group-handle.ts', 'rpc/requester.ts', 'rpc/responder.ts'])
    expect(functions.length, functions.join(', ')).to.be.at.most(MOST_FUNCTIONS)
  })
})
