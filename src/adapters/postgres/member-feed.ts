// Attaches a follower to a member: it starts and stops with the member, and serves the calls of the application.

import { InvalidParametersError } from '@libp2p/interface'
import { notStarted } from '../../cache/model/errors.ts'
import { outside } from '../../cache/runtime/async/outside.ts'
import { MAX_TIMEOUT, setRealTimeout, type Clock } from '../../cache/runtime/time/clock.ts'
import { clearTimeout } from '../../cache/runtime/time/real-timers.ts'
import { deduplicated } from '../../cache/runtime/process/warnings.ts'
import { Follower } from './feed/follower.ts'
import type { Feed, FeedHost, FeedStats } from '../../cache/model/types/feed.ts'
import type { Groupcache } from '../../cache/model/types/groupcache.ts'
import type { FeedAnswer, FeedCluster, Database, FeedQuestion } from './feed/ports.ts'
import type { Catalog } from './schema/catalog.ts'
import type { RowsRead } from './types.ts'

interface FeedInit {
  readonly cache: Pick<Groupcache, 'peerId' | 'members' | 'ready' | 'removeByTag'>
  readonly host: FeedHost
  readonly clock: Clock
  readonly maxLag: number
  /** Called for each start of the member. */
  readonly connect: () => Database
}

/** @throws as `followPostgres` */
export async function attachFeed (init: FeedInit): Promise<MemberFeed> {
  const { host, connect } = init
  const database = connect()
  let feed: MemberFeed | undefined
  try {
    feed = new MemberFeed(init, database, await database.open(host.isEnabled))
    if (!host.add(feed)) {
      throw new InvalidParametersError('followPostgres: expected one call for each database, but this cache follows ' +
        'that database already, or a clone of it. For a clone, create a publication of another name')
    }
    await keepingAlive(feed.start())
    if (!host.isRunning) throw notStarted()
    return feed
  } catch (err) {
    if (feed !== undefined) host.delete(feed)
    await (feed?.stop() ?? database.close())
    throw err
  }
}

export class MemberFeed implements Feed {
  readonly id: string
  readonly #init: FeedInit
  readonly #warn: FeedHost['log']['warn']
  #follower: Follower

  constructor (init: FeedInit, database: Database, catalog: Catalog) {
    this.id = `${catalog.tag} ${database.setupId}`
    this.#init = init
    this.#warn = deduplicated(init.host.log.warn)
    this.#follower = this.#createFollower(database, catalog)
  }

  /** A process that has not met its cluster yet would remove all results, and the others would catch up with that. */
  async start (): Promise<void> {
    const follower = this.#follower
    await this.#init.cache.ready({ allowAlone: true }).finally(() => follower.start())
  }

  restart (): void {
    outside(() => {
      this.#follower = this.#createFollower(this.#init.connect(), this.#follower.catalog)
      // nobody awaits this start, so the follower reports a failure by its lapse
      this.start().catch(() => {})
    })
  }

  tags (rows: RowsRead): string[] {
    return this.#follower.tags(rows, this.#warn)
  }

  async write<T> (fn: () => T | PromiseLike<T>): Promise<T> {
    let result: T
    try {
      result = await fn()
    } catch (err) {
      // It may have committed. But in an outage all writes fail, and they must not remove what staleIfError serves.
      await keepingAlive(outside(() => this.#follower.tryToSync()))
      throw err
    }
    await this.sync('own')
    return result
  }

  sync (commit: 'own' | 'other'): Promise<void> {
    return keepingAlive(outside(() => this.#follower.sync(commit)))
  }

  answer (question: FeedQuestion): Promise<FeedAnswer> {
    return outside(() => this.#follower.answer(question))
  }

  onExpiry (tag: string): void {
    this.#follower.onExpiry(tag)
  }

  stats (): FeedStats {
    return this.#follower.stats()
  }

  leave (): Promise<void> {
    return keepingAlive(this.#follower.leave())
  }

  stop (): Promise<void> {
    return keepingAlive(this.#follower.stop())
  }

  #createFollower (database: Database, catalog: Catalog): Follower {
    const { cache, host, clock, maxLag } = this.#init
    const cluster: FeedCluster = {
      members: () => cache.members,
      ask: (member, question) => host.ask(member, this.id, question, maxLag),
      whenStalled: host.whenStalled,
      remove: tags => outside(() => cache.removeByTag(tags)),
      expire: tag => host.expireByTag(tag)
    }
    const { log, isEnabled } = host
    return new Follower({ self: cache.peerId.toString(), database, cluster, clock, maxLag, log, isEnabled }, catalog)
  }
}

/** The stream and the timers of a feed let a script end. A call that waits for them must not. */
function keepingAlive<T> (work: Promise<T>): Promise<T> {
  const timer = setRealTimeout(() => {}, MAX_TIMEOUT)
  return work.finally(() => { clearTimeout(timer) })
}
