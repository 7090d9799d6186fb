// Connects the values in a folder to a member of a cluster: to the members that it knows, the removals that it has
// heard of, and the keys that it owns.

import { SavedValues } from './saved-values.js'
import type { SentValue } from '../../store/group-memory.js'
import type { RingCore } from '../../cluster/ring-core.js'
import type { SavedValuesInit } from './saved-values.js'
import type { CacheGroup } from '../../read/cache-group.js'

export interface ValuesOfMemberInit extends Pick<
  SavedValuesInit,
  'self' | 'storage' | 'keys' | 'moment' | 'clock' | 'warn'
> {
  core: RingCore
  groups: ReadonlyMap<string, CacheGroup<unknown>>
  /** Whether this process has looked for other members wherever it can. */
  hasSearched: () => boolean
  /** Whether a group was only asked for by name, and may still be given its codec. */
  awaitsCodec: (group: string) => boolean
}

export function valuesOfMember ({ core, groups, hasSearched, awaitsCodec, ...init }: ValuesOfMemberInit): SavedValues {
  const { view, network, coherence } = core
  return new SavedValues({
    ...init,
    groups,
    others: () => view.others(),
    isDead: async id => await network.peer(id).touch() === 'dead',
    hasLooked: () => hasSearched() || view.others().length > 0,
    // a member that has ended meanwhile has reported nothing: the next check reads what it left in the folder
    hear: async (id, elapsed) => await coherence.catchUp.pull(id, elapsed) === true && !network.peer(id).isGone,
    holdSince: elapsed => { coherence.catchUp.holdSince(elapsed) },
    removals: () => coherence.heardOf(),
    isOwn: (key, group) => view.ringOf(group).owner(key) === init.self,
    mayTake: () => coherence.mayTakeOver(),
    take: (group, format, values, { heard, since }) => {
      const { takeOverCheck } = coherence
      const isCurrent = ({ key, tags }: SentValue): boolean =>
        takeOverCheck.remembersAll(since) &&
        takeOverCheck.hasOutlived(ticket => heard.has(ticket), group, key, tags)
      const server = groups.get(group)
      const taken = values.filter(isCurrent).map(value => server?.takeOver(value, format))
      // a codec without a format counts as the right one if it can decode a value
      return (
        taken.length === 0 ||
        taken.includes(true) ||
        (format !== '' && format === server?.format) ||
        awaitsCodec(group)
      )
    }
  })
}
