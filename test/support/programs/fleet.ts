// The processes of a generated program: complete members of a build, in virtual time.

import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
import { hash } from 'node:crypto'
import { eventually, sleep, type VirtualClock } from '../virtual-time.ts'
import { delayingNetwork, type OnMessage } from './network.ts'
import type { StandaloneService } from '../../../src/functions/standalone.ts'
import type { GroupcacheInit } from '../../../src/index.ts'
import type { MemoryNetwork } from '../../../src/adapters/testing/memory-network.ts'
import type { MemoryHost } from '../../../src/adapters/testing/memory-socket.ts'
import type { Build } from './build.ts'

export interface Member {
  readonly cache: StandaloneService
  readonly host: MemoryHost
}

/** Milliseconds after which members that know each other also know each other's groups. */
const ANNOUNCE_TIME = 1_500
const SILENT = { info () {}, warn () {} }

export class Fleet {
  readonly members = new Set<Member>()
  readonly #build: Build
  readonly #clock: VirtualClock
  readonly #network: MemoryNetwork
  /** The hosts of the next members to start. */
  readonly #reserved: MemoryHost[] = []

  constructor (build: Build, clock: VirtualClock, onMessage: OnMessage) {
    this.#build = build
    this.#clock = clock
    this.#network = delayingNetwork(build, onMessage)
  }

  /** Gives the next `count` members each other's addresses, so that they all dial each other. */
  reserveHosts (count: number): void {
    for (let i = 0; i < count; i++) this.#reserved.push(this.#network.addHost(0))
  }

  /** Resolves when `createGroupcache` would: the member has not met the others yet. */
  async start (init: GroupcacheInit): Promise<Member> {
    const { buildStandalone, bootstrap, networkTransport, INIT_OPTIONS } = this.#build
    // commits before 1.0 may lack an option
    const options = Object.fromEntries(Object.entries(init).filter(([name]) => INIT_OPTIONS.includes(name)))
    const host = this.#reserved.shift() ?? this.#network.addHost(0)
    const seeds = [...Array.from(this.members, member => member.host), ...this.#reserved].map(({ address }) => address)
    const identity = generateKeyPairFromSeed('Ed25519', hash('sha256', String(Math.random()), 'buffer'))
    const cache = await this.#clock.pausedDuring(identity.then(privateKey => buildStandalone({
      init: { cluster: 'test', log: SILENT, discovery: seeds.length > 0 ? [bootstrap(seeds)] : [], ...options },
      addresses: { listen: [host.address], announce: [] },
      transport: networkTransport(this.#network, host),
      privateKey
    })))
    const member = { cache, host }
    this.members.add(member)
    await cache.start()
    await cache.ownersFound()
    return member
  }

  /** Lets time pass until all members know each other. */
  async settle (): Promise<void> {
    const { size } = this.members
    await eventually(() =>
      this.members.values().every(({ cache }) => !cache.isJoining && cache.members.length === size))
    await sleep(ANNOUNCE_TIME)
  }

  stop (member: Member): Promise<void> {
    return this.#end(member, member.cache.stop())
  }

  /** Ends a member as SIGKILL does. */
  kill (member: Member): Promise<void> {
    const sockets = this.#network.remove(member.host)
    const killed = member.cache.kill()
    for (const socket of sockets) socket.abort(new Error('the process was killed'))
    return this.#end(member, killed)
  }

  async #end (member: Member, ended: Promise<void>): Promise<void> {
    this.members.delete(member)
    // after libp2p has stopped, the member waits for real timers
    await Promise.race([ended, new Promise(resolve => { member.cache.libp2p.addEventListener('stop', resolve) })])
    await this.#clock.pausedDuring(ended)
  }
}
