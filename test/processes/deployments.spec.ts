// Who joins whom under default options, between hosts that are network namespaces. Needs root.

import { expect } from 'chai'
import { execFileSync, spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { IpcCalls, type Answer } from '../support/ipc-calls.ts'
import { leaveOut } from '../support/leave-out.ts'
import { Lan, obstacle, type Host } from '../support/namespaces.ts'
import { buildReleased, hasReleased } from '../support/released.ts'
import { rejection } from '../support/thrown.ts'
import { until } from '../support/until.ts'

const ENTRY = new URL('../../dist/index.js', import.meta.url)
const MEMBER = fileURLToPath(new URL('../support/lan-member.ts', import.meta.url))
const PRODUCTION = { NODE_ENV: 'production' }

interface Member { <T = void>(call: string, ...args: unknown[]): Promise<T> }

describe('processes with default options', function () {
  this.timeout(120_000)
  const children: ChildProcess[] = []
  let lan: Lan
  let a: Host, b: Host

  function run ({ namespace }: Host, env: object = {}, entry = ENTRY): Member {
    const child = spawn('ip', ['netns', 'exec', namespace, process.execPath, MEMBER, entry.href], {
      env: { PATH: process.env.PATH, ...env }, stdio: ['ignore', 'inherit', 'inherit', 'ipc']
    })
    const calls = new IpcCalls(namespace, (message, onSent) => child.send(message, onSent))
    children.push(child.on('message', answer => { calls.onAnswer(answer as Answer) }))
    return (call, ...args) => calls.call(call, args)
  }

  async function start (...args: Parameters<typeof run>): Promise<Member> {
    const member = run(...args)
    await member('start', {})
    return member
  }

  function ip ({ namespace }: Host, ...commands: string[]): void {
    for (const command of commands) execFileSync('ip', ['-n', namespace, ...command.split(' ')])
  }

  const sizes = (...members: Member[]): Promise<number[]> =>
    Promise.all(members.map(member => member<number>('members')))

  /** A process that is ready has met the others, but they may list it a moment later. */
  async function expectPair (older: Member, newer: Member): Promise<void> {
    expect(await sizes(newer)).to.deep.equal([2])
    await until(async () => await older<number>('members') === 2, { what: 'the older one lists the newer' })
  }

  const untilWarned = (member: Member, code: string): Promise<unknown> =>
    until(async () => (await member<string[]>('warnings')).includes(code), { what: code })

  before(function () {
    const reason = obstacle()
    if (reason !== undefined) leaveOut(this, reason)
  })
  beforeEach(() => {
    lan = new Lan('10.231.9')
    const bridge = lan.addSwitch()
    a = lan.addHost(bridge)
    b = lan.addHost(bridge)
  })
  afterEach(async () => {
    await Promise.all(children.splice(0).map(async child => { if (child.kill('SIGKILL')) await once(child, 'exit') }))
    lan.remove()
  })

  it('keep a laptop and a test apart from a server, which its cron job joins', async () => {
    const server = await start(a, PRODUCTION)
    const laptop = await start(b)
    const [job, test] = [await start(a), await start(a, { NODE_ENV: 'test' })]
    for (const member of [server, laptop, test]) await untilWarned(member, 'GROUPCACHE_OTHER_DEPLOYMENT')
    expect(await sizes(server, job, laptop, test)).to.deep.equal([2, 2, 1, 1])
  })

  it('join the server of their machine and no laptop, also if their event loop is blocked at the start', async () => {
    const [server, laptop, job] = [await start(a, PRODUCTION), await start(b), run(a)]
    await job('start', { blocksFor: 2_000 })
    expect(await sizes(job)).to.deep.equal([2])
    await untilWarned(job, 'GROUPCACHE_OTHER_DEPLOYMENT')
    expect(await sizes(server, job, laptop)).to.deep.equal([2, 2, 1])
  })

  it('join the server of their machine and no laptop, also if the event loop of the server is blocked', async () => {
    const [server, laptop, job] = [await start(a, PRODUCTION), await start(b), run(a)]
    // the job has loaded its modules when it answers
    await job('warnings')
    await Promise.all([server('block', 3_000), job('start', {})])
    await expectPair(server, job)
    expect(await sizes(laptop)).to.deep.equal([1])
  })

  it('find the other machines before they are ready, also beside a process that stays frozen', async () => {
    await start(a, { NODE_ENV: 'test' })
    children.at(-1)?.kill('SIGSTOP')
    await expectPair(await start(b), await start(a))
  })

  it('keep staging and production apart on one machine, where a job joins production and warns', async () => {
    const [staging, production] = [await start(a, { NODE_ENV: 'staging' }), await start(a, PRODUCTION)]
    const job = await start(a)
    for (const member of [staging, production, job]) await untilWarned(member, 'GROUPCACHE_OTHER_DEPLOYMENT')
    await expectPair(production, job)
    expect(await sizes(staging)).to.deep.equal([1])
  })

  it('find a server without NODE_ENV, also if they listen nowhere', async () => {
    const [server, client] = [await start(a), run(a, { NODE_ENV: 'development' })]
    await client('start', { weight: 0, listen: [] })
    await expectPair(server, client)
  })

  it('warn if a store connects two deployments', async () => {
    await run(lan.addHost(0))('start', { store: true })
    await start(a, PRODUCTION)
    await untilWarned(await start(b, { NODE_ENV: 'development' }), 'GROUPCACHE_MIXED_DEPLOYMENTS')
  })

  it('find each other without a route for multicast, and with a default route into another network', async () => {
    for (const host of [a, b]) ip(host, 'route delete 224.0.0.0/4', '-6 address flush dev eth0')
    ip(b, 'link add wan0 type veth peer name wan1', 'address add 10.231.8.1/24 dev wan0', 'link set wan1 up')
    ip(b, 'link set wan0 up', 'route add default via 10.231.8.254')
    await expectPair(await start(a), await start(b))
  })

  it('admit a neighbour whose subnet only a route names, as with DHCPv6', async () => {
    for (const [i, host] of [a, b].entries()) {
      ip(host, 'address flush dev eth0', `address add 2a00:1:2:3::${i + 1}/128 nodad dev eth0`)
      ip(host, 'route add 2a00:1:2:3::/64 dev eth0')
    }
    await expectPair(await start(a), await start(b))
  })

  it('warn if a listed name cannot be looked up, and when they exit after a write that reached nobody', () => {
    const script = `const { createGroupcache, bootstrap } = await import('${ENTRY.href}')
      const cache = await createGroupcache({ cluster: 'shop', discovery: [bootstrap(['shop.example:4001'])] })
      await cache.removeByTag('rows')
      process.exit()`
    // the namespace has no route to a name server
    const { stderr } = spawnSync('ip', ['netns', 'exec', a.namespace, process.execPath, '--eval', script])
    expect(String(stderr)).to.match(/GROUPCACHE_DISCOVERY_FAILED.*GROUPCACHE_ISOLATED/s)
  })

  it('find each other on a machine without a network', async () => {
    ip(a, 'link delete eth0')
    await expectPair(await start(a), await start(a))
  })

  for (const env of [{}, PRODUCTION, { NODE_ENV: 'test' }]) {
    it(`stay one cluster in an upgrade from the previous release, with ${JSON.stringify(env)}`, async function () {
      if (!hasReleased()) leaveOut(this, 'the history of the repository is missing')
      const released = new URL('dist/index.js', await buildReleased())
      const members = [await start(a, env, released), await start(b, env, released)]
      for (const host of [a, b]) {
        const member = await start(host, env)
        expect(await sizes(member)).to.deep.equal([3])
        await members.shift()?.('stop')
        members.push(member)
        await until(async () => (await sizes(...members)).join() === '2,2', { what: 'two members remain' })
      }
    })
  }

  for (const [name, address] of [['public', '11.0.1.1'], ['private', '10.231.9.1']]) {
    it(`refuse a public address of another network at a ${name} one, unless they have a secret`, async () => {
      ip(a, 'address add 11.0.1.1/24 dev eth0', 'route add default dev eth0')
      ip(b, 'address flush dev eth0', 'address add 11.0.2.1/24 dev eth0', 'route add default dev eth0')
      const [server, outsider] = [run(a), run(b)]
      await server('start', { listen: [`${address}:4001`], discovery: [] })
      for (const call of ['start', 'write']) {
        const { message } = await rejection(outsider(call, { seed: `${address}:4001` }))
        expect(message).to.match(/HandshakeRefusedError: .*`secret`/)
      }
      await untilWarned(server, 'GROUPCACHE_HANDSHAKE_REFUSED')
      await server('write')
      const secret = 'the same on both hosts'
      await server('start', { secret, listen: [`${address}:4002`], discovery: [] })
      await outsider('start', { secret, seed: `${address}:4002` })
      await expectPair(server, outsider)
    })
  }

  it('do not start in a production pod without `discovery`, unless the membership is manual', async () => {
    const pod = run(a, { ...PRODUCTION, KUBERNETES_SERVICE_HOST: b.address })
    expect((await rejection(pod('start', {}))).message).to.match(/InvalidParametersError: .*dns\(.*discovery: \[\]/)
    for (const options of [{ discovery: [] }, { membership: 'manual' }]) await pod('start', options)
  })

  it('name their variable instead if they are a command', () => {
    const command = [process.execPath, fileURLToPath(new URL('cli/main.js', ENTRY)), 'store']
    const env = { PATH: process.env.PATH, ...PRODUCTION, KUBERNETES_SERVICE_HOST: b.address }
    const { status, stderr } = spawnSync('ip', ['netns', 'exec', a.namespace, ...command], { env, timeout: 30_000 })
    expect([status, String(stderr).includes('GROUPCACHE_DISCOVERY=dns:')]).to.deep.equal([2, true])
  })
})
