// A process with the driver for unstorage that is told to end.

import { expect } from 'chai'
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'

function endOf (listener: string): [string, number | string | null] {
  const script = fileURLToPath(new URL('../support/unstorage-script.ts', import.meta.url))
  const { stdout, status, signal } =
    spawnSync(process.execPath, [script, listener], { encoding: 'utf8', timeout: 25_000, killSignal: 'SIGKILL' })
  return [stdout.trim(), status ?? signal]
}

describe('a member that the driver for unstorage has started', () => {
  it('stops at SIGTERM, which then ends the process', () => {
    expect(endOf('none')).to.deep.equal(['stopped', 'SIGTERM'])
  })

  it('only begins its hand-over if the application listens for the signal', () => {
    expect(endOf('own')).to.deep.equal(['hands over stored stopped', 0])
    expect(endOf('stopOnSignals')).to.deep.equal(['hands over stored', 'SIGTERM'])
  })

  it("stops after the application's `close` hooks in Nitro", () => {
    expect(endOf('nitro')).to.deep.equal(['hands over stored stopped', 0])
  })
})
