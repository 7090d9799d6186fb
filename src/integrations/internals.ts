// The one interface through which integrations reach below the public API. Besides this file they import only the
// public API and its types, errors and option checks (api/), general helpers (util/) and the tracing channels.

import { UnsupportedProtocolError } from '@libp2p/interface'
import type { GroupHandle } from '../api/group-handle.js'
import type { GroupcacheService } from '../api/groupcache-service.js'
import type { Groupcache } from '../base/types/groupcache.js'

export { isPresent } from '../membership/member-record.js'
export { sumOf } from '../observability/day.js'
export { NOTHING, RateSum, totalOf } from '../observability/rates.js'
export { isTooSmall, loaderTrouble } from '../observability/troubles.js'
export { HotKeys, MAX_SHOWN } from '../usage/hot-keys.js'
export { bytes } from '../store/codec/built-in.js'
export { deleteSavedValues } from '../transfer/folder/forget.js'
export type { Rates } from '../observability/rates.js'
export type { GroupFacts } from '../observability/troubles.js'
export type { Figures, GroupFigures, News } from '../rpc/wire/figures.js'

/** What every group has beyond its public interface. The Next.js handlers use it to reach each member. */
export type GroupInternals<V> = Pick<GroupHandle<V>, 'loadAt' | 'lapses'>

/**
 * What a member has beyond its public interface. The HTTP server uses it for the live page, and on stores. The member
 * may come from another copy of this package, so these names have to stay.
 */
export type MemberInternals = Pick<GroupcacheService,
  'figuresOf' | 'wideRemovals' | 'ownerOf' | 'dismiss' | 'setHttpAddress' | 'isRunning' | 'isStore' | 'refusesBytes' |
  'adjust'>

/** Used if an application passes its own implementation of `Groupcache`. */
const NO_INTERNALS: MemberInternals = {
  figuresOf: () => Promise.reject(new UnsupportedProtocolError('the cache reports no figures')),
  wideRemovals: () => [],
  ownerOf: () => undefined,
  dismiss () {},
  setHttpAddress () {},
  adjust () {},
  isRunning: false,
  isStore: false,
  refusesBytes: () => false
}

export function internalsOf (cache: Groupcache): MemberInternals {
  return 'figuresOf' in cache ? cache as GroupcacheService : NO_INTERNALS
}
