// Guesses from source text whether a loader or closure of this member reads `previous`. If none does in any member,
// expired values need not be kept.

import { mayReadPrevious, sourceOf } from '../util/source-text.js'
import type { GroupSettings } from './settings.js'

type ReaderSettings = Pick<GroupSettings<unknown>, 'readsPrevious'> & { memoized?: object | undefined }

export class PreviousReaders {
  private readonly settings: ReaderSettings
  private readonly onFound: () => void
  private hasSeenClosure = false
  private hasClosureWithPrevious = false

  /** @param onFound - called for the first closure that may read `previous` */
  constructor (settings: ReaderSettings, onFound: () => void) {
    this.settings = settings
    this.onFound = onFound
  }

  /** See {@link GroupTerms.readsPrevious}. */
  get mayExist (): boolean {
    return this.hasClosureWithPrevious || (this.settings.memoized === undefined && this.settings.readsPrevious)
  }

  /** Call this before a closure of `getOrSet` makes a value. */
  noteClosure (closure: (...args: never[]) => unknown): void {
    // Reading the closure's source text costs 3 % of a miss. A closure without named parameters takes the context only
    // if it is a wrapper, and then the group's first closure is one too.
    if (this.mayExist || (closure.length === 0 && this.hasSeenClosure)) return
    this.hasSeenClosure = true
    if (!mayReadPrevious(sourceOf(closure), 0)) return
    this.hasClosureWithPrevious = true
    this.onFound()
  }
}
