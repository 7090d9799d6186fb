// Makes the maker of a memoized call, and decides whether it may use its caller's request; see call.ts.

import { show } from '../base/errors.ts'
import { resultOutside } from '../util/outside.ts'
import { warnOnce } from '../util/warnings.ts'
import { copyOf, isPlain } from './memoize-arguments.ts'
import { CallSignals, signalsOf } from './memoize-signals.ts'
import { ThisWatcher, receivesThis } from './memoize-this.ts'
import type { LoadContext } from '../base/types/group.ts'
import type { MemoizedFunction } from '../group/settings.ts'
import type { Maker } from '../group/turns/offer.ts'
import type { KeyOf } from './memoize-call-keys.ts'
import type { Definition } from './memoize-run.ts'

export interface MemoizedCall {
  readonly key: string
  /** The `this` of the call. */
  readonly self: unknown
  readonly args: unknown[]
}

export class CallMakers<V> {
  readonly definition: Definition<V>
  readonly #keyOf: KeyOf
  readonly #runner: () => MemoizedFunction<V>
  readonly #receivesThis: boolean
  /** Absent if `key` or `context` says that calls on different objects may share their results. */
  readonly #watcher: ThisWatcher | undefined
  /** The first object that a call had as its `this`, until one has another. Then each may belong to a request. */
  #onlyThis: unknown
  #hasManyThis = false

  /** @param runner - returns the function as it is when a run begins, since `replace` may have changed it */
  constructor (definition: Definition<V>, keyOf: KeyOf, runner: () => MemoizedFunction<V>) {
    const { name, fn, keys, context } = this.definition = definition
    this.#receivesThis = receivesThis(fn)
    if (this.#receivesThis && keys === 'arguments' && context === undefined) this.#watcher = new ThisWatcher(name, fn)
    this.#keyOf = keyOf
    this.#runner = runner
  }

  /** Call this for each call that has a `this`. @returns whether its result may be cached */
  acceptsThis (self: unknown): boolean {
    if (this.#watcher !== undefined) return !this.#watcher.forbidsCaching(self)
    if (this.#receivesThis && self !== this.#onlyThis && self !== null) {
      this.#hasManyThis ||= this.#onlyThis !== undefined
      this.#onlyThis = this.#hasManyThis ? undefined : self
    }
    return true
  }

  /** The maker of a call whose result may be cached. */
  shared (call: MemoizedCall): Maker<V> | Promise<Maker<V>> {
    const { keys, context } = this.definition
    return keys === 'custom' && context === undefined ? this.#inferContext(call) : this.declared(call)
  }

  /** The maker of a call, with the async context that the option `context` gives it. */
  declared (call: MemoizedCall): Maker<V> {
    return this.#makerOf({ ...call, args: copyOf(call.args) }, this.definition.context === 'caller')
  }

  /** Gives the function its caller's context if `key` needs that. */
  async #inferContext (call: MemoizedCall): Promise<Maker<V>> {
    const args = copyOf(call.args)
    // `key` may throw, as `storage.getStore().tenant` does without a store
    const isSame = await resultOutside(() => this.#keyOf(call.args) === call.key || this.#keyOf(args) === call.key)
      .catch(() => false)
    if (!isSame) {
      const subject = show(this.definition.name)
      const message = `the \`key\` of ${subject} depends on the caller's async context, so the function runs in ` +
        "that context, and sees an open transaction too. Set `context: 'caller'` to confirm that, or `context: 'none'`"
      warnOnce('GROUPCACHE_CALLER_CONTEXT', message, subject)
    }
    return this.#makerOf({ ...call, args }, !isSame)
  }

  /** @param call - with a copy of the arguments, because the caller may change its own while the call waits */
  #makerOf ({ key, self, args }: MemoizedCall, keepsContext: boolean): Maker<V> {
    const { name, keys, errors, context: declared } = this.definition
    const signals = new CallSignals(args)
    const watcher = self === undefined || self === null ? undefined : this.#watcher
    const makeWith = (args: unknown[], context: LoadContext<V>, unshare: () => void): Promise<V> => {
      // instances are not copied, so the caller may have changed one while the call waited
      if (keys === 'arguments' && this.#keyOf(args) !== key) unshare()
      const run = (self: unknown): Promise<V> => this.#runner().run(self, args, context)
      return watcher?.run(self, run, unshare) ?? run(self)
    }
    const through = keepsContext ? 'the async context' : this.#requestIn(self, signals.withoutAny())
    return {
      isCall: true,
      inference: through === undefined || declared === 'caller' ? undefined : () => ({ subject: show(name), through }),
      keepsContext,
      errors,
      make: (context, unshare) => signals.watch(args => makeWith(args, context, unshare), unshare),
      makeInBackground: through === undefined
        ? (context, unshare) => makeWith(signals.replacedWith(() => context.signal), context, unshare)
        : undefined
    }
  }

  /** Names what may hold the connection of a call's request, if anything. @param args - without their signals */
  #requestIn (self: unknown, args: unknown[]): string | undefined {
    const { keys, context } = this.definition
    if (context === 'none') return undefined
    if (this.#hasManyThis && self !== undefined) return 'its `this`'
    // `key` may ignore a connection. The default key covers all data of its arguments, apart from their signals
    return (keys === 'arguments' ? signalsOf(args).length > 0 : !isPlain(args)) ? 'an argument' : undefined
  }
}
