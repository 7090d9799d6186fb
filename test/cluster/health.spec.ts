// What an operator is told who is called at night: the verdict of the live page, while callers ask a cluster that something happens to.

import { expect } from 'chai'
import { setTimeout as pause } from 'node:timers/promises'
import { closeServers, events, openAt } from '../support/http-servers.js'
import { stopClusters, testCluster } from '../support/clusters.js'
import type { GroupOptions, StandaloneGroupcache } from '../../src/index.js'
import type { ClusterSnapshot } from '../../src/integrations/http-server/dashboard/snapshot.js'
import type { TestCluster } from '../../src/integrations/testing/index.js'

/** Members whose callers ask all the time, and what the page of the first one says. */
class Night {
  readonly cluster: TestCluster
  /** What was said of the group, in its order, without its numbers. On a machine that has too much to do other things may be said as well. */
  readonly said: string[] = []
  readonly #watched: ReturnType<typeof events>
  readonly #asking: NodeJS.Timeout
  #gets = 0

  private constructor (cluster: TestCluster, url: string, keyOf: (get: number) => string) {
    this.cluster = cluster
    this.#watched = events(`${url}/v1/cluster`)
    const ask = (node: StandaloneGroupcache): void => {
      const group = groups.get(node)
      // those that fail are what the page is to tell of
      for (let i = 0; i < 20; i++) group?.get(keyOf(this.#gets++)).catch(() => {})
    }
    this.#asking = setInterval(() => { for (const node of cluster.nodes) ask(node) }, 50)
  }

  static async begin (options: GroupOptions<string>, keyOf: (get: number) => string): Promise<Night> {
    const cluster = await testCluster(3, { setup: node => { groups.set(node, node.group('users', options)) } })
    const { url } = await openAt(cluster.nodes[0]!, {})
    return new Night(cluster, url, keyOf)
  }

  /** The next look at the cluster for which `isIt` holds. */
  async until (isIt: (look: ClusterSnapshot) => boolean): Promise<ClusterSnapshot> {
    for (;;) {
      const look = await this.#watched.next('look') as ClusterSnapshot
      for (const reason of look.whole.verdict.reasons) if (reason.includes('users') && this.said.at(-1) !== reason) this.said.push(reason)
      if (isIt(look)) return look
    }
  }

  async looks (count: number): Promise<ClusterSnapshot> {
    let left = count
    return this.until(() => --left === 0)
  }

  end (): void {
    clearInterval(this.#asking)
    this.#watched.end()
  }
}

const groups = new WeakMap<StandaloneGroupcache, { get (key: string): Promise<string> }>()

describe('a night on call', function () {
  this.timeout(300_000)
  let night: Night | undefined
  afterEach(async () => {
    night?.end()
    await closeServers()
    await stopClusters()
  })

  it('is quiet with one bad record in a thousand gets; when the database is down the page says so within five seconds, once, and why', async () => {
    let isDown = false
    const load = async (key: string): Promise<string> => {
      await pause(2)
      if (isDown) throw new Error('connect ECONNREFUSED')
      if (key.startsWith('bad')) throw new Error('no such user')
      return key
    }
    night = await Night.begin({ load, ttl: 1_000 }, get => get % 1_000 === 0 ? `bad ${get % 7}` : `${get % 300}`)
    await night.looks(6)
    expect(night.said).to.deep.equal([])
    isDown = true
    let looks = 0
    const { whole: { verdict } } = await night.until(({ whole }) => ++looks > 0 && whole.verdict.level === 'bad')
    // one a second, unless the machine has too much to do
    expect(looks).to.be.at.most(5)
    expect(verdict.reasons[0]).to.match(/users.*: connect ECONNREFUSED$/)
    expect(verdict.help[0]?.advice).to.include('the database')
    isDown = false
    looks = 0
    await night.until(({ whole }) => ++looks > 0 && whole.verdict.level === 'well')
    expect(looks).to.be.at.most(30)
  })

  it('has a group that loads again what it drops', async () => {
    night = await Night.begin({ load: key => key.padEnd(2_000), maxBytes: 100_000, hot: false }, get => `${get % 1_000}`)
    await night.until(() => night?.said.length === 1)
    expect(night.said[0]).to.match(/^users has too little memory: [\d,.]+ values per second are evicted and loaded again$/)
    // each member has to answer in time for the same look
    await night.until(({ whole: { groups: [group] } }) => group?.maxBytes === 300_000)
  })

  it('has a member that dies, is missing until another one replaces it, and a deploy in which nothing is wrong', async () => {
    night = await Night.begin({ load: key => key }, get => `${get % 300}`)
    await night.looks(3)
    await night.cluster.kill(2)
    const isMissing = ({ whole }: ClusterSnapshot): boolean => whole.verdict.reasons.includes('n2 died and is not back: 2 of 3 members are up')
    await night.until(isMissing)
    await night.cluster.add()
    await night.until(look => !isMissing(look) && look.members.every(({ isMissing }) => !isMissing))
    for (const index of [1, 3]) {
      await night.cluster.stop(index)
      await night.cluster.add()
    }
    const { whole } = await night.until(({ whole }) => whole.marks.some(({ kind }) => kind === 'deploy'))
    expect(night.said).to.deep.equal([])
    expect(whole.marks.filter(({ kind }) => kind === 'leave' || kind === 'join')).to.deep.equal([])
  })
})
