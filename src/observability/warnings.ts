// Problems that an operator must see even without a log. Each is a Node warning, emitted once per process.
// `node --disable-warning=<code>` silences a warning.

import { isLoopback } from '../transport/ip-ranges.js'
import { multiaddr } from '@multiformats/multiaddr'
import { HandshakeRefusedError, show, warningOf } from '../api/errors.js'
import type { Emit, NameTakenError } from '../api/errors.js'

export class Warnings {
  readonly #emit: Emit
  readonly #said = new Set<string>()

  constructor (emit: Emit) {
    this.#emit = emit
  }

  /** Warns that anybody who can reach this node can join. Silent if the node listens on loopback only. */
  openDoor (listen: readonly string[]): void {
    const open = listen.filter(isOpen)
    if (open.length > 0) {
      this.#once(
        'GROUPCACHE_NO_SECRET',
        `anybody who can reach ${open.join(', ')} can join this cache, read it and change it: give all nodes the same \`secret\``
      )
    }
  }

  /** A node with a wrong secret would otherwise stay alone without a word. @returns the refusal in `err`, if any */
  refusal (err: unknown): HandshakeRefusedError | undefined {
    const errors: unknown[] = err instanceof AggregateError ? err.errors : [err]
    const refused = errors.find(each => each instanceof HandshakeRefusedError)
    if (refused !== undefined) this.#once('GROUPCACHE_HANDSHAKE_REFUSED', refused.message)
    return refused
  }

  /** A node whose name another live process has owns nothing, which shows nowhere else. */
  takenName ({ message }: NameTakenError): void {
    this.#once('GROUPCACHE_NAME_TAKEN', message)
  }

  /** Two applications without a cluster name are in reach of each other. */
  otherApplication (own: string | undefined, other: string): void {
    this.#once(
      'GROUPCACHE_OTHER_APPLICATION',
      `a cache of another application, ${show(other)}, is in reach of this one, ${show(own)}, and they keep apart: give each application's caches a \`cluster\` name of its own, or both the same one if they are to share their values`
    )
  }

  /** Two caches without a cluster name in this process have different loaders for one group. */
  otherLoader (group: string): void {
    this.#once(
      'GROUPCACHE_OTHER_LOADER',
      `two caches of this process have different loaders for their group ${show(group)}, and keep its values apart: give each cache a \`cluster\` name of its own, or both the same one if they are to share their values`
    )
  }

  /** All members have weight 0, so none keeps values. */
  nobodyKeeps (cluster: string): void {
    this.#once(
      'GROUPCACHE_NOBODY_KEEPS',
      `no member of cluster ${show(cluster)} keeps values, since all in reach have \`weight: 0\`, so each process loads and keeps its own, and removals and sets are rejected: start one with another \`weight\`, or a store, by \`groupcache store\` or \`createGroupcache({ store: true })\``
    )
  }

  #once (code: string, message: string): void {
    if (this.#said.has(code)) return
    this.#said.add(code)
    this.#emit(message, warningOf(code))
  }
}

const warnings = new Warnings((message, options) => { process.emitWarning(message, options) })

export function warnOfOpenDoor (listen: readonly string[]): void {
  warnings.openDoor(listen)
}

export function warnOfTakenName (err: NameTakenError): void {
  warnings.takenName(err)
}

export function warnOfOtherApplication (own: string | undefined, other: string): void {
  warnings.otherApplication(own, other)
}

export function warnOfOtherLoader (group: string): void {
  warnings.otherLoader(group)
}

export function warnOfNobodyKeeping (cluster: string): void {
  warnings.nobodyKeeps(cluster)
}

export function warnOfRefusal (err: unknown): HandshakeRefusedError | undefined {
  return warnings.refusal(err)
}

/** Whether other machines may reach an address that is listened on. */
function isOpen (address: string): boolean {
  const [host] = multiaddr(address).getComponents()
  const isNetwork = host !== undefined && /^(ip|dns)/.test(host.name)
  return isNetwork && host.value !== 'localhost' && !isLoopback(multiaddr(address))
}
