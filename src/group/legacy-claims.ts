// Turns with members of version 0.3, which call them claims. Such a member first makes a get that runs no loader, and
// asks for the turn in a request of its own. Delete this file with protocol 1.4.

import { PeerUnreachableError } from '../base/errors.js'
import { CLAIM, CLAIM_FOR, SETTLE, type ClaimAnswer } from '../rpc/messages/read.js'
import { Cancellation } from '../util/cancellation.js'
import type { Answerers } from '../rpc/answerers.js'
import type { Turn } from '../rpc/turns.js'
import type { Flight } from './flights.js'
import type { GroupState } from './group-state.js'
import type { Loads } from './loads.js'

/** Counts the claims that this process has asked for, to number them. */
let claimsAsked = 0

/** Answers the claims of legacy members. */
export function handleClaims (
  answerers: Answerers, groupOf: (name: string) => GroupState<unknown> & { loading: Loads<unknown> }
): void {
  for (const kind of [CLAIM, CLAIM_FOR as typeof CLAIM]) {
    answerers.on(kind, async (asker, { group: name, key, purpose = 'lock' }, stream) => {
      const group = groupOf(name)
      await group.resync(group.clock.now())
      return new Promise<ClaimAnswer>(resolve => {
        group.loading.load({
          key,
          asker,
          caller: new Cancellation(),
          done: () => { resolve('look again') },
          isHedge: purpose === 'hedge',
          mode: purpose === 'lock' ? 'lock' : 'renew',
          onTurn: turn => {
            resolve(stream.turns.add(key, turn, group.host.random(), group.settings.loadTimeout) ?? 'look again')
          }
        })
      })
    })
  }
}

/**
 * Asks a legacy member for the turn of a get that has found nothing there.
 * @returns undefined if the get has to ask again
 */
export async function claimAt<V> (group: GroupState<V>, member: string, get: Flight): Promise<Turn | undefined> {
  const { name, peers, host } = group
  const { key } = get
  const peer = peers.network.peer(member)
  const { lease } = peer
  const log = (err: unknown): 'no' => {
    host.log('the outcome of a claim could not be reported - %e', err)
    return 'no'
  }
  const turnOf = (grant: ClaimAnswer): Turn | undefined => {
    if (grant === 'look again') return undefined
    const { id, hasStale } = grant
    const release = (): void => { peer.call(SETTLE, { group: name, id }).catch(log) }
    const settle: Turn['settle'] = made => {
      if (made.isUncacheable !== true) return peer.call(SETTLE, { group: name, id, made }).catch(log)
      release()
      // a value that must not be kept still supersedes the stale one
      if (hasStale && !get.isDetached && group.mayAnswerStale) {
        peers.removals.remove({ kind: 'keys', group: name, keys: [key] }).catch(log)
      }
      return 'no'
    }
    return { grantor: member, lease, hasStale, isRetry: false, settle, release }
  }
  const purpose = get.kind === 'lock' ? 'lock' : get.isHedge ? 'hedge' : 'make'
  const asking = peer.call(CLAIM_FOR, { group: name, key, number: ++claimsAsked, purpose }).then(turnOf)
  const turn = await (purpose === 'make' ? group.unlessStalled(member, asking) : asking)
  if (turn !== 'stalled') return turn
  asking.then(late => late?.release(), log)
  throw new PeerUnreachableError(member, 'it has stalled')
}
