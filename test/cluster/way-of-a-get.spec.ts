// The way of a get is to be read in five minutes.

import { expect } from 'chai'
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'

const MOST_FILES = 25
const SCRIPT = fileURLToPath(new URL('../support/way-of-a-get.ts', import.meta.url))

describe('a get of a value that another member has', () => {
  it(`passes through at most ${MOST_FILES} files of ours, from the public call to the socket, there and back`, async () => {
    const { stdout } = await promisify(execFile)(process.execPath, ['--import', 'tsx', SCRIPT])
    const files = JSON.parse(stdout) as string[]
    expect(files).to.include.members(['api/group-handle.ts', 'rpc/requester.ts', 'rpc/responder.ts'])
    expect(files.length, files.join(', ')).to.be.at.most(MOST_FILES)
  })
})
