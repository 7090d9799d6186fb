// Decides who listens and whom to ask, from what the other members have said. Without clock or I/O.
//
// The ring cannot choose the listeners: a store is on it without following, and a client follows without being on it.

import { TICK } from './timing.ts'
import type { Member } from '../../../cache/model/types/group.ts'
import type { FeedStatus } from './ports.ts'

const LISTENERS = 2
/** How often a member is asked again that would be chosen, but was not willing. */
const UNWILLING_INTERVAL = 4 * TICK
const NOT_FOLLOWING: FeedStatus = { isFollowing: false, isWilling: false, isTrusted: false, isStalled: false }

export interface OpenQuestion {
  /** The member has stalled, or has taken too long. */
  isLate: boolean
}

interface PeerRecord {
  /** Undefined until it has been heard. */
  status?: FeedStatus
  heardAt: number
  /** When its first question in a row has failed. */
  silentSince?: number | undefined
  readonly questions: Set<OpenQuestion>
}

export function idOf (member: Member): string {
  return member.peerId.toString()
}

export class Roles {
  readonly #peers = new Map<string, PeerRecord>()
  readonly #ownStatus: () => FeedStatus
  readonly #maxLag: number
  /** Those that this process can ask, itself included, in the order in which they are chosen. */
  #members: readonly Member[] = []

  constructor (ownStatus: () => FeedStatus, maxLag: number) {
    this.#ownStatus = ownStatus
    this.#maxLag = maxLag
  }

  get others (): Member[] {
    return this.#members.filter(member => !member.self)
  }

  /** Owners of keys come first, and last a process that no other can ask because it has no address. */
  setMembers (members: readonly Member[]): void {
    const tierOf = (member: Member): number => member.weight > 0 ? 0 : member.multiaddrs.length > 0 ? 1 : 2
    this.#members = members.filter(member => member.self || member.multiaddrs.length > 0)
      .sort((a, b) => tierOf(a) - tierOf(b) || (idOf(a) < idOf(b) ? -1 : 1))
    const present = new Set(this.#members.map(idOf))
    for (const id of this.#peers.keys()) if (!present.has(id)) this.#peers.delete(id)
  }

  /** @returns a function to call when the question has an answer, or has failed */
  onQuestion (member: Member, question: OpenQuestion): () => void {
    const { questions } = this.#peerOf(idOf(member))
    questions.add(question)
    return () => { questions.delete(question) }
  }

  /** @param status - undefined if the member has no such feed */
  onStatus (id: string, status: FeedStatus | undefined, now: number): void {
    Object.assign(this.#peerOf(id), { status: status ?? NOT_FOLLOWING, heardAt: now, silentSince: undefined })
  }

  onSilence (member: Member, now: number): void {
    this.#peerOf(idOf(member)).silentSince ??= now
  }

  /** The members that should listen. One without an address listens only for itself, and only if it has to. */
  chosen (now: number): Member[] {
    return this.#members.filter(member => this.#isWilling(member, now))
      .filter((member, index) => index === 0 || member.multiaddrs.length > 0)
      .slice(0, LISTENERS)
  }

  /** Whether this process should have a stream. One that is no longer chosen stays until the others are trusted. */
  shouldListen (isListening: boolean, now: number): boolean {
    const chosen = this.chosen(now)
    if (chosen.some(member => member.self)) return true
    return isListening && !chosen.every(member => this.#isTrustedSince(member, now - 2 * TICK))
  }

  /** The members whose status is due. Those after the chosen ones are left out, so the cost does not grow. */
  due (now: number): Member[] {
    const lastChosen = this.chosen(now)[LISTENERS - 1]
    const end = lastChosen === undefined ? undefined : this.#members.indexOf(lastChosen) + 1
    return this.#members.slice(0, end).filter(member => {
      const { status, heardAt, questions } = this.#peerOf(idOf(member))
      const interval = status?.isWilling === false ? UNWILLING_INTERVAL : TICK / 2
      return !member.self && questions.size === 0 && now - heardAt >= interval
    })
  }

  /** The other members whose status is unknown, or from before this time. */
  unheardSince (time: number): Member[] {
    return this.others.filter(member => this.#peerOf(idOf(member)).heardAt <= time)
  }

  /** The members that probably have a proof, the best first. A listener that is late gives way to the other. */
  listeners (now: number): Member[] {
    const [late, prompt] = [true, false].map(isLate => this.#members.filter(
      member => this.#statusOf(member)?.isTrusted === true && this.#isLate(member) === isLate
    )) as [Member[], Member[]]
    return [...new Set([...prompt, ...late, ...this.chosen(now)])]
  }

  /** Whether some member may have a trusted stream. Silence is no refusal, unless it lasts for `maxLag`. */
  mayHaveTrusted (now: number): boolean {
    return this.#members.some(member => {
      const { isTrusted = true, isFollowing = true } = this.#statusOf(member) ?? {}
      // a silent member may have opened a stream since it was heard
      const isSilent = this.#peerOf(idOf(member)).silentSince !== undefined
      return (isTrusted || (isSilent && isFollowing)) && !this.#isLost(member, now)
    })
  }

  /** Whether the member has last said that its stream has stalled. */
  isStalled (member: Member): boolean {
    return this.#statusOf(member)?.isStalled === true
  }

  /** Whether a proof may still come. */
  mayProve (now: number): boolean {
    return this.chosen(now).length > 0 || this.mayHaveTrusted(now)
  }

  /** Whether another member is known to keep the deadline. */
  get hasOtherFollower (): boolean {
    return this.others.some(member => this.#statusOf(member)?.isFollowing === true)
  }

  /** Whether a stopping listener may go: a member that stays has been trusted since, or none wants to take over. */
  isRelieved (since: number, now: number): boolean {
    const willing = this.others.filter(member => this.#isWilling(member, now))
    return willing.length === 0 || willing.some(member => this.#isTrustedSince(member, since))
  }

  #peerOf (id: string): PeerRecord {
    return this.#peers.getOrInsertComputed(id, () => ({ heardAt: -Infinity, questions: new Set() }))
  }

  #statusOf (member: Member): FeedStatus | undefined {
    return member.self ? this.#ownStatus() : this.#peerOf(idOf(member)).status
  }

  /** A silent member keeps its place only if it has a trusted stream. */
  #isWilling (member: Member, now: number): boolean {
    const status = this.#statusOf(member)
    if (this.#peerOf(idOf(member)).silentSince === undefined) return status?.isWilling ?? true
    return status?.isWilling === true && status.isTrusted && !this.#isLost(member, now)
  }

  #isTrustedSince (member: Member, since: number): boolean {
    const { status, heardAt } = this.#peerOf(idOf(member))
    return status?.isTrusted === true && heardAt >= since
  }

  #isLate (member: Member): boolean {
    const { silentSince, questions } = this.#peerOf(idOf(member))
    return silentSince !== undefined || questions.values().some(({ isLate }) => isLate)
  }

  #isLost (member: Member, now: number): boolean {
    return now - (this.#peerOf(idOf(member)).silentSince ?? now) > this.#maxLag
  }
}
