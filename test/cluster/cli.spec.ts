// The commands, run in this process against real members. As processes: test/processes/cli.spec.ts.

import { expect } from 'chai'
import { bytes } from '../../src/index.ts'
import { clientOf } from '../../src/tools/cli/client.ts'
import VERSION from '../../src/cache/runtime/process/version.js'
import { command, type Outcome } from '../support/cli.ts'
import { stopClusters, testCluster } from '../support/clusters.ts'
import { HttpOrigin, closeServers, openAt, openServer, snapshotOf } from '../support/http-servers.ts'
import { rejection } from '../support/thrown.ts'
import { until } from '../support/until.ts'
import { warningsOf } from '../support/warnings.ts'
import type { Group } from '../../src/index.ts'
import type { Shell } from '../../src/tools/cli/command.ts'

const TOKEN = 'a-token-of-the-tests'

describe('the command line', () => {
  let url: string
  /** The server serves `users` and `notes`. These handles are at the other member. */
  let users: Group<unknown>, notes: Group<unknown>, unserved: Group<unknown>
  before(async () => {
    const cluster = await testCluster(2)
    const all = [cluster.group('users', { load: id => ({ id }) }), cluster.group('notes'), cluster.group('unserved')];
    [users, notes, unserved] = all.map(handles => handles[1]) as [Group<unknown>, Group<unknown>, Group<unknown>];
    ({ url } = await openAt(cluster.nodes[0]!, { token: TOKEN, groups: { users: all[0]![0]!, notes: all[1]![0]! } }))
  })
  after(() => closeServers().then(stopClusters))

  /** The URL and the token have the blanks that an env file leaves around them. */
  const run = (line: string, token = `\ufeff${TOKEN} \r`, shell?: Partial<Shell>): Promise<Outcome> =>
    command(line.split(' '), { GROUPCACHE_URL: `${url}/\r`, ...token !== '' && { GROUPCACHE_TOKEN: token } }, shell)

  async function output (line: string, shell?: Partial<Shell>): Promise<string> {
    const { code, out, err } = await run(line, undefined, shell)
    expect(code, err).to.equal(0)
    return out
  }

  /** The URL of a server that claims to be a member, sends these events, and then falls silent. */
  async function streaming (...events: Array<[string, unknown]>): Promise<string> {
    const text = events.map(([event, data]) => `event: ${event}\ndata: ${JSON.stringify(data)}\n\n`).join('')
    return (await HttpOrigin.start(({ url }, response) =>
      url === '/v1/status' ? response.end('{"service":"groupcache"}') : response.write(`:\n\n${text}`))).url
  }

  it('get prints JSON or the exact bytes, and escapes control characters in a terminal', async () => {
    expect(await output('get users a/b+c')).to.equal('{"id":"a/b+c"}')
    await notes.set('raw', Buffer.from('\x1b\n\xff', 'latin1'))
    expect(await output('get notes raw')).to.equal('\x1b\n\xff')
    expect(await output('get notes raw', { isTerminal: true })).to.equal('\\u001b\n\ufffd\n')
    expect(JSON.parse(await output('get notes raw --json'))).to.include({ encoding: 'base64', body: 'Gwr/' })
  })

  it('escapes control and bidirectional characters in --json, which still parses to the same text', async () => {
    const text = 'a\u202e\u009b\u007f\u061c\u200f\u2028b'
    await notes.removeByTag(text)
    await notes.set(text, text, { tags: [text] })
    const lines = [`get notes ${text}`, `inspect notes ${text}`, 'keys notes', 'top -n 1', `remove notes ${text}`]
    for (const line of lines) {
      const out = await output(`${line} --json`)
      expect(out, line).not.to.match(/[\u202e\u009b\u007f\u061c\u200f\u2028]/)
      expect(JSON.stringify(JSON.parse(out)), line).to.include(text)
    }
  })

  it('keys lists the keys of all members that have a prefix, and clear removes them', async () => {
    const keys = Array.from({ length: 250 }, (_, i) => `k${i}`).sort()
    await users.getMany([...keys, 'other'])
    expect(await output('keys users k')).to.equal(`${keys.join('\n')}\n`)
    expect(await output('clear users')).to.equal('cleared users\n')
    expect(await output('keys users')).to.equal('')
  })

  it('clear --all empties every group, also one that the server does not serve', async () => {
    await Promise.all([users.get('k'), unserved.set('k', 1)])
    expect(await output('clear --all')).to.equal('cleared every group\n')
    expect([await users.has('k'), await unserved.has('k')]).to.deep.equal([false, false])
  })

  it('remove --tag removes from the group that is named, or else from every group', async () => {
    const left = (): Promise<unknown[]> => Promise.all([notes.get('k'), unserved.get('k'), notes.get('untagged')])
    for (const group of [notes, unserved]) await group.set('k', 1, { tags: ['t'] })
    await notes.set('untagged', 1)
    expect(await output('remove notes --tag t')).to.equal('removed tag t from notes\n')
    expect(await left()).to.deep.equal([undefined, 1, 1])
    await output('remove --tag t --tag other')
    expect(await left()).to.deep.equal([undefined, undefined, 1])
  })

  it("get takes a memoized function's key, and keys lists these only with showValues", async () => {
    const { cache } = await openServer()
    const greet = cache.memoize('greet', (name: string) => `hello ${name}`)
    for (const showValues of [false, true]) {
      const { url } = await openAt(cache, { groups: { greet: greet.group }, showValues })
      expect(await output(`get greet "ada" -u ${url}`)).to.equal('"hello ada"')
      expect(await run(`keys greet -u ${url}`)).to.include(showValues ? { out: '"ada"\n' } : { code: 1, out: '' })
    }
  })

  it('owner shows where a key is cached, until remove has removed it', async () => {
    await users.get('42')
    expect(await output('owner users 42')).to.include(`${users.owner('42').name} (main)`)
    expect(await output('remove users 42')).to.equal('removed 42 of users\n')
    expect(await output('owner users 42')).to.include('in memory  nowhere')
  })

  it('inspect, keys --tag and remove reveal a misspelled tag, and load nothing', async () => {
    await notes.set('a', 1, { tags: ['prodcut:7'], ttl: '1h' })
    await unserved.set('private', 1, { tags: ['prodcut:7'] })
    expect(await output('inspect notes a')).to.match(/^tags +"prodcut:7"\nage .*expires in .*\(main\)/s)
    expect(await output('keys --tag prodcut:7')).to.match(/^notes\ta\nunserved\t\(hidden.*\)\n$/)
    expect(await output('keys notes --tag prodcut:7')).to.equal('a\n')
    expect(await output('remove --tag product:7 --tag prodcut:7'))
      .to.equal('found nothing with tag product:7 in any group\nremoved tag prodcut:7 from every group\n')
    expect(await output('inspect users absent')).to.include('in memory  nowhere')
    expect(await output('remove users absent')).to.equal('found nothing for absent of users\n')
  })

  it('remove reports every value that it reaches: other spellings, and what was built from the key', async () => {
    const { cache } = await openServer()
    let runs = 0
    const product = cache.memoize('product', (..._args: unknown[]) => ++runs)
    const rates = cache.group('rates', { ttl: '1h', maxBytes: '50kB', load: () => 'x'.repeat(100_000) })
    const total = cache.memoize('total', async () => (await rates.get('eur'))?.length)
    const { url } = await openAt(cache, { groups: 'all' })
    expect(cache.stats().groups).to.have.keys('default', 'product', 'rates', 'total')
    const calls: Array<[typed: string, args: unknown[]]> = [
      ['"acme",7', ['acme', 7n]], ['{"a":1,"b":2}', [{ b: 2, a: 1 }]], ['8n', [8]]
    ]
    for (const [typed, args] of calls) {
      const before = await product(...args)
      expect(await output(`remove product ${typed} -u ${url}`)).to.equal(`removed ${typed} of product\n`)
      expect(await product(...args)).to.be.above(before)
    }
    expect(await output(`remove product 99 -u ${url}`)).to.equal('found nothing for 99 of product\n')
    await total()
    expect(await rates.has('eur'), 'the source is too large to be kept').to.equal(false)
    expect(await output(`remove rates eur -u ${url}`)).to.equal('removed eur of rates\n')
  })

  it('inspect says why a value is missing, and what a present one was built from', async () => {
    const cluster = await testCluster(2)
    const [here, there] = cluster.nodes.map((cache, release) => {
      const price = cache.memoize('price', (id: number) => id, { tags: (_price, id) => [`price:${id}`] })
      return {
        price,
        total: cache.memoize('total', (id: number) => price(id), { version: 'v7' }),
        page: cache.memoize('page', (id: number) => id, { version: release }),
        blobs: cache.group('blobs', { maxBytes: '50kB', hot: false, load: () => 'x'.repeat(20_000) })
      }
    })
    const server = await openAt(cluster.nodes[0]!, { groups: 'all', token: TOKEN })
    const inspect = (what: string): Promise<string> => output(`inspect ${what} -u ${server.url}`)
    const ids = [1, 2, 3, 4, 5]
    await Promise.all([...ids.map(id => here!.total(id)), there!.page(1)])
    expect(await inspect('total 1'))
      .to.include('tags       "price:1"\n').and.include('version    v7\nbuilt from "price"')
    await Promise.all([
      cluster.nodes[1]!.removeByTag('price:1'), there!.price.remove(2), there!.total.group.expire('3')
    ])
    const blobs = Array.from({ length: 20 }, (_, i) => String(i))
    for (const key of blobs) await here!.blobs.get(key)
    const reasons: Record<string, RegExp> = {
      'price 1': /removed .+ ago by the tag "price:1"/,
      'price 2': /removed .+ ago by its key/,
      'total 2': /removed .+ ago by a key of "price", which/,
      'total 3': /expired .+ ago by its key/,
      'total 9': /not known/,
      'page 1': /of another version.+\(1\)/
    }
    for (const [what, reason] of Object.entries(reasons)) expect(await inspect(what), what).to.match(reason)
    expect((await Promise.all(blobs.map(key => inspect(`blobs ${key}`)))).join()).to.match(/evicted .+ ago/)
    await Promise.all([here!.price.clear(), here!.page(1)])
    expect(await inspect('total 5')).to.match(/removed .+ ago by clear of "price"/)
    expect(await inspect('page 1')).to.include('version    0')
  })

  it('inspect and owner find a memoized key without its quotes, and these and get explain the quotes', async () => {
    const { cache } = await openServer()
    const { url } = await openAt(cache, { groups: 'all', token: TOKEN })
    await Promise.all(['ada', '7'].map(id => cache.memoize(`of-${id}`, (id: string) => id)(id)))
    for (const name of ['inspect', 'owner']) {
      for (const id of ['ada', '7']) {
        expect(await output(`${name} of-${id} ${id} -u ${url}`))
          .to.include(`key        "${id}"\n`).and.include('(main)')
      }
      expect(await output(`${name} of-ada "bob" -u ${url}`)).to.include('in memory  nowhere')
      const { code, err } = await run(`${name} of-ada bob -u ${url}`)
      expect([code, err.includes('with strings in quotes')]).to.deep.equal([2, true])
    }
    for (const id of ['ada', 'bob']) expect((await run(`get of-ada ${id} -u ${url}`)).err).to.include('\'"ada"\'')
  })

  it('keys --tag lists more keys than fit into one answer of a member', async () => {
    const keys = Array.from({ length: 100 }, (_, i) => `${i}`.padEnd(40_000, '.')).sort()
    await notes.setMany(keys.map(key => [key, 1]), { tags: ['long'] })
    expect(JSON.parse(await output('keys notes --tag long --json'))).to.deep.equal(keys)
  })

  it("reaches every group of a server with groups: 'all', under the rules for tokens and private keys", async () => {
    const { cache } = await openServer()
    const { url } = await openAt(cache, { groups: 'all', token: TOKEN })
    cache.memoize('late', (name: string) => `hello ${name}`, { tags: ['t'] })
    expect(await output(`get late "ada" -u ${url}`)).to.equal('"hello ada"')
    expect(await output(`keys --tag t -u ${url}`)).to.match(/^late\t\(hidden/)
    expect(await output(`inspect late "ada" -u ${url}`)).not.to.include('hello')
    expect((await run(`keys late "a --tag t -u ${url}`)).err).to.include('PrivateKeys')
    expect((await run(`clear late -u ${url}`, '')).err).to.include('denied access')
    expect((await run(`clear typo -u ${url}`)).err).to.include('NoSuchGroup').and.include('"late"')
    expect(await output(`clear late -u ${url}`)).to.equal('cleared late\n')
  })

  it("removes the keys of another member's group with groups: 'all', but reads none of its values", async () => {
    const [here, there] = (await testCluster(2)).nodes
    const { url } = await openAt(here!, { groups: 'all', token: TOKEN, showValues: true })
    const sessions = there!.group<string>('sessions', { ttl: '1h' })
    for (const key of ['ada', 'bob']) await sessions.set(key, 'secret')
    const expectNoValue = async (): Promise<void> => {
      expect((await run(`get sessions ada -u ${url}`)).err).to.include('NoSuchGroup')
    }

    await expectNoValue()
    expect(await output(`remove sessions bob -u ${url}`)).to.equal('removed bob of sessions\n')
    await expectNoValue()
    expect(await output(`inspect sessions ada -u ${url}`)).not.to.include('secret')
    here!.group('sessions', { ttl: '1h' })
    expect(await output(`get sessions ada -u ${url}`)).to.include('secret')
  })

  it("looks into another member's group without a warning, and does not become an owner of its keys", async () => {
    const [here, there] = (await testCluster(2)).nodes
    const { url } = await openAt(here!, { groups: 'all', token: TOKEN })
    const files = there!.group('files', { ttl: '1h', codec: bytes() })
    const keys = Array.from({ length: 40 }, (_, i) => `file${i}`)
    const values = keys.map((_, i) => Uint8Array.of(i))
    await files.set('first', Uint8Array.of(1))

    const warnings = await warningsOf('GROUPCACHE_SETTINGS_DIFFER', async () => {
      expect(await output(`inspect files first -u ${url}`)).to.match(/^age /m)
      expect(await output(`keys files -u ${url}`)).to.equal('first\n')
      // a member announces all its groups at once, so this one shows that the other has heard of any earlier one
      here!.group('later', { load: () => 1 })
      const later = there!.group('later')
      await until(() => keys.every(key => !later.owner(key).self))
      await files.setMany(keys.map((key, i) => [key, values[i]!]))
    })
    expect(await files.getMany(keys)).to.deep.equal(values)
    expect(warnings).to.deep.equal([])
    expect(here!.stats().groups).not.to.have.property('files')
  })

  it('status, members, top, check, --help and --version print for people', async () => {
    await Promise.all(Object.entries({
      status: /^member n0 of cluster test, up for .*: sees 2 members/,
      members: /^n0 \* +alive.*\nn1 /m,
      'top -n 1': /^. THE CACHE .*cluster test, seen by n0.*(\n.{0,100})+$/,
      'check --lenient': /^The cache .*: cluster test, seen by n0\n/,
      '--help': /^ {2}keys <group> \[prefix\] +Lists/m,
      'remove --help': /--tag TAG +remove by/,
      'help inspect': /^groupcache inspect <group> <key>/,
      '--version': new RegExp(`^${VERSION}\n$`)
    }).map(async ([line, expected]) => expect(await output(line)).to.match(expected)))
  })

  it('reports a failure in one line, with exit code 1 if the command was tried and 2 if not', async () => {
    const other = await HttpOrigin.start((_request, response) => response.end('{}'))
    const closed = await openServer()
    await closed.close()
    const failures: Array<[line: string, code: number, message: string, token?: string]> = [
      ['remove mistyped k', 1, 'NoSuchGroup'],
      ['get unserved k', 1, 'NoSuchGroup: this server serves "notes", "users";'],
      ['get notes absent', 1, 'the key has no value'],
      [`serve --discovery none -p ${new URL(url).port}`, 1, 'choose another port with --http-port'],
      [`status -u ${closed.url}`, 2, 'cannot be reached: ECONNREFUSED. A member listens only'],
      [`clear users -u ${other.url}`, 2, 'is not the HTTP server of a groupcache member'],
      [`check -u ${await streaming(['failed', 'broken'])}`, 2, 'has no figures: broken'],
      [`top -u ${await streaming(['failed', 'broken'])}`, 1, 'has no figures: broken'],
      [`status -u ${url.replace('//', `//joe:${TOKEN}@`)}`, 2, 'without a user or password'],
      [`status -u redis://joe:${TOKEN}@127.0.0.1`, 2, 'got "redis://…@127.0.0.1"'],
      ['remove --tag t', 2, 'a token is needed', ''],
      ['status', 2, 'the token is wrong', `"${TOKEN}"`],
      ['status', 2, 'token: expected letters, digits', `“${TOKEN}”`],
      ['serve --discovery none', 2, 'token: expected at least', `# ours\n${TOKEN}`],
      ['serve --discovery nonsense', 2, 'discovery: expected mdns'],
      ['serve --discovery dns:name:x', 2, 'port: expected'],
      ['clear', 2, 'expected <group>, got 0'],
      ['clear --all users', 2, 'expected no arguments, got 1'],
      ['clear --all', 2, 'a token is needed', ''],
      ['status extra', 2, 'expected no arguments, got 1'],
      ['remove users', 2, 'expected <group> <key>, got 1'],
      ['remove users k --tag t', 2, 'expected [group], got 2'],
      ['status --nonsense', 2, '--nonsense'],
      ['top -n x', 2, '--count: expected a number'],
      ['help nonsense', 2, 'unknown command "nonsense"'],
      ['nonsense', 2, 'unknown command "nonsense"']
    ]
    for (const [line, code, message, token] of failures) {
      const outcome = await run(line, token)
      expect(outcome, line).to.include({ code, out: '' })
      expect(outcome.err).to.match(/^groupcache: .+\n$/).and.include(message).and.not.include(TOKEN)
    }
    expect(await run('remove users k', TOKEN, { signal: AbortSignal.abort() })).to.include({ code: 1 })
  })

  it('check waits for the verdict on a member that is late or suspect', async () => {
    const look = (level: string, ...members: object[]): [string, object] =>
      ['look', { cluster: '', displayName: '', members, whole: { verdict: { level } } }]
    for (const member of [{ figures: { delay: 700, uptime: 100_000 } }, { state: 'suspect' }]) {
      const url = await streaming(look('well', { ...member, findings: [] }), look('warn'))
      expect(await run(`check --json -u ${url}`)).to.include({ code: 1, err: '' })
    }
  })

  it('check fails for a stopped member whose HTTP server is still open', async () => {
    const { url, cache } = await openServer()
    await cache.stop()
    expect(await run(`check --lenient -u ${url}`)).to.include({ code: 1 }).and.property('out').includes('is stopped')
  })

  it('gives up on a stream of events that stays silent', async () => {
    const shell = { env: {}, signal: new AbortController().signal } as Shell
    const client = await clientOf({ flags: { url: await streaming() }, args: [] }, shell)
    expect((await rejection(client.snapshots(50, 2).next())).message).to.include('no response within 0.05 s')
  })

  it('top draws ten steady minutes as a flat line', async () => {
    const snapshot = await snapshotOf(url)
    const gets = Array<number>(60).fill(100)
    const history = { at: gets.map((_, i) => snapshot.whole.at - i * 10_000), gets, loads: gets }
    expect(await output(`top -n 1 -u ${await streaming(['history', history], ['look', snapshot])}`))
      .to.include('█'.repeat(30))
  })
})
