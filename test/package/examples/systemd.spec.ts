// The systemd unit of the examples, as systemd itself reads it.

import { expect } from 'chai'
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { ROOT } from '../../support/documents.ts'
import { needPrograms } from '../../support/leave-out.ts'

const FOLDER = `${ROOT}examples/node-cluster/`
const unit = readFileSync(`${FOLDER}shop.service`, 'utf8')

/** @returns what systemd says against a unit */
async function complaints (text: string): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'groupcache-'))
  try {
    // Node.js is elsewhere on some machines
    await writeFile(join(folder, 'shop.service'), text.replace('/usr/bin/node', process.execPath))
    return await promisify(execFile)('systemd-analyze', ['verify', join(folder, 'shop.service')], {
      timeout: 50_000
    }).then(
      ({ stderr }) => stderr,
      (err: { stderr: string }) => err.stderr
    )
  } finally {
    await rm(folder, { recursive: true })
  }
}

describe('the systemd unit of the examples', function () {
  this.timeout(300_000)
  before(function () {
    needPrograms(this, 'systemd-analyze')
  })

  it('is accepted by systemd', async () => {
    expect(await complaints(unit)).to.equal('')
  })

  it('starts an existing program, and gives it enough time to stop', () => {
    const program = readFileSync(`${FOLDER}${/^ExecStart=\S+ (.*)$/m.exec(unit)?.[1]}`, 'utf8')
    const patience = Number(/^const PATIENCE = ([\d_]+)$/m.exec(program)?.[1]?.replaceAll('_', ''))
    expect(Number(/^TimeoutStopSec=(\d+)$/m.exec(unit)?.[1]) * 1_000).to.be.greaterThan(patience)
    expect(unit).to.match(/^KillMode=mixed$/m)
  })
})
