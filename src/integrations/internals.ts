// The one interface through which integrations reach below the public API of a member. Besides this file they import
// only the public API, base/, util/ and the pure rules in usage/. The test kit alone builds its nodes from api/.

import type { GroupcacheService } from '../api/groupcache-service.js'
import type { GroupHandle } from '../api/group-handle.js'
import type { Group } from '../base/types/group.js'
import type { Groupcache } from '../base/types/groupcache.js'

export { deleteSavedValues } from '../transfer/folder/index.js'
export { IS_COMMAND, checkDiscovery } from '../api/settings.js'
export { defaultListen, optionsOf } from '../api/env-options.js'
export { checkCallKey, spellingsOf } from '../api/memoize-key.js'
export { copyOf } from '../api/memoize-arguments.js'
export { handOverOnSignals } from '../api/stop-on-signals.js'
export { groupSettings } from '../group/settings.js'
export type { SourceContext } from '../discovery/context.js'
export type { Counted } from '../group/gets/batch.js'
export type { Channel } from '../rpc/channel.js'

/**
 * What a member has beyond its public interface. All of it is absent if an application passes its own implementation of
 * `Groupcache`. The member may come from another copy of this package, so these names have to stay.
 */
type MemberInternals = Partial<Pick<
  GroupcacheService, 'openChannel' | 'lapses' | 'store' | 'isRunning' | 'hasJoined' | 'monitor'
>>

/** The view of a group that integrations hold. */
export type InternalGroup<V> = Group<V, undefined> & {
  /** The current call may be part of a `cache.write`. */
  readonly isInWrite?: boolean
  /** It has the async context of a `cache.write` that has ended. */
  readonly isAfterWrite?: boolean
  /** For a call that takes several steps, and should count as one get. `countMiss`: it asks the database. */
  readonly steps?: GroupHandle<V>['steps']
}

/** The view of a member that integrations hold. */
export type InternalCache = Groupcache & MemberInternals
