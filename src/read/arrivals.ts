// Fetches values from former owners, many per request: the keys that gets want in one tick, and the keys that a member
// offers. A removal during the request discards only the values that it names.

import { rightAfter } from '../util/clock.js'
import { FEW_KEYS, MAX_ASKED_UNITS } from '../util/constants.js'
import { Cancellation } from '../util/abort-signal.js'
import { FIRST_MOVED } from '../rpc/wire/ask.js'
import type { Content } from '../store/group-memory.js'
import type { FormerOwners } from './former-owners.js'

export interface ArrivalsInit {
  former: Pick<FormerOwners, 'of' | 'fetch' | 'fetchMany' | 'whenKnown'>
  /** Whether this member owns a key and has no value of it. */
  isWanted: (key: string) => boolean
  store: (key: string, content: Content) => void
}

export class Arrivals {
  readonly #init: ArrivalsInit
  /** Maps a key to the question whose answer may bring its value. */
  readonly #expected = new Map<string, Question>()
  /** Maps a former owner to the question that still accepts keys. That question is sent at the end of this tick. */
  readonly #open = new Map<string, Question>()
  /** The questions that are not answered yet. Removals must reach them, also when no get waits for them any more. */
  readonly #pending = new Set<Question>()

  constructor (init: ArrivalsInit) {
    this.#init = init
  }

  /**
   * Asks former owners for the values of keys that this member owns now and does not have.
   *
   * @param from - the member to ask first. @default the one that most likely has the value
   * @returns undefined = there is nobody to ask; else a promise of the questions that cover the keys, which resolves
   * when all are answered
   */
  expect (keys: readonly string[], from?: string): Promise<readonly Question[]> | undefined {
    const { former, isWanted } = this.#init
    const known = from === undefined ? former.whenKnown() : undefined
    if (known !== undefined) return known.then(async () => await this.expect(keys) ?? [])
    const questions = new Set<Question>()
    for (const key of keys) {
      let question = this.#expected.get(key)
      if (question === undefined) {
        if (!isWanted(key)) continue
        const owner = from ?? former.of(key)[0]
        if (owner === undefined) continue
        question = this.#questionTo(owner, key)
        this.#expected.set(key, question)
      }
      questions.add(question)
    }
    return questions.size === 0 ? undefined : Promise.all(Array.from(questions, ({ answered }) => answered))
  }

  /** Fetches the values of keys that a member offers: together, and then singly those that fit into no such answer. */
  async adopt (keys: readonly string[], from: string): Promise<void> {
    const { former, isWanted, store } = this.#init
    await this.expect(keys, from)
    const question: Question = new Question(async () => {
      await Promise.all(keys.filter(isWanted).map(async key => {
        const value = await former.fetch(key, FIRST_MOVED, new Cancellation())
        if (value !== undefined && question.mayKeep(key, value.tags) && isWanted(key)) store(key, value)
      }))
    })
    for (const key of keys) question.add(key)
    this.#pending.add(question)
    await question.answered.finally(() => this.#pending.delete(question))
  }

  #questionTo (owner: string, key: string): Question {
    let question = this.#open.get(owner)
    if (question?.hasRoomFor(key) !== true) {
      const next: Question = question = new Question(() => this.#ask(owner, next))
      this.#open.set(owner, question)
      this.#pending.add(question)
    }
    question.add(key)
    return question
  }

  async #ask (owner: string, question: Question): Promise<void> {
    if (this.#open.get(owner) === question) this.#open.delete(owner)
    try {
      const left = await this.#askFor([...question.keys], owner, question)
      // another member may have owned the missing keys before the last change of the ring
      const others = new Map<string, string[]>()
      for (const key of left) {
        const other = this.#init.former.of(key).find(id => id !== owner)
        if (other === undefined) continue
        question.nowhere.delete(key)
        others.set(other, [...others.get(other) ?? [], key])
      }
      await Promise.all(Array.from(others, ([other, keys]) => this.#askFor(keys, other, question)))
    } finally {
      for (const key of question.keys) if (this.#expected.get(key) === question) this.#expected.delete(key)
      this.#pending.delete(question)
    }
  }

  /** @returns the keys whose values did not come */
  async #askFor (keys: readonly string[], owner: string, question: Question): Promise<readonly string[]> {
    const { former, isWanted, store } = this.#init
    // an answer holds only as much as fits into one frame, so ask again for the rest
    for (let left = keys; ; left = left.filter(key => this.#expected.get(key) === question)) {
      const { values, nowhere } = await former.fetchMany(left, owner)
      for (const key of nowhere) question.nowhere.add(key)
      for (const [key, content] of values) {
        if (this.#expected.get(key) === question) this.#expected.delete(key)
        if (question.mayKeep(key, content.tags) && isWanted(key)) store(key, content)
      }
      if (values.size === 0 || values.size === left.length) return left.filter(key => !values.has(key))
    }
  }

  // ---- removals, as in Flights: a removed value is not kept, and later gets do not wait for it ----

  detach (key: string): void {
    for (const question of this.#pending) if (question.keys.has(key)) question.removed.add(key)
    this.#expected.delete(key)
  }

  detachTagged (tag: string): void {
    for (const question of this.#pending) question.removedTags.add(tag)
    this.#expected.clear()
  }

  detachAll (): void {
    this.onRingChange(() => false)
  }

  /**
   * Detaches the keys that went to another member, which may remove them.
   * @param isOwner - whether this member owns a key now
   */
  onRingChange (isOwner: (key: string) => boolean): void {
    for (const { keys, removed } of this.#pending) {
      for (const key of keys) {
        if (isOwner(key)) continue
        removed.add(key)
        this.#expected.delete(key)
      }
    }
  }
}

/** Keys that are asked for together. */
export class Question {
  readonly keys = new Set<string>()
  /** Keys whose values nobody has. */
  readonly nowhere = new Set<string>()
  readonly removed = new Set<string>()
  readonly removedTags = new Set<string>()
  readonly answered: Promise<this>
  #units = 0

  constructor (ask: () => Promise<void>) {
    this.answered = new Promise(resolve => { rightAfter(() => { resolve(ask().then(() => this)) }) })
  }

  hasRoomFor (key: string): boolean {
    return this.keys.size < FEW_KEYS && this.#units + key.length <= MAX_ASKED_UNITS
  }

  add (key: string): void {
    this.keys.add(key)
    this.#units += key.length
  }

  mayKeep (key: string, tags: readonly string[]): boolean {
    return !this.removed.has(key) && (this.removedTags.size === 0 || !tags.some(tag => this.removedTags.has(tag)))
  }
}
