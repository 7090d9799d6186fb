// News of members, sent to all of them by gossipsub: one topic per cluster, each message one member record.

import { PROTOCOL_VERSION } from '../util/constants.js'
import { decodeRecord, encodeRecord } from './wire/record-codec.js'
import type { MemberRecord } from '../membership/member-record.js'
import type { GossipSub, GossipsubMessage } from '@libp2p/gossipsub'
import type { Logger } from '@libp2p/interface'

interface NewsTopicInit {
  pubsub: GossipSub
  topic: string
  /** @param author - the peer that signed the news, whoever passed it on */
  onNews: (author: string, news: MemberRecord) => void
  log: Logger
}

export class NewsTopic {
  readonly #init: NewsTopicInit

  constructor (init: NewsTopicInit) {
    this.#init = init
  }

  start (): void {
    this.#init.pubsub.addEventListener('gossipsub:message', this.#onMessage)
    this.#init.pubsub.subscribe(this.#init.topic)
  }

  stop (): void {
    this.#init.pubsub.removeEventListener('gossipsub:message', this.#onMessage)
    this.#init.pubsub.unsubscribe(this.#init.topic)
  }

  /** Best effort: tables are exchanged as well. */
  publish (news: MemberRecord): void {
    const { pubsub, topic, log } = this.#init
    pubsub.publish(topic, encodeRecord(news)).catch((err: unknown) => {
      // nobody listens yet, or the node is stopping
      log('could not publish news - %e', err)
    })
  }

  readonly #onMessage = (event: CustomEvent<GossipsubMessage>): void => {
    const { msg } = event.detail
    if (msg.topic !== this.#init.topic) return
    const news = decodeRecord(msg.data)
    if (news === undefined || msg.type !== 'signed') {
      this.#init.log.error('ignoring a message on %s that is no signed member record', msg.topic)
      return
    }
    this.#init.onNews(msg.from.toString(), news)
  }
}

export function newsTopicOf (cluster: string): string {
  return `/groupcache/${encodeURIComponent(cluster)}/news/${PROTOCOL_VERSION}`
}
