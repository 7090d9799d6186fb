// Many packages use signal-exit, whose listener ends the process only if nobody else listens.

import { expect } from 'chai'
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'

/** Runs a script of test/support. @returns its output, and the signal or code with which it ended */
function run (script: string, ...args: string[]): unknown[] {
  const program = fileURLToPath(new URL(`../support/${script}`, import.meta.url))
  const options = { encoding: 'utf8', timeout: 25_000, killSignal: 'SIGKILL' } as const
  const { stdout, signal, status } = spawnSync(process.execPath, [program, ...args], options)
  return [stdout, signal ?? status]
}

describe('SIGTERM in a process that uses signal-exit', () => {
  it('stops the cache, runs the callbacks of signal-exit, and ends the process', () => {
    expect(run('signal-exit-script.ts')).to.deep.equal(['stopped;callback for SIGTERM;', 'SIGTERM'])
  })

  it('leaves the exit to a callback that returns true', () => {
    expect(run('signal-exit-script.ts', 'callback takes over')).to.deep.equal(['stopped;callback for SIGTERM;', 7])
  })

  it('leaves the exit to a listener of the application, which gets the signal once', () => {
    expect(run('signal-exit-script.ts', 'application listens'))
      .to.deep.equal(['stopped;listener;callback for null;', 7])
  })

  it('ends a Next.js member whose server does not listen for it', () => {
    expect(run('next-script.ts', 'signal-exit')).to.deep.equal(['true cleaned up', 'SIGTERM'])
  })
})
