// What the commands of the command line make of a cluster that is not healthy, and of a server that is not a member.

import { expect } from 'chai'
import { clientOf } from '../../src/integrations/cli/client.js'
import { loaderTrouble } from '../../src/observability/troubles.js'
import { command } from '../support/cli.js'
import { stopClusters, testCluster, testNodes } from '../support/clusters.js'
import { startNode, stopNodes } from '../support/nodes.js'
import { HttpOrigin, closeServers, events, openAt, openServer } from '../support/http-servers.js'
import { rejection } from '../support/thrown.js'
import { until } from '../support/until.js'
import type { GroupcacheService } from '../../src/api/groupcache-service.js'
import type { Group, StandaloneGroupcache } from '../../src/index.js'
import type { ClusterSnapshot } from '../../src/integrations/http-server/dashboard/snapshot.js'
import type { Figures } from '../../src/rpc/wire/figures.js'

const figuresOf = (node: StandaloneGroupcache): Promise<Figures> => (node as unknown as GroupcacheService).monitor.figuresOf(node.peerId.toString(), { past: false, keys: [], news: true })
const hang = (): Promise<string> => new Promise(() => {})

/** A server that says that it is a member, streams these events, and then nothing more. */
function streaming (told: ReadonlyArray<readonly [string, unknown]>): Promise<HttpOrigin> {
  return HttpOrigin.start(({ url }, response) => {
    if (url === '/v1/status') response.end(JSON.stringify({ service: 'groupcache' }))
    else response.write(`: open\n\n${told.map(([event, data]) => `event: ${event}\ndata: ${JSON.stringify(data)}\n\n`).join('')}`)
  })
}

async function aLook (): Promise<ClusterSnapshot> {
  const watched = events(`${(await openServer()).url}/v1/cluster`)
  return await watched.next('look').finally(() => { watched.end() }) as ClusterSnapshot
}

