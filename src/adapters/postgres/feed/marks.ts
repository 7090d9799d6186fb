// A mark is a commit that changes no row. When a listener has found its mark in the stream, and has removed all commits
// before it, it has a proof for everything that was committed before the mark was written.

import { randomUUID } from 'node:crypto'
import { within } from '../../../cache/runtime/time/clock.ts'
import type { FeedContext, Position } from './ports.ts'

export interface PassedMark {
  readonly position: Position
  readonly writtenAt: number
  readonly passedAt: number
}

interface SharedMark {
  /** Infinity while it waits for the write before it. */
  writtenAt: number
  readonly passed: Promise<PassedMark>
}

interface OpenMark {
  readonly writtenAt: number
  /** Known when the stream has delivered the mark. */
  position?: Position
  readonly resolve: (position: Position) => void
  readonly reject: (err: Error) => void
}

export class MarkWriter {
  readonly #context: FeedContext
  /** By their text. */
  readonly #open = new Map<string, OpenMark>()
  #newest: SharedMark | undefined
  #lastWrite: Promise<unknown> = Promise.resolve()

  constructor (context: FeedContext) {
    this.#context = context
  }

  get isAnyOpen (): boolean {
    return this.#open.size > 0
  }

  /** When the write of the oldest mark began that the stream has not delivered. Infinity if there is none. */
  get awaitedSince (): number {
    return this.#open.values().find(({ position }) => position === undefined)?.writtenAt ?? Infinity
  }

  /**
   * Waits for a mark that was written less than `maxAge` milliseconds ago, or is written from now on. One is written at
   * a time, and all callers that come meanwhile share the next.
   */
  pass (maxAge: number): Promise<PassedMark> {
    const { clock } = this.#context
    if (this.#newest !== undefined && this.#newest.writtenAt > clock.now() - maxAge) return this.#newest.passed
    const { promise: written, resolve: onWritten } = Promise.withResolvers<void>()
    const passed = this.#lastWrite.then(async (): Promise<PassedMark> => {
      mark.writtenAt = clock.now()
      const position = await this.#writeAndAwait(onWritten)
      return { position, writtenAt: mark.writtenAt, passedAt: clock.now() }
    })
    const mark: SharedMark = { writtenAt: Infinity, passed }
    this.#newest = mark
    this.#lastWrite = written
    return passed
  }

  onArrival (text: string, position: Position): void {
    const mark = this.#open.get(text)
    if (mark !== undefined) mark.position = position
  }

  /** All commits up to this position are removed. */
  onRemoved (position: Position): void {
    for (const mark of this.#open.values()) {
      if (mark.position !== undefined && mark.position <= position) mark.resolve(mark.position)
    }
  }

  rejectAll (err: Error): void {
    for (const mark of this.#open.values()) mark.reject(err)
  }

  async #writeAndAwait (onWritten: () => void): Promise<Position> {
    const { database, clock, maxLag } = this.#context
    const text = randomUUID()
    const { promise, resolve, reject } = Promise.withResolvers<Position>()
    this.#open.set(text, { writtenAt: clock.now(), resolve, reject })
    void database.writeMark(text).catch(reject).finally(onWritten)
    try {
      return await within(clock, maxLag, promise, () => { throw new Error('the feed is more than maxLag behind') })
    } finally {
      this.#open.delete(text)
    }
  }
}
