// A Next.js server that is told to end.

import { expect } from 'chai'
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'

describe('startMember() of groupcache/next', () => {
  it('keeps the member running while Next.js finishes its requests, and stops it before the process exits', () => {
    const script = fileURLToPath(new URL('../support/next-script.ts', import.meta.url))
    const { status, stdout, stderr } = spawnSync(process.execPath, [script], { encoding: 'utf8', timeout: 25_000 })
    expect(stdout, stderr).to.equal('true still a member')
    expect(status).to.equal(143)
  })

  it('stops the member when a listener has closed all else that keeps the process running', () => {
    const script = fileURLToPath(new URL('../support/next-script.ts', import.meta.url))
    const { stdout, status } = spawnSync(process.execPath, [script, 'close'], {
      encoding: 'utf8',
      timeout: 25_000,
      killSignal: 'SIGKILL'
    })
    expect([stdout, status]).to.deep.equal(['true ', 0])
  })

  it('lets a one-time signal listener clean up, and end the process with the same signal', () => {
    const script = fileURLToPath(new URL('../support/next-script.ts', import.meta.url))
    const { stdout, signal } = spawnSync(process.execPath, [script, 'once'], {
      encoding: 'utf8',
      timeout: 25_000,
      killSignal: 'SIGKILL'
    })
    expect([stdout, signal]).to.deep.equal(['true cleaned up', 'SIGTERM'])
  })
})
