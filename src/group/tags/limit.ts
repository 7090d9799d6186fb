// Keeps the tags of a value that is set within the limit of the wire format. Loads do so in loads/load-run.ts.

import { show } from '../../base/errors.js'
import { MAX_TAGS } from '../../util/constants.js'
import { ANY_TAG } from '../../util/reserved-tags.js'
import { warnOnce } from '../../util/warnings.js'

/** Returns the tags, or one reserved tag that stands for them if there are too many. */
export function limitedTags (group: string, tags: string[]): string[] {
  if (tags.length <= MAX_TAGS) return tags
  const problem = `has too many tags, ${tags.length} of at most ${MAX_TAGS}, so the removal of any tag removes it`
  warnOnce('GROUPCACHE_TOO_MANY_TAGS', `a value that is set in group ${show(group)} ${problem}`, group)
  return [ANY_TAG]
}
