// Routes the requests with which other members move values and ring positions to this one.

import { COPY, ESTABLISHED, GIVE, HEIR, HELD, SUCCEED } from '../rpc/messages/transfer.js'
import type { View } from '../cluster/view.js'
import type { CacheGroup } from '../read/cache-group.js'
import type { Answerers } from '../rpc/answerers.js'
import type { Keeper } from './keeper.js'
import type { Succession } from './succession.js'

export function handleTransfers (answerers: Answerers, { view, groups, keeper, succession }: {
  view: View
  groups: ReadonlyMap<string, CacheGroup<unknown>>
  keeper: Keeper
  succession: Succession
}): void {
  answerers
    .on(COPY, (peer, copies) => keeper.take(peer, copies, false))
    .on(GIVE, (peer, copies) => {
      view.checkMember(peer)
      return keeper.take(peer, copies, true)
    })
    .on(HELD, (peer, { group, ring, most }) => groups.get(group)?.heldFor(peer, ring, most) ?? [])
    .on(ESTABLISHED, (_peer, application) => succession.ageFor(application))
    .on(HEIR, (peer, weight) => {
      view.checkMember(peer)
      return succession.inherit(peer, weight)
    })
    .on(SUCCEED, (peer, place) => {
      view.checkMember(peer)
      return succession.succeed(peer, place)
    })
}
