// Real members stop while the others remove and get.

import { expect } from 'chai'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { MAX_STANDSTILL } from '../../src/util/constants.js'
import { GroupcacheService } from '../../src/api/groupcache-service.js'
import { addressOf, keyOwnedBy, startCluster, stopNodes } from '../support/nodes.js'
import { until } from '../support/until.js'
import type { Server, Socket } from 'node:net'
import type { Group, StandaloneGroupcache } from '../../src/index.js'

describe('no call waits for the lease of a member that has stopped', () => {
  const servers: Server[] = []
  const sockets: Socket[] = []

  afterEach(async () => {
    for (const socket of sockets.splice(0)) socket.destroy()
    for (const server of servers.splice(0)) server.close()
    await stopNodes()
  })

  /** Stops a node. Then its address answers nothing, as that of a container which was taken away. */
  async function vanish (node: StandaloneGroupcache): Promise<void> {
    const port = Number(addressOf(node).split('/')[4])
    await node.stop()
    const server = createServer({ pauseOnConnect: true }, socket => { sockets.push(socket) }).listen(port, '127.0.0.1')
    servers.push(server)
    await once(server, 'listening')
  }

  const stops = {
    'where its address goes with it': vanish,
    'where its libp2p node goes on': (node: StandaloneGroupcache) => GroupcacheService.prototype.stop.call(node)
  }

  for (const [where, stop] of Object.entries(stops)) {
    it(where, async () => {
      const nodes = await startCluster(3, { log: false })
      const [leaving, ...staying] = nodes.map(node => node.group('g', { load: key => key })) as [Group<string>, ...Array<Group<string>>]
      const keys = nodes.map(({ name }) => keyOwnedBy(name, leaving))
      await leaving.getMany(keys)
      const state = { rounds: 0, longest: 0, isOver: false }
      const callers = Promise.all(staying.flatMap(group => keys.map(async key => {
        for (; !state.isOver; state.rounds++) {
          const begin = performance.now()
          await group.remove(key)
          expect(await group.get(key)).to.equal(key)
          state.longest = Math.max(state.longest, performance.now() - begin)
        }
      })))
      try {
        await stop(nodes[0] as StandaloneGroupcache)
        const { rounds } = state
        await Promise.race([callers, until(() => state.rounds > rounds + 100, { what: 'calls go on' })])
      } finally {
        state.isOver = true
        await callers
      }
      expect(state.longest).to.be.below(MAX_STANDSTILL)
    })
  }
})
