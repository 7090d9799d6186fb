// Each mutation takes one safeguard out of the product, and names the scenario that fails without it.

import { mutations as firewalls } from './mutations/firewalls.js'
import { mutations as folder } from './mutations/folder.js'
import { mutations as loads } from './mutations/loads.js'
import { mutations as overlaps } from './mutations/overlaps.js'
import { mutations as quorum } from './mutations/quorum.js'
import { mutations as removals } from './mutations/removals.js'
import { mutations as transfers } from './mutations/transfers.js'
import { mutations as writes } from './mutations/writes.js'

export const MUTATIONS = [removals, writes, quorum, overlaps, loads, transfers, folder, firewalls].flat()
