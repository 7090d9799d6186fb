// Timers that somebody set: how many wait, and which of them keep the process alive.

import { createHook } from 'node:async_hooks'

/** A timer that fires so soon is on its way to its end. */
const SHORT = 50
/** Of mocha, which has a timer for each test. */
const RUNNER = 'resetTimeout'

export class TimerWatch {
  readonly #timers = new Map<
    number,
    { timer: NodeJS.Timeout & { _idleTimeout?: number, _destroyed?: boolean }, stack: string }
  >()

  readonly #hook = createHook({
    init: (id, type, _trigger, resource) => {
      if (type !== 'Timeout') return
      const stack = new Error('timer').stack ?? ''
      if (!stack.includes(RUNNER)) this.#timers.set(id, { timer: resource as NodeJS.Timeout, stack })
    },
    destroy: id => { this.#timers.delete(id) }
  })

  /** Watches what is set from now on. */
  constructor () {
    this.#hook.enable()
  }

  /** Where those were set that are left. */
  async left (): Promise<string[]> {
    // what has been cleared is told of in a later turn
    await new Promise(resolve => { setImmediate(() => { setImmediate(resolve) }) })
    return this.now(SHORT)
  }

  /** Where those were set that wait at this moment, for longer than so many milliseconds in all. */
  now (longerThan = 0): string[] {
    const left = [...this.#timers.values()].filter(
      ({ timer }) => timer.hasRef() && timer._destroyed !== true && (timer._idleTimeout ?? 0) > longerThan
    )
    return left.map(({ stack }) =>
      stack
        .split('\n')
        .slice(2)
        .filter(line => !line.includes('node:internal'))
        .slice(0, 4)
        .join('\n')
    )
  }

  end (): void {
    this.#hook.disable()
  }
}

/**
 * Every timer made by setTimeout and setInterval from now on that waits, those that would not keep the process alive
 * included, of which Node tells nothing. Costs next to nothing.
 */
export class WaitingTimers {
  readonly #tasks = new Map<unknown, { task: (...args: never[]) => void, ms: number | undefined }>()

  constructor () {
    const { setTimeout: set, setInterval: repeat, clearTimeout: clear } = globalThis
    const tasks = this.#tasks
    const setTimeout = (task: (...args: unknown[]) => void, ms?: number, ...args: unknown[]): NodeJS.Timeout => {
      const timer: NodeJS.Timeout = set(() => {
        tasks.delete(timer)
        task(...args)
      }, ms)
      tasks.set(timer, { task, ms })
      return timer
    }
    const setInterval = (task: (...args: unknown[]) => void, ms?: number, ...args: unknown[]): NodeJS.Timeout => {
      const timer = repeat(task, ms, ...args)
      tasks.set(timer, { task, ms })
      return timer
    }
    const clearTimeout = (timer?: NodeJS.Timeout | number | string): void => {
      tasks.delete(timer)
      clear(timer)
    }
    Object.assign(globalThis, {
      setTimeout: Object.assign(setTimeout, set),
      setInterval,
      clearTimeout,
      clearInterval: clearTimeout
    })
  }

  get size (): number {
    return this.#tasks.size
  }

  /** What those do that keep the process alive. */
  keeping (): string[] {
    const keeping = [...this.#tasks].filter(([timer]) => (timer as NodeJS.Timeout).hasRef())
    return keeping.map(([, { task, ms }]) => `after ${ms} ms: ${String(task).replace(/\s+/g, ' ').slice(0, 200)}`)
  }
}
