// Each mutation takes one safeguard out of the product, and names the scenario that fails without it.

import { mutations as firewalls } from './mutations/firewalls.ts'
import { mutations as folder } from './mutations/folder.ts'
import { mutations as loads } from './mutations/loads.ts'
import { mutations as mailbox } from './mutations/mailbox.ts'
import { mutations as overlaps } from './mutations/overlaps.ts'
import { mutations as quorum } from './mutations/quorum.ts'
import { mutations as removals } from './mutations/removals.ts'
import { mutations as transfers } from './mutations/transfers.ts'
import { mutations as writes } from './mutations/writes.ts'

export const MUTATIONS = [removals, writes, quorum, overlaps, loads, transfers, folder, firewalls, mailbox].flat()
