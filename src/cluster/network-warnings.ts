// Warns of network problems, naming members and addresses, for an operator who has only the default log.

import { warnByNode, warningOf } from '../api/errors.js'
import type { Emit } from '../api/errors.js'

/** A member, and where it is tried. */
export interface Party { readonly name: string, readonly address?: string | undefined }

/** The most warnings of one kind. Further ones usually have the same cause. */
const MAX_SAID = 16

/** Each warning is given once for each member that it is about. `node --disable-warning=<code>` silences a kind. */
export class NetworkWarnings {
  readonly #self: string
  readonly #emit: Emit
  /** The members or addresses already warned about, by warning code. */
  readonly #said = new Map<string, Set<string>>()

  /** @param self - this node's name */
  constructor (self: string, emit: Emit = warnByNode) {
    this.#self = self
    this.#emit = emit
  }

  /** This node cannot reach `other`, though `via` can. */
  apart (other: Party, via: Party): void {
    this.#once(
      'GROUPCACHE_MEMBERS_APART',
      other.name,
      `${this.#self} cannot reach ${at(other)}, though ${via.name} can: look for a firewall, a proxy or a route between the two; until then, what they ask each other goes through ${via.name}`
    )
  }

  /** Large packets between this node and a member are lost, and small ones are not. */
  largeLost (other: Party): void {
    this.#once(
      'GROUPCACHE_LARGE_PACKETS_LOST',
      other.name,
      `large packets between ${this.#self} and ${at(other)} are lost, though small ones arrive: look for an MTU that is too large, of an overlay network or a VPN; until then, what either has is loaded elsewhere for the other`
    )
  }

  /** A peer speaks protocol 1.0 or 1.1. Only the first such peer is named. */
  outdated (name: string): void {
    const message = `${this.#self} refuses ${name}, whose release of groupcache is too old: ` +
      'upgrade all members to commit 34048f29 (version 0.1.0) first, and then to this version'
    this.#once('GROUPCACHE_MEMBER_TOO_OLD', '', message)
  }

  /** An address leads to any of several members. */
  shared (address: string, members: readonly Party[]): void {
    this.#once(
      'GROUPCACHE_SHARED_ADDRESS',
      address,
      `${address} leads to several members, such as ${members.map(({ name }) => name).join(' and ')}, and it is chance which of them find each other, and when: discover members by addresses of their own, in Kubernetes by a headless service (\`clusterIP: None\`), in docker swarm by \`tasks.NAME\``
    )
  }

  #once (code: string, about: string, message: string): void {
    const said = this.#said.get(code) ?? new Set()
    this.#said.set(code, said)
    if (said.has(about) || said.size >= MAX_SAID) return
    said.add(about)
    this.#emit(message, warningOf(code))
  }
}

function at ({ name, address }: Party): string {
  return address === undefined ? name : `${name} at ${address}`
}
