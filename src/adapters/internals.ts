// The one interface through which adapters and tools reach below the public API of a member. Besides this file they
// import only the public API, and model/, runtime/ and stats/ of cache/. The test kit alone builds its own nodes.

import type { CacheService } from '../cache/service/service.ts'
import type { FunctionHandle } from '../functions/group.ts'
import type { SharedGroups } from '../functions/service.ts'
import type { Group } from '../cache/model/types/group.ts'
import type { Groupcache } from '../cache/model/types/groupcache.ts'

export { deleteSavedValues } from '../cache/transfer/folder/index.ts'
export { checkDiscovery } from '../cache/discovery/platforms.ts'
export { IS_COMMAND } from '../cache/service/settings.ts'
export { defaultListen, optionsOf } from '../cache/service/env-options.ts'
export { REPLACES, RESULT } from '../cache/service/groups/call-options.ts'
export { checkCallKey, spellingsOf } from '../functions/keys/encoding.ts'
export { aliasesOf } from '../functions/keys/spellings.ts'
export { MakerCaller } from '../functions/calls/caller.ts'
export {
  contextOption, inferenceOfClosure, warnOfInference, type Inference
} from '../functions/scopes/context-option.ts'
export { guardScopes } from '../functions/scopes/scope.ts'
export { HAS_BUILT_IN_LOADER } from '../functions/versions/release.ts'
export { handOverOnSignals, stopOrHandOverOnSignals } from '../cache/service/shutdown/stop-on-signals.ts'
export { builtInTypeOf, copyData, isBuiltInData } from '../cache/memory/codec/index.ts'
export { DEFAULT_LOAD_TIMEOUT, DEFAULT_MAX_BYTES, groupSettings } from '../cache/read/settings.ts'
export type { SourceContext } from '../cache/discovery/context.ts'
export type { MadeResult } from '../functions/calls/made-result.ts'
export type { Counted } from '../cache/read/gets/batch.ts'
export type { Channel } from '../cache/rpc/channel.ts'

/**
 * What a member has beyond its public interface. All of it is absent if an application passes its own implementation of
 * `Groupcache`. The member may come from another copy of this package, so these names have to stay.
 */
type MemberInternals = Partial<Pick<
  CacheService, 'openChannel' | 'lapses' | 'store' | 'isRunning' | 'hasJoined' | 'monitor' | 'feeds'
> & SharedGroups>

/** The view of a group that adapters hold. */
export type InternalGroup<V> = Group<V, undefined> & {
  /** The current call may be part of a `cache.write`. */
  readonly isInWrite?: boolean
  /** The call has the async context of a `cache.write` that has ended. */
  readonly isAfterWrite?: boolean
  /** For a call that takes several steps, and should count as one get. `countMiss`: it asks the database. */
  readonly steps?: FunctionHandle<V>['steps']
}

/** The view of a member that adapters hold. */
export type InternalCache = Groupcache & MemberInternals
