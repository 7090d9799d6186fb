// The other members that a process has had to do with, as far as they decide whether its values may be kept: a member that was lost, or that has another folder, can remove
// a value without a trace in this folder.

import { MAX_MEMBERS } from '../constants.js'
import { putLast } from '../limits.js'
import { nameOfLife } from './lives.js'
import type { Clock } from '../clock.js'
import type { Life } from './lives.js'
import type { Storage } from './sealed-file.js'

export interface CompanyInit {
  storage: Pick<Storage, 'append' | 'remove'>
  /** Asks the host of a process whether that is dead. Never rejects. */
  isDead: (id: string) => Promise<boolean>
  clock: Clock
}

/**
 * The name of a file that says that the cluster has members elsewhere. 1. A process here meets one that has another folder, and ends; 2. the next one here is
 * alone for a moment, and stops; 3. the other one removes a value, and stops; 4. a third one starts here, and nobody tells it.
 */
const STRANGERS = 'strangers'

export class Company {
  readonly #init: CompanyInit
  /** Members that were lost, and may live: what they removed since is known to nobody here. */
  readonly #apart = new Set<string>()
  /** All that were lost, and when; at most MAX_MEMBERS. */
  readonly #lost = new Map<string, number>()
  /** The lives of members that this process has met, by {@link nameOfLife}; at most MAX_MEMBERS. */
  readonly #met = new Map<string, true>()
  /** A member that does not share the folder. When nobody runs here, it may come, remove something, and go. */
  #stranger: string | undefined
  #fearsStrangers = false

  constructor (init: CompanyInit) {
    this.#init = init
  }

  /** This process begins a life. */
  begin (): void {
    this.#stranger = undefined
    this.#met.clear()
  }

  /** @param names - of all that earlier processes have left in the folder */
  find (names: readonly string[]): void {
    this.#fearsStrangers = names.includes(STRANGERS)
  }

  /** An earlier process has met a member that does not share the folder, and this one has not lived long enough to know that there is none any more. */
  get fearsStrangers (): boolean {
    return this.#fearsStrangers
  }

  /** Members that may remove a value of which no later process hears. */
  get unsure (): string[] {
    return [...this.#apart, ...this.#stranger === undefined ? [] : [this.#stranger]]
  }

  /** Members that were lost, each with the milliseconds since. */
  get lost (): Array<readonly [id: string, ago: number]> {
    return Array.from(this.#lost, ([id, at]) => [id, this.#init.clock.now() - at] as const)
  }

  get met (): string[] {
    return [...this.#met.keys()]
  }

  /** A member has come, or has said goodbye. */
  heardFrom (id: string): void {
    this.#apart.delete(id)
    this.#lost.delete(id)
  }

  /** A member was given up. Its host is asked now: what lives on apart, and dies later, may have removed something. */
  async lose (id: string): Promise<void> {
    this.#apart.add(id)
    putLast(this.#lost, id, this.#init.clock.now(), MAX_MEMBERS)
    if (await this.#init.isDead(id)) this.#apart.delete(id)
  }

  /** A member has come. Whoever shares the folder has left a mark before it joins. @param lives - of all that have marks now @returns whether it is the first member that does not share the folder */
  async meet (id: string, lives: Promise<readonly Life[]>): Promise<boolean> {
    let life: Life | undefined
    let isFirst: boolean
    try {
      life = (await lives).filter(life => life.id === id).sort((a, b) => a.began - b.began).at(-1)
    } finally {
      isFirst = this.#stranger === undefined
      if (life === undefined) this.#stranger = id
    }
    if (life === undefined) await this.#init.storage.append(STRANGERS, new Uint8Array())
    else putLast(this.#met, nameOfLife(life), true, MAX_MEMBERS)
    return life === undefined && isFirst
  }

  /** This process has lived for so long that it would have met a member with another folder. */
  async settle (): Promise<void> {
    if (!this.#fearsStrangers || this.#stranger !== undefined) return
    await this.#init.storage.remove(STRANGERS)
    this.#fearsStrangers = false
  }
}
