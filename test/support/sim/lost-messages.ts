// Loses chosen messages between members.

import { ConnectionLostError } from '../../../src/base/errors.js'
import { MemberStates } from '../../../src/membership/member-states.js'
import { patch } from '../patch.js'
import type { SimNode } from './sim-node.js'

/** How many messages of each kind are still to be lost. */
export interface ClaimLosses {
  requests: number
  answers: number
  /** Messages that deliver the value of a claim, or release it. */
  results: number
}

/** Resets the request streams between two members. Their connection stays open. */
export function breakStreams (node: SimNode, other: SimNode): void {
  node.core.network.peer(other.id).endStreams(new ConnectionLostError('the stream was reset'))
}

/** Loses the next messages about claims between an owner and a claimant. The returned counts go down with each loss. */
export function loseClaimMessages (owner: SimNode, claimant: SimNode, losses: Partial<ClaimLosses>): ClaimLosses {
  const left = { requests: 0, answers: 0, results: 0, ...losses }
  const lose = (kind: keyof ClaimLosses, holder: string): boolean => {
    if (holder !== claimant.id || left[kind] === 0) return false
    left[kind]--
    breakStreams(owner, claimant)
    return true
  }
  const claims = owner.cacheGroup.claims
  const [grant, settle] = [claims.grant.bind(claims), claims.settle.bind(claims)]
  claims.grant = async (key, holder, ...rest) => {
    if (lose('requests', holder)) return 'look again'
    const id = await grant(key, holder, ...rest)
    lose('answers', holder)
    return id
  }
  claims.settle = (id, holder, made) => !lose('results', holder) && settle(id, holder, made)
  return left
}

/** Makes every member ignore the records that `node` sends about itself. @returns what undoes it */
export function loseRecordsOf (node: SimNode): () => void {
  return patch(MemberStates, 'applyOwn', applyOwn => function (this: MemberStates, record) { return record.id !== node.id && applyOwn.call(this, record) })
}
