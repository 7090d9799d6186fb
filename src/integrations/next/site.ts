// The state that the handlers of one process share: Next.js makes a new handler for each request.

import { Entries } from './entries.js'
import { Revalidations } from './revalidations.js'
import type { Groupcache, GroupcacheInit } from '../../api/types/groupcache.js'
import type { BuildSite } from './build-site.js'

export class Site {
  readonly entries: Entries
  readonly revalidations: Revalidations

  /** @param init - `maxBytes`: the memory limit for entries */
  constructor (cache: Groupcache, init: Pick<GroupcacheInit, 'maxBytes'> = {}) {
    this.revalidations = new Revalidations(cache)
    this.entries = new Entries(cache, this.revalidations, init)
  }
}

/** Returns undefined before `startMember()`. */
export type CurrentSite = () => Site | BuildSite | undefined
