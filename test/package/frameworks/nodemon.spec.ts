// The workers of the example for node:cluster under nodemon, which signals each worker, and the primary, which signals
// them again.

import { expect } from 'chai'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { ROOT } from '../../support/documents.ts'
import { freePort } from '../../../examples/free-ports.ts'
import { hasRegistry } from '../../support/installed.ts'
import { leaveOut } from '../../support/leave-out.ts'
import { until } from '../../support/until.ts'

const WORKERS = 3
/** A worker that has stopped gracefully ends by sending the signal to itself. */
const SAY_END = "import cluster from 'node:cluster'; const { kill } = process; if (cluster.isWorker) process.kill = " +
  "(pid, signal) => { if (signal === 'SIGTERM') console.log('worker has stopped'); return kill(pid, signal) }"

describe('the workers of node:cluster under nodemon', function () {
  this.timeout(300_000)

  it('all stop gracefully at a restart', async function () {
    if (!await hasRegistry()) leaveOut(this, 'there is no npm registry here')
    // what npm tells these tests, npx would take for its own
    const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^npm_/i.test(name)))
    const nodemon = spawn('npx', ['--yes', '--prefer-offline', 'nodemon@3', '--signal', 'SIGTERM', 'primary.js'], {
      cwd: `${ROOT}examples/node-cluster`,
      // a process group of its own, which can be ended as a whole
      detached: true,
      env: {
        ...env,
        NO_UPDATE_NOTIFIER: '1',
        WORKERS: `${WORKERS}`,
        PORT: `${await freePort()}`,
        CACHE_CLUSTER: `nodemon ${process.pid}`,
        NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(SAY_END)}`
      },
      stdio: ['pipe', 'pipe', 'ignore']
    })
    let said = ''
    nodemon.stdout.setEncoding('utf8').on('data', (text: string) => { said += text })
    const ended = once(nodemon, 'exit')
    try {
      await until(() => /^ready$/m.test(said), { what: 'the workers listen', timeout: 200_000 })
      nodemon.stdin.write('rs\n')
      await until(() => said.split('starting `node').length > 2, {
        what: 'nodemon starts the primary again',
        timeout: 60_000
      })
      expect(said.match(/worker has stopped/g) ?? [], said).to.have.length(WORKERS)
    } finally {
      if (nodemon.pid !== undefined) process.kill(-nodemon.pid, 'SIGKILL')
      await ended
    }
  })
})
