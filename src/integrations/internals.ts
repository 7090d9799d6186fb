// The one interface through which integrations reach below the public API of a member. Besides this file they import
// only the public API, base/, util/ and the pure rules in usage/. The test kit alone builds its nodes from api/.

import type { GroupcacheService } from '../api/groupcache-service.ts'
import type { GroupHandle } from '../api/group-handle.ts'
import type { Group } from '../base/types/group.ts'
import type { Groupcache } from '../base/types/groupcache.ts'

export { deleteSavedValues } from '../transfer/folder/index.ts'
export { IS_COMMAND, checkDiscovery } from '../api/settings.ts'
export { defaultListen, optionsOf } from '../api/env-options.ts'
export { RESULT } from '../api/call-options.ts'
export { checkCallKey, spellingsOf } from '../api/memoize-key.ts'
export { HAS_BUILT_IN_LOADER } from '../api/release.ts'
export { handOverOnSignals } from '../api/stop-on-signals.ts'
export { builtInTypeOf, copyData, isBuiltInData } from '../memory/codec/index.ts'
export { groupSettings } from '../group/settings.ts'
export type { SourceContext } from '../discovery/context.ts'
export type { MadeResult } from '../api/made-result.ts'
export type { Counted } from '../group/gets/batch.ts'
export type { Channel } from '../rpc/channel.ts'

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
  /** The call has the async context of a `cache.write` that has ended. */
  readonly isAfterWrite?: boolean
  /** For a call that takes several steps, and should count as one get. `countMiss`: it asks the database. */
  readonly steps?: GroupHandle<V>['steps']
}

/** The view of a member that integrations hold. */
export type InternalCache = Groupcache & MemberInternals
