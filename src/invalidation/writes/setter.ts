// Carries out a set of this member's callers, in two steps under one ticket: the key's owner stores the value
// (set-owner.ts), and then a broadcast removes the old value everywhere else.

import { GroupNotFoundError, InvalidationIncompleteError, OwnerUnreachableError } from '../../base/errors.js'
import { DROP, STORE, type Setting } from '../../rpc/messages/invalidation.js'
import { LargePacketsLostError } from '../../rpc/peer.js'
import { newTicket, removalOf, type Announced, type KeyRemoval, type NewValue } from '../../rpc/wire/removal.js'
import { RETRY } from '../../util/patience.js'
import { retry } from '../../util/retry.js'
import { PATIENTLY } from './set-owner.js'
import { isAwaited, type Caller, type WriteCalls } from './write-calls.js'
import type { Applier } from '../applier.js'
import type { Broadcaster } from '../broadcast/broadcaster.js'
import type { Ports } from '../ports.js'
import type { Completer } from './completer.js'
import type { SetGate } from './set-gate.js'

interface SetterParts {
  readonly applier: Applier
  readonly broadcaster: Broadcaster
  readonly completer: Completer
  readonly gate: SetGate
  readonly calls: WriteCalls
}

export class Setter {
  readonly #ports: Ports
  readonly #parts: SetterParts

  constructor (ports: Ports, parts: SetterParts) {
    this.#ports = ports
    this.#parts = parts
  }

  /**
   * @param wait - 'owner' = resolve after the first step
   * @throws OwnerUnreachableError; if the cause is that large packets are lost, the old value is removed first
   */
  set (newValue: NewValue, wait: 'all' | 'owner', callers: readonly Caller[]): Promise<void> {
    const { view, network, clock, random } = this.#ports
    const { applier, completer, calls } = this.#parts
    return completer.afterResync(async () => {
      const ticket = newTicket(random)
      const removals: Announced[] = [{ ticket, removal: removalOf(newValue) }]
      completer.checkQuorum(removals)
      // the callers may have left while the set waited for earlier writes, and a removal since then is later than it
      if (!callers.some(caller => caller.isWaiting())) return completer.complete(removals, callers)
      let owner: string
      do {
        owner = await this.#storeOrRemove({ ticket, newValue, hop: 'owner' }, removals, callers)
        // in this tick, so that this process does not answer its callers with the value that they have replaced
        applier.hear(removals)
        if (wait === 'owner') {
          completer.checkQuorum(removals)
          return calls.inBackground(newValue.group, caller => completer.complete(removals, [caller]))
        }
        await completer.complete(removals, callers)
        // an owner that has ended meanwhile may have taken the value with it
      } while ((!view.has(owner) || network.peer(owner).isGone) && isAwaited(callers, clock.now()))
    })
  }

  /**
   * A set that fails becomes a removal. Lost otherwise:
   * 1. The request waits at a frozen owner, and its caller aborts.
   * 2. The key is set at the next owner.
   * 3. The first owner wakes. Nobody has heard the ticket, so the request drops the newer value.
   */
  async #storeOrRemove (setting: Setting, removals: readonly Announced[], callers: readonly Caller[]): Promise<string> {
    const { broadcaster, completer, gate } = this.#parts
    const isWaiting = (): boolean => callers.some(caller => caller.isWaiting())
    try {
      return await gate.sending(setting.ticket, isWaiting, () => this.#store(setting, callers))
    } catch (err) {
      if ((err as Error).cause instanceof LargePacketsLostError) await completer.complete(removals, callers)
      else if (this.#ports.view.isOpen) void broadcaster.passOn(removals)
      throw err
    }
  }

  /** Removes the key of a set whose value is not needed any more. @throws OwnerUnreachableError, as a set does */
  async removeForSet (removal: KeyRemoval, callers: readonly Caller[]): Promise<void> {
    try {
      await this.#parts.completer.remove([removal], callers)
    } catch (err) {
      const [owner] = err instanceof InvalidationIncompleteError ? err.members : []
      throw owner === undefined ? err : this.#unreachable(removal.group, removal.keys[0] ?? '', String(owner), err)
    }
  }

  /**
   * An owner that is gone, or lacks the group, holds nothing, so the next in line is asked at once.
   * @returns the member that has taken the value
   */
  async #store (setting: Setting, callers: readonly Caller[]): Promise<string> {
    const { view, network, clock, log } = this.#ports
    const { group, key } = setting.newValue
    const ownerNow = (): string => view.ringOf(group).owner(key) ?? view.self
    const forwarded: Setting = { ...setting, hop: 'forwarded' }
    let asked = view.self
    const ask = (id: string, setting: Setting): Promise<void> => {
      asked = id
      return this.#storeAt(id, setting)
    }
    const attempt = (): Promise<void> => ask(ownerNow(), setting).catch((err: unknown) => {
      if (asked === view.self || !(network.peer(asked).isGone || err instanceof GroupNotFoundError)) throw err
      const next = asked === ownerNow()
        ? ask(view.ringOf(group).successor(key) ?? view.self, forwarded)
        : ask(ownerNow(), setting)
      // the successor lacks the group too, as during a deploy that introduces it; this member has the group
      return next.catch((err: unknown) => {
        if (!(err instanceof GroupNotFoundError)) throw err
        return this.#storeAt(view.self, forwarded)
      })
    })
    await retry(this.#ports, RETRY, attempt, err => {
      log('%s did not store a value - %e', asked, err)
      return view.isOpen && !(err instanceof LargePacketsLostError) && isAwaited(callers, clock.now())
    }).catch((cause: unknown) => { throw this.#unreachable(group, key, asked, cause) })
    return asked
  }

  /**
   * If large packets to the member are lost, the value goes to the first member that they reach, which forwards it like
   * any misdirected set.
   */
  async #storeAt (id: string, setting: Setting): Promise<void> {
    const { view, network } = this.#ports
    if (id === view.self) return this.#parts.gate.store({ peer: id, stream: { isClosed: false } }, setting)
    // the broadcast has to wait for the owner, but the healthy members need not serve the old value meanwhile
    const stopWatching = network.peer(id).stalls.whenStalled(() => {
      for (const peer of network.asked()) peer.post(DROP, setting.newValue)
    })
    try {
      await network.peer(id).call(STORE, setting, PATIENTLY)
    } catch (failure) {
      for (const member of failure instanceof LargePacketsLostError ? view.others() : []) {
        try {
          if (member !== id) return await network.peer(member).call(STORE, { ...setting, hop: 'owner' }, PATIENTLY)
        } catch (err) {
          if (!(err instanceof LargePacketsLostError)) break
        }
      }
      throw failure
    } finally {
      stopWatching()
    }
  }

  #unreachable (group: string, key: string, id: string, cause: unknown): Error {
    const { view, network } = this.#ports
    const { peerId } = network.peer(id)
    const isPrivate = view.ringOf(group).hasPrivateKeys
    return new OwnerUnreachableError({ group, key, isPrivate, peerId, displayName: view.get(id)?.displayName, cause })
  }
}
