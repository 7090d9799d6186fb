// What the HTTP server of one member tells of its whole cluster, while somebody looks.

import { expect } from 'chai'
import { closeServers, events, openAt } from '../support/http-servers.js'
import { stopClusters, testNodes } from '../support/clusters.js'
import { startNode, stopNodes } from '../support/nodes.js'
import { until } from '../support/until.js'
import type { GroupcacheService } from '../../src/api/groupcache-service.js'
import type { ClusterSnapshot } from '../../src/integrations/http-server/dashboard/snapshot.js'

describe('the cluster monitor of an HTTP server', () => {
  afterEach(async () => {
    await closeServers()
    await stopClusters()
    await stopNodes()
  })

  it('reports the name and the display name of a member that was given no name', async () => {
    const cache = await startNode()
    const watched = events(`${(await openAt(cache, {})).url}/v1/cluster`)
    const look = await watched.next('look') as ClusterSnapshot
    watched.end()
    for (const each of [look, look.members[0]]) expect(each).to.include({ name: String(cache.peerId), displayName: cache.displayName })
  })

  it('reports what all members do, what they have of a key, and what was removed', async () => {
    const nodes = await testNodes(3)
    const groups = nodes.map(cache => cache.group<string>('users', {
      load: (id, { setTags }) => {
        setTags(['all'])
        if (id === 'bad') throw new Error('no such user')
        return `user ${id}`
      }
    }))
    const { url } = await openAt(nodes[0]!, { groups: { users: groups[0]! }, showValues: true })
    const watched = events(`${url}/v1/cluster`)
    const next = async (isIt: (look: ClusterSnapshot) => boolean): Promise<ClusterSnapshot> => {
      for (;;) {
        await Promise.all(groups.map(group => group.getMany(['1', '2', '3'])))
        const look = await watched.next('look') as ClusterSnapshot
        if (isIt(look)) return look
      }
    }
    // not one of the gets is of the member that tells of them
    const { members, whole } = await next(({ whole: { hottest, groups } }) => hottest[0]?.copies === 2 && groups[0]?.copies === 6)
    expect(members.map(({ name, figures }) => [name, figures?.version])).to.deep.equal([['n0', '0.3.0'], ['n1', '0.3.0'], ['n2', '0.3.0']])
    expect(members.every(({ figures }) => (figures?.gets ?? 0) > 0)).to.equal(true)
    expect(whole.rates.gets).to.be.closeTo(members.reduce((sum, { figures }) => sum + (figures?.gets ?? 0), 0), 1e-6)
    expect(whole.groups.map(({ name, items, copies }) => [name, items, copies])).to.deep.equal([['users', 3, 6]])
    for (const { key, owner } of whole.hottest) expect(owner, key).to.equal(groups[0]!.owner(key).name)

    const found = await (await fetch(`${url}/v1/users:look?key=2`)).json() as { cachedAt: unknown[], held: { tags: string[], ttl: null, where: string }, value: { text: string } }
    expect([found.cachedAt.length, found.held.where, found.held.tags, found.held.ttl, found.value.text]).to.deep.equal([3, 'main', ['all'], null, '"user 2"'])
    expect(await (await fetch(`${url}/v1/users:keys?prefix=2`)).json()).to.deep.equal({ keys: ['2'], hasMore: false })

    await groups[1]!.removeByTag('all')
    await groups[2]!.get('bad').catch(() => {})
    const after = await next(({ whole: { marks, groups } }) => marks.length > 0 && groups[0]?.failure !== '')
    expect([after.whole.marks[0]?.kind, after.whole.marks[0]?.name, after.whole.groups[0]?.failure]).to.deep.equal(['tag', 'all', 'no such user'])
    watched.end()
  })

  it('asks the others only while it has a subscriber', async () => {
    const nodes = await testNodes(2)
    const { url } = await openAt(nodes[0]!, {})
    const asked: string[] = []
    const asker = (nodes[0] as unknown as GroupcacheService).monitor
    const ask = asker.figuresOf.bind(asker)
    asker.figuresOf = (id, question) => {
      asked.push(id)
      return ask(id, question)
    }
    await fetch(`${url}/v1/events`).then(({ body }) => body?.cancel())
    expect(asked).to.deep.equal([])
    const watched = events(`${url}/v1/cluster`)
    await watched.next('look')
    expect(new Set(asked).size).to.equal(2)
    watched.end()
    const isQuiet = async (): Promise<boolean> => {
      const before = asked.length
      await new Promise(resolve => { setTimeout(resolve, 1_200) })
      return asked.length === before
    }
    await until(isQuiet)
  })

  it('shows each hot key with its own size when their order changes, and a member is late', async () => {
    const [node] = await testNodes(1)
    const group = node!.group<string>('users', { load: key => key })
    await group.setMany([['small', 'x'], ['large', 'x'.repeat(10_000)]])
    const { url } = await openAt(node!, { groups: { users: group } })
    const asker = (node as unknown as GroupcacheService).monitor
    const ask = asker.figuresOf.bind(asker)
    let order = ['small', 'large']
    let late: PromiseWithResolvers<void> | undefined
    asker.figuresOf = async (id, question) => {
      await late?.promise
      // the first answer with sizes changes the order, and is the last one in time
      if (question.keys.length > 0) [order, late] = [['large', 'small'], Promise.withResolvers()]
      return { ...await ask(id, question), hottest: order.map((key, i) => ({ group: 'users', key, rate: 2 - i })) }
    }
    const watched = events(`${url}/v1/cluster`)
    const next = async (): Promise<ClusterSnapshot['whole']['hottest']> => (await watched.next('look') as ClusterSnapshot).whole.hottest
    let hottest = await next()
    while (hottest[0]?.key !== 'large') hottest = await next()
    // the answer counts for two seconds
    for (; hottest.length > 0; hottest = await next()) {
      expect(hottest.map(({ key, bytes }) => [key, (bytes ?? 0) > 10_000])).to.deep.equal([['large', true], ['small', false]])
    }
    watched.end()
    late?.resolve()
  })

  it('restarts for the next subscriber after a failure', async () => {
    const [node] = await testNodes(1)
    const { url } = await openAt(node!, {})
    const broken = (node as unknown as GroupcacheService).monitor as unknown as { wideRemovals?: () => never }
    broken.wideRemovals = () => { throw new Error('broken') }
    const first = events(`${url}/v1/cluster`)
    expect(await first.next('failed')).to.equal('broken')
    delete broken.wideRemovals
    const second = events(`${url}/v1/cluster`)
    expect(await second.next('look')).to.have.property('members')
    for (const each of [first, second]) each.end()
  })

  it('reports what it can of a value that it may not show, and of a key that nobody has', async () => {
    const [node] = await testNodes(1)
    const { url } = await openAt(node!, {})
    await fetch(`${url}/v1/default/k`, { method: 'PUT', body: 'secret', headers: { 'cache-control': 'max-age=60' } })
    const look = async (key: string): Promise<Record<string, unknown>> => await (await fetch(`${url}/v1/default:look?key=${key}`)).json() as Record<string, unknown>
    expect(JSON.stringify(await look('k'))).to.not.include('secret')
    expect((await look('k')).held).to.include({ where: 'main' })
    expect(await look('none')).to.deep.include({ cachedAt: [], held: null })
    expect((await fetch(`${url}/v1/default:expire`, { method: 'POST', body: JSON.stringify({ key: 'k' }) })).status).to.equal(204)
    expect((await fetch(`${url}/v1/default/k`)).status).to.equal(404)
  })
})