describe('a health check', () => {
  afterEach(async () => {
    await closeServers()
    await stopClusters()
    await stopNodes()
  })

  const ways: Record<string, (group: Group<string>, keys: string[]) => Array<Promise<unknown>>> = {
    'whose timeout is over': (group, keys) => keys.map(key => group.get(key, { timeout: 5 })),
    'whose signal has timed out': (group, keys) => keys.map(key => group.get(key, { signal: AbortSignal.timeout(5) })),
    'of a list whose timeout is over': (group, keys) => [group.getMany(keys, { timeout: 5 })],
    'of getOrSet whose timeout is over': (group, keys) => keys.map(key => group.getOrSet(key, hang, { timeout: 5 })),
    'of getOrSet whose closures fail': (group, keys) => keys.map(key => group.getOrSet(key, () => { throw new Error('down') }))
  }
  for (const [whose, ask] of Object.entries(ways)) {
    it(`counts callers ${whose}`, async () => {
      const [node] = await testNodes(1) as [StandaloneGroupcache]
      const group = whose.includes('getOrSet') ? node.group<string>('users') as Group<string> : node.group<string>('users', { load: hang })
      const patient = whose.includes('getOrSet') ? group.getOrSet('0', hang) : group.get('0')
      patient.catch(() => {})
      await until(async () => ((await figuresOf(node)).groups[0]?.unanswered ?? 0) > 100, { what: 'a load hangs' })
      await Promise.allSettled(ask(group, ['1', '2', '3', '4', '5', '6']))
      const [figures] = (await figuresOf(node)).groups
      expect(figures?.failedGets).to.equal(6)
      // for some seconds it may be the beginning of an outage
      expect(figures && loaderTrouble({ ...figures, members: 1 }, true)).to.equal('failing')
    })
  }

  it('does not blame the loader for callers who have waited for a silent member', async () => {
    const cluster = await testCluster(2)
    const [group] = cluster.group<string>('users', { load: key => key }) as [Group<string>]
    const key = cluster.keyOwnedBy(1)
    await group.get(cluster.keyOwnedBy(1, 1))
    cluster.partition([[0], [1]], { kind: 'silent' })
    expect(await rejection(group.get(key, { timeout: 5 }))).to.include({ name: 'TimeoutError' })
    expect((await figuresOf(cluster.nodes[0] as StandaloneGroupcache)).groups[0]).to.include({ failedGets: 1, failedAgo: 0 })
  })

  it('does not count callers who have left for a reason of their own', async () => {
    const [node] = await testNodes(1) as [StandaloneGroupcache]
    const group = node.group<string>('users', { load: hang })
    const leaving = new AbortController()
    const gets = Promise.allSettled([group.get('1', { signal: leaving.signal }), group.getMany(['2', '3'], { signal: leaving.signal })])
    leaving.abort()
    await gets
    expect((await figuresOf(node)).groups[0]).to.include({ failedGets: 0, failedAgo: 0 })
  })

  it('stops counting a dismissed member as missing, at all members', async () => {
    const cluster = await testCluster(3)
    const [first, second, third] = cluster.nodes as [StandaloneGroupcache, StandaloneGroupcache, StandaloneGroupcache]
    const missing = async (): Promise<number | undefined> => (await figuresOf(second)).news?.missing.length
    const { url } = await openAt(first, {})
    await cluster.kill(2)
    await until(async () => await missing() === 1)
    const dismiss = async (name: string): Promise<number> => (await fetch(`${url}/v1/members?name=${name}&id=${third.peerId.toString()}`, { method: 'DELETE' })).status
    expect([await dismiss('n'.repeat(256)), await dismiss('n2')]).to.deep.equal([400, 204])
    await until(async () => await missing() === 0, { what: 'nobody is missing at the other member' })
  })

  it('goes on missing a dead member when a script has come and gone', async () => {
    const cluster = await testCluster(2)
    const missing = async (): Promise<number | undefined> => (await figuresOf(cluster.nodes[0] as StandaloneGroupcache)).news?.missing.length
    await cluster.kill(1)
    await until(async () => await missing() === 1)
    await (await cluster.add({ weight: 0 })).stop()
    await until(() => cluster.nodes[0]?.members.length === 1)
    expect(await missing()).to.equal(1)
  })

  it('finds a member ready that listens nowhere', async () => {
    const node = await startNode({ listen: [], weight: 0 })
    const { url } = await openAt(node, {})
    expect((await fetch(`${url}/readyz`)).status).to.equal(200)
    await node.stop()
    expect((await fetch(`${url}/readyz`)).status).to.equal(503)
  })

  it('keeps waiting while the event loop of a member is late', async () => {
    const look = await aLook()
    const late = { ...look, members: look.members.map(member => ({ ...member, figures: { ...member.figures, delay: 700, uptime: 100_000 } })) }
    const blocked = { ...late, members: late.members.map(member => ({ ...member, findings: [{ level: 'warn' }] })), whole: { verdict: { ...look.whole.verdict, level: 'warn' } } }
    const { url } = await streaming([late, late, late, blocked].map(each => ['look', each]))
    expect((await command(['check', '--url', url])).code).to.equal(1)
  })

  it('keeps waiting while a member that has reported nothing is suspected', async () => {
    const look = await aLook()
    const suspected = { ...look, members: [...look.members, { name: 'frozen', state: 'suspect', findings: [{ level: 'note' }] }] }
    const silent = { ...look, whole: { verdict: { ...look.whole.verdict, level: 'warn' } } }
    const { url } = await streaming([suspected, suspected, silent].map(each => ['look', each]))
    expect((await command(['check', '--url', url])).code).to.equal(1)
  })

  it('fails for a stopped member whose HTTP server is still open', async () => {
    const node = await startNode()
    const { url } = await openAt(node, {})
    await node.stop()
    const { code, out } = await command(['check', '--lenient', '--url', url])
    expect([code, out.split('\n')[1]]).to.deep.equal([1, '- this member is stopped, but its HTTP server is still open.'])
  })

  it('does not wait forever for a silent stream', async () => {
    const { url } = await streaming([])
    const client = await clientOf({ flags: { url }, args: [] }, { env: {}, isTerminal: false, print () {}, signal: new AbortController().signal })
    expect(await rejection(client.events('/v1/cluster', 50).next())).to.include({ exitCode: 2, message: `${url} cannot be reached: no response within 0.05 s` })
  })

  it('sees ten steady minutes as a flat line', async () => {
    const rates = Array<number>(60).fill(100)
    const { url } = await streaming([['history', { at: rates.map((_, i) => i * 10_000), gets: rates, loads: rates }], ['look', await aLook()]])
    expect((await command(['top', '--count', '1', '--url', url])).out).to.include('█'.repeat(30))
  })

  it('does not report a removal if the server is not a member', async () => {
    const { url } = await HttpOrigin.start((_request, response) => { response.end('{}') })
    for (const verb of ['remove', 'owner']) {
      expect(await command([verb, 'users', '42', '--url', url])).to.deep.equal({ code: 2, out: '', err: `groupcache: ${url} is not the HTTP server of a groupcache member\n` })
    }
  })
})
