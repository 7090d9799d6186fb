// Real processes with nested functions without any tag, removals by key, and a deploy that changes the innermost.

import { fork, type ChildProcess } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { GraphModel, type GraphMember, type Release } from '../support/function-graph.ts'
import { IpcCalls, type Answer } from '../support/ipc-calls.ts'
import { SEED } from '../support/seeds.ts'
import { until } from '../support/until.ts'

const STEPS = 30

interface Worker { member: GraphMember, calls: IpcCalls }

describe('a graph of nested functions in real processes', function () {
  this.timeout(300_000)
  const children: ChildProcess[] = []
  after(() => { for (const child of children) child.kill('SIGKILL') })

  it(`gives no outdated result, none of another version, and runs nothing needlessly (seed ${SEED})`, async () => {
    const cluster = randomUUID()
    const model = new GraphModel(SEED)
    const running: Worker[] = []

    async function start (release: Release): Promise<void> {
      const seeds = await Promise.all(running.map(({ calls }) => calls.call('address', [])))
      const file = fileURLToPath(new URL('../support/function-graph-worker.ts', import.meta.url))
      const child = fork(file, [cluster, String(release), ...seeds], { execArgv: [] })
      const calls = new IpcCalls(`release ${release}`, (message, onSent) => child.send(message, onSent))
      children.push(child)
      child.on('message', (answer: Answer) => { calls.onAnswer(answer) })
      child.on('exit', () => { calls.end(new Error('the process has ended')) })
      await once(child, 'message')
      const member: GraphMember = {
        get: (...args) => calls.call('get', args),
        remove: (...args) => calls.call('remove', args),
        update: (...args) => calls.call('update', args),
        takeRuns: () => calls.call('takeRuns', []),
        owners: () => calls.call('owners', [])
      }
      running.push({ member, calls })
      await Promise.all(running.map(each => each.calls.call('ready', [running.length])))
      await model.add(member, release)
      await until(() => model.agreesOnOwners(), { what: 'all agree on the owners' })
    }

    await start(1)
    await start(1)
    await model.run(STEPS)
    for (const old of [...running]) {
      await start(2)
      await model.run(STEPS)
      running.splice(running.indexOf(old), 1)
      model.members.delete(old.member)
      await old.calls.call('stop', [])
      await model.run(STEPS)
    }
  })
})
