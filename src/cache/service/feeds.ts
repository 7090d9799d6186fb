// The feeds of a member: routes their questions, and stops and starts them with the member.

import { json } from '../memory/codec/index.ts'
import { EVERY_GROUP, namesOf, type Removal } from '../model/removal.ts'
import type { Feed, FeedHost, FeedStats } from '../model/types/feed.ts'
import type { Member } from '../model/types/group.ts'
import type { Channel, ChannelOptions } from '../rpc/channel.ts'
import type { Settings } from './settings.ts'

/** Every member opens this channel, or a store would create a group of its name. The name is part of the protocol. */
const CHANNEL = 'groupcache:feeds'

interface FeedRequest { readonly id: string, readonly question: unknown }
interface FeedResponse { readonly answer?: unknown }

interface FeedsInit extends Pick<FeedHost, 'log' | 'whenStalled'> {
  readonly settings: Pick<Settings, 'enabled' | 'maxWriteWait'>
  readonly isRunning: () => boolean
  readonly broadcast: (removals: readonly Removal[]) => Promise<void>
  readonly openChannel: (options: ChannelOptions<FeedRequest, FeedResponse>) => Channel<FeedRequest, FeedResponse>
}

export class Feeds implements FeedHost {
  readonly isEnabled: boolean
  readonly maxWriteWait: number | undefined
  readonly log: FeedHost['log']
  readonly whenStalled: FeedHost['whenStalled']
  readonly #init: FeedsInit
  readonly #feeds = new Map<string, Feed>()
  readonly #channel: Channel<FeedRequest, FeedResponse>
  /** The feeds that the last stop has ended. */
  #stopped: Feed[] = []

  constructor (init: FeedsInit) {
    this.isEnabled = init.settings.enabled
    this.maxWriteWait = init.settings.maxWriteWait
    this.log = init.log
    this.whenStalled = init.whenStalled
    this.#init = init
    this.#channel = init.openChannel({
      name: CHANNEL,
      codec: json(),
      handle: async ({ id, question }) => ({ answer: await this.#feeds.get(id)?.answer(question as never) }),
      hasAlternative: true
    })
  }

  get isRunning (): boolean {
    return this.#init.isRunning()
  }

  add (feed: Feed): boolean {
    return this.#feeds.getOrInsert(feed.id, feed) === feed
  }

  delete (feed: Feed): void {
    if (this.#feeds.get(feed.id) === feed) this.#feeds.delete(feed.id)
    this.#stopped = this.#stopped.filter(other => other !== feed)
  }

  async ask<Answer> (member: Member, id: string, question: unknown, timeout: number): Promise<Answer | undefined> {
    return (await this.#channel(member, { id, question }, timeout))?.answer as Answer | undefined
  }

  expireByTag (tag: string): Promise<void> {
    return this.#init.broadcast([{ kind: 'tag', group: EVERY_GROUP, tag, isExpiry: true }])
  }

  onExpiry (removal: Removal): void {
    // only feeds expire something in all groups
    if (removal.group !== EVERY_GROUP) return
    for (const tag of namesOf(removal)) for (const feed of this.#feeds.values()) feed.onExpiry(tag)
  }

  /** A member with caching turned off reports no feed, because it does not depend on one. */
  stats (): FeedStats[] {
    return this.isEnabled && this.isRunning ? Array.from(this.#feeds.values(), feed => feed.stats()) : []
  }

  restart (): void {
    for (const feed of this.#stopped.splice(0)) feed.restart()
  }

  async leave (): Promise<void> {
    await Promise.all(this.#feeds.values().map(feed => feed.leave()))
  }

  async stop (): Promise<void> {
    this.#stopped = [...this.#feeds.values()]
    await Promise.all(this.#stopped.map(feed => feed.stop()))
  }
}
