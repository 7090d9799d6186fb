// The program `groupcache`, as its users run it: members that are processes, and commands that ask them.

import { expect } from 'chai'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { cli, command, endServed, serve } from '../support/cli.js'
import { HttpOrigin, closeServers } from '../support/http-servers.js'
import { until } from '../support/until.js'
import type { Served } from '../support/cli.js'

const TOKEN = 'a-token-of-the-tests'

async function cluster (count: number, args: readonly string[] = [], env: Record<string, string> = {}): Promise<Served[]> {
  const first = await serve('m0', [], args, env)
  const others = await Promise.all(Array.from({ length: count - 1 }, (_, i) => serve(`m${i + 1}`, [first.address], args, env)))
  const all = [first, ...others]
  for (const { url } of all) await until(async () => ((await (await fetch(`${url}/v1/status`)).json()) as { members: number }).members === count)
  return all
}

describe('the command line', function () {
  this.timeout(120_000)
  let folder: string
  before(async () => { folder = await mkdtemp(join(tmpdir(), 'groupcache-')) })
  after(() => rm(folder, { recursive: true }))
  afterEach(async () => {
    await endServed()
    await closeServers()
  })

  it('serves members that find each other, load once from their origin, and are asked by commands', async () => {
    const origin = await HttpOrigin.start((request, response) => response.setHeader('cache-control', 'max-age=3600').end(`page ${request.url}`))
    const [a, b, c] = await cluster(3, ['--origin', `${origin.url}/pages/{key}`]) as [Served, Served, Served]
    const answers = await Promise.all([a, b, c, a, b, c].map(async ({ url }) => (await fetch(`${url}/v1/default/x`)).text()))
    expect(new Set(answers)).to.deep.equal(new Set(['page /pages/x']))
    expect(origin.asked).to.deep.equal(['/pages/x'])

    const status = await command(['status', '--url', a.url])
    expect([status.code, status.err]).to.deep.equal([0, ''])
    expect(status.out).to.match(/^member m0 of cluster default, up for [\d.]+ m?s: sees 3 members/)
    const members = JSON.parse((await command(['members', '--json', '--url', b.url])).out) as Array<{ name: string, share: number }>
    expect(members.map(({ name }) => name)).to.deep.equal(['m0', 'm1', 'm2'])
    const named = await command(['members'], { GROUPCACHE_URL: c.url })
    expect(named.out.split('\n')[3]).to.match(/^m2 \* +alive/)

    const owner = await command(['owner', 'default', 'x', '--url', a.url])
    const found = JSON.parse((await command(['owner', 'default', 'x', '--url', b.url, '--json'])).out) as { owner: { name: string }, cachedAt: Array<{ name: string, where: string }> }
    expect(owner.out).to.match(new RegExp(`^owner +${found.owner.name} `))
    expect(found.cachedAt.map(({ name }) => name).sort()).to.deep.equal(['m0', 'm1', 'm2'])
    expect(found.cachedAt.filter(({ where }) => where === 'main').map(({ name }) => name)).to.deep.equal([found.owner.name])

    expect(await command(['remove', 'default', 'x', '--url', c.url])).to.deep.equal({ code: 0, out: 'removed x of default\n', err: '' })
    expect((await command(['owner', 'default', 'x', '--url', a.url])).out).to.include('in memory  nowhere')

    const top = await command(['top', '--count', '1', '--url', a.url])
    expect(top.out).to.include('cluster default, seen by m0').and.include('m2').and.not.include('\x1b')

    expect(Math.max(...top.out.split('\n').map(line => line.length))).to.be.at.most(100)

    const check = await command(['check', '--url', a.url])
    expect([check.code, check.err], check.out).to.deep.equal([0, ''])
    expect(check.out).to.match(/^The cache is healthy: cluster default, seen by m0\n3 members\. /)

    const metrics = await (await fetch(`${a.url}/metrics`)).text()
    expect(metrics).to.match(/groupcache_gets_total\{group="default"\} \d/)
    expect(await b.kill('SIGTERM')).to.equal(0)
    await until(async () => (await command(['members', '--url', a.url])).out.includes('left'))
    await c.kill()
    await until(async () => (await command(['check', '--url', a.url])).code === 1)
    const sick = JSON.parse((await command(['check', '--json', '--url', a.url])).out) as { level: string, reasons: string[], help: Array<{ advice: string }> }
    expect([sick.level, sick.reasons[0]]).to.deep.equal(['warn', 'm2 died and is not back: 1 of 2 members are up'])
    expect(sick.help[0]?.advice).to.include('Start it again')
    expect((await command(['check', '--lenient', '--url', a.url])).code).to.equal(0)
  })

  it('serves what it had before a restart, with --folder', async () => {
    const origin = await HttpOrigin.start((request, response) => response.setHeader('cache-control', 'max-age=3600').end(`page ${request.url}`))
    const args = ['--origin', `${origin.url}/{key}`, '--folder', join(folder, 'values')]
    for (const life of ['first', 'second']) {
      const member = await serve('m0', [], args)
      expect(await (await fetch(`${member.url}/v1/default/x`)).text()).to.equal('page /x')
      expect(origin.asked, life).to.deep.equal(['/x'])
      expect(await member.kill('SIGTERM')).to.equal(0)
    }
  })

  it('says in one line, with exit code 2, that there is nobody to ask, or that it may not', async () => {
    const [member] = await cluster(1, [], { GROUPCACHE_TOKEN: TOKEN }) as [Served]
    const stranger = await HttpOrigin.start((_request, response) => response.setHeader('content-type', 'application/json').end('{"hello":1}'))
    const rude = await HttpOrigin.start((_request, response) => response.writeHead(500).end('<h1>no</h1>'))
    const gone = await HttpOrigin.start(() => {})
    const dead = gone.url
    await gone.close()
    const cases: Array<[string[], Record<string, string>, RegExp]> = [
      [['status', '--url', dead], {}, /cannot be reached: ECONNREFUSED/],
      [['status', '--url', stranger.url], {}, /is not the HTTP server of a groupcache member/],
      [['status', '--url', rude.url], {}, /is not the HTTP server of a groupcache member: it responded with 500/],
      [['status', '--url', member.url], { GROUPCACHE_TOKEN: 'a-wrong-token-of-tests' }, /denied access: the token is wrong/],
      [['remove', 'default', 'k', '--url', member.url], {}, /denied access: a token is needed/],
      [['owner', 'nosuch', 'k', '--url', member.url], {}, /NoSuchGroup/],
      [['status', '--url', 'nonsense'], {}, /--url: expected a URL such as/],
      [['status', 'extra'], {}, /expected no arguments, got 1/],
      [['owner', 'default'], {}, /expected <group> <key>, got 1/],
      [['status', '--nonsense'], {}, /nonsense/],
      [['nonsense'], {}, /unknown command "nonsense"/],
      [['status', '--token-file', join(folder, 'none')], {}, /--token-file: ENOENT/],
      [['top', '--count', 'x', '--url', member.url], {}, /--count: expected a number/]
    ]
    for (const [args, env, expected] of cases) {
      const { code, out, err } = await command(args, env)
      expect([code, out], args.join(' ')).to.deep.equal([2, ''])
      expect(err, args.join(' ')).to.match(expected).and.match(/^groupcache: [^\n]+\n$/)
    }
    expect((await command(['status', '--url', member.url], { GROUPCACHE_TOKEN: TOKEN })).code).to.equal(0)
  })

  it('takes options from flags, else the environment, else a file; and says which is wrong', async () => {
    const config = join(folder, 'config.json')
    await writeFile(config, JSON.stringify({ cluster: 'of the file', group: ['one', 'two'], 'http-port': 0, discovery: ['none'], listen: ['/ip4/127.0.0.1/tcp/0'] }))
    const member = await serve('named', [], ['--config', config, '--cluster', 'of the flag'], { GROUPCACHE_CLUSTER: 'of the environment' })
    const status = await (await fetch(`${member.url}/v1/status`)).json() as { cluster: string, served: string[] }
    expect([status.cluster, status.served]).to.deep.equal(['of the flag', ['one', 'two']])
    const bad = join(folder, 'bad.json')
    const cases: Array<[object | string, string[], RegExp]> = [
      [{ nonsense: 1 }, [], /unknown "nonsense"; the options are cluster/],
      [{ 'http-port': 'x' }, [], /http-port: expected a number, got "x"/],
      [{ listen: 5 }, [], /listen: expected a list of strings, got 5/],
      [[], [], /expected a JSON object/],
      ['{', [], /--config: /],
      [{}, ['--discovery', 'nonsense'], /discovery: expected mdns/],
      [{ discovery: ['none'], listen: ['/ip4/127.0.0.1/tcp/0'] }, ['--http-host', '0.0.0.0'], /token: expected a token, because 0.0.0.0 is not loopback/],
      [{ discovery: ['none'], listen: ['/ip4/127.0.0.1/tcp/0'] }, ['--origin', 'http://127.0.0.1/'], /origin: expected a URL/]
    ]
    for (const [content, args, expected] of cases) {
      await writeFile(bad, typeof content === 'string' ? content : JSON.stringify(content))
      const { code, err } = await command(['serve', '--config', bad, ...args])
      expect(code, err).to.equal(2)
      expect(err).to.match(expected).and.match(/^groupcache: [^\n]+\n$/)
    }
  })

  it('serves members that meet, however the file with their secret was saved', async () => {
    const secret = 'c2VjcmV0IG9mIHRoZSB0ZXN0cw=='
    const saved = [`${secret}\n`, `\ufeff${secret}\r\n`, Buffer.from(`\ufeffCACHE_SECRET="${secret}"\r\n`, 'utf16le')]
    const members: Served[] = []
    for (const [i, content] of saved.entries()) {
      await writeFile(join(folder, `secret${i}`), content)
      members.push(await serve(`m${i}`, members.map(({ address }) => address), ['--secret-file', join(folder, `secret${i}`)]))
    }
    for (const { url } of members) await until(async () => ((await (await fetch(`${url}/v1/status`)).json()) as { members: number }).members === saved.length)
  })

  it('serves on when nobody reads its output any more', async () => {
    const first = await serve('m0', [])
    first.closeOutput()
    const members = async (): Promise<number> => ((await (await fetch(`${first.url}/v1/status`)).json()) as { members: number }).members
    // it tells of each that leaves, and Node forgives the first write that fails
    for (const name of ['m1', 'm2', 'm3']) {
      const other = await serve(name, [first.address])
      await until(async () => await members() === 2)
      await other.kill('SIGTERM')
      await until(async () => await members() === 1)
    }
    expect(await first.kill('SIGTERM')).to.equal(0)
  })

  it('helps', async () => {
    // the process itself: what it prints, and how it ends
    const whole = await cli(['--help'])
    expect([whole, (await cli(['nonsense'])).code]).to.deep.equal([await command(['--help']), 2])
    for (const name of ['serve', 'check', 'status', 'members', 'owner', 'top', 'remove']) {
      const { code, out } = await command([name, '--help'])
      expect([code, out.startsWith(`groupcache ${name}`)], out).to.deep.equal([0, true])
    }
    expect((await command(['--help'])).out).to.include('groupcache <command> --help lists the options')
    expect((await command([])).code).to.equal(2)
  })
})
