// Queues and runs the calls of a loader, and hands each key its outcome. A call for many keys that throws is split; see
// splitter.ts.

import { LoadError, UnknownArgumentsError, isLoadFailure } from '../../model/errors.ts'
import { readsOf, withReads } from '../../model/failure-reads.ts'
import { LOAD, traced } from '../../model/tracing.ts'
import { plainKey } from '../../model/variants.ts'
import { inNewErrorScope } from '../../runtime/async/agents.ts'
import { Cancellation } from '../../runtime/async/cancellation.ts'
import { BRIEF_TAG } from '../../model/reserved-tags.ts'
import { keepThrown } from '../caller-errors.ts'
import { LoadQueue, type QueuedLoad } from './queue.ts'
import { LoadRun } from './run.ts'
import { NestedLoads } from './nested-loads.ts'
import { Splitter, type BatchFailure } from './splitter.ts'
import type { Content } from '../../memory/types.ts'
import type { Enter } from '../../runtime/async/outside.ts'
import type { BackOff, LoadReason } from './back-off.ts'
import type { TaskMaker } from './batch-run.ts'
import type { FlightResult, OnResult } from '../flights.ts'
import type { GroupState } from '../group-state.ts'
import type { RunFlight } from './flight.ts'
import type { Sharing } from './sharing.ts'

/** The loader's work for one key. */
export interface LoadTask {
  /** When this aborts, nobody wants the value any more, and `done` is not called. */
  readonly flight: RunFlight<string>
  readonly reason: LoadReason
  /** The load was started for a caller in this process, which needs the value and not only its bytes. */
  readonly hasCaller: boolean
  /** Runs the loader in the async context that it is meant to see. */
  readonly enter: Enter
  readonly done: OnResult
  /** If present, `loadTimeout` does not fail the load, but frees its slot and calls this. */
  readonly onOverdue?: (() => void) | undefined
  /** Called when the load gets its slot. @default this member's own stale value */
  readonly previous?: (() => Content & { readonly age: number } | undefined) | undefined
  /** Present if a maker makes the value, and can share its call with others. */
  readonly maker?: TaskMaker | undefined
}

export interface LoaderFunction<V> {
  /** Calls the application's function for the keys of a run. */
  readonly invoke: (run: LoadRun<V>, keys: readonly string[], tasks: ReadonlyMap<string, LoadTask>) => unknown
  /** Puts the function's result into the rows of the run. */
  collect (run: LoadRun<V>, result: unknown): void
}

export interface LoadCall<V> extends QueuedLoad {
  readonly loader: LoaderFunction<V>
  /** The tasks that are still wanted and have no outcome yet, by key. */
  readonly tasks: Map<string, LoadTask>
  /** Aborts when the last of them is not wanted any more. */
  readonly callers: Cancellation
  /** The call has not begun, and tasks may be added. */
  isOpen: boolean
  /** The error of the first key that has failed. */
  failure?: Error
  /** See {@link LoadTask.onOverdue}. */
  onOverdue?: (() => void) | undefined
  /** Ends the trace, if there is one: before the last key gets its outcome, so that a load ends before its get. */
  onEnd?: () => void
}

interface CallFailure<V> extends BatchFailure { readonly run: LoadRun<V>, readonly cause: unknown }

export class LoadCalls<V> {
  readonly queue: LoadQueue
  private readonly group: GroupState<V>
  private readonly backOff: BackOff<V>
  private readonly sharing: Sharing
  private readonly nested: NestedLoads<V>
  private readonly splitter: Splitter
  /** A key of the latest call that returned. Unlike the key of a probe, it is known not to be a bad key. */
  private goodKey: string | undefined = undefined
  /** The tags that the loader has last given to a value. */
  private usualTags: readonly string[] = []

  constructor (group: GroupState<V>, backOff: BackOff<V>, sharing: Sharing) {
    this.queue = new LoadQueue(group.settings, group.clock, group.budget)
    this.nested = new NestedLoads(group, this.queue)
    this.splitter = new Splitter(() => group.host.random())
    this.group = group
    this.backOff = backOff
    this.sharing = sharing
  }

  /**
   * Returns a call to {@link add} tasks to, and then to queue. It runs in the async context of its first task. If it
   * serves other requests too, it leaves that task's error scope, whose report must not show their keys.
   */
  create (first: LoadTask, isForMany: boolean, loader: LoaderFunction<V>): LoadCall<V> {
    const call: LoadCall<V> = {
      loader,
      tasks: new Map(),
      callers: new Cancellation(),
      isOpen: true,
      blockers: this.nested.blockers,
      run: () => {
        const { enter } = first
        const run = (): void => { void (LOAD.start.hasSubscribers ? this.runTraced(call, isForMany) : this.run(call)) }
        enter(isForMany && enter.errorScope !== undefined ? () => { inErrorScopeOf(call, enter, run) } : run)
      },
      refuse: err => {
        call.isOpen = false
        for (const key of call.tasks.keys()) this.deliver(call, key, undefined, err)
      }
    }
    return call
  }

  add (call: LoadCall<V>, task: LoadTask): void {
    const { flight } = task
    call.tasks.set(flight.key, task)
    flight.queued = call
    flight.whenAborted(reason => {
      if (!call.tasks.delete(flight.key) || call.tasks.size > 0) return
      call.isOpen = false
      this.queue.delete(call)
      call.callers.abort(reason)
    })
  }

  enqueue (call: LoadCall<V>): void {
    this.queue.add(call)
    this.nested.watch()
  }

  private async runTraced (call: LoadCall<V>, isForMany: boolean): Promise<void> {
    const keys = [...call.tasks.keys()]
    const [key = ''] = keys
    const trace = { group: this.group.name, key, ...isForMany && { keys }, isOwner: this.group.isOwner(key) }
    // the callers get the error
    await traced(LOAD, () => new Promise<void>((resolve, reject) => {
      call.onEnd = () => { if (call.failure === undefined) resolve(); else reject(call.failure) }
      call.callers.whenAborted(reject)
      void this.run(call)
    }), trace).catch(() => {})
  }

  /** Runs a call that has got a slot, and returns the slot at the end, or when the call is overdue. */
  private async run (call: LoadCall<V>): Promise<void> {
    const { clock, settings } = this.group
    const keys = [...call.tasks.keys()]
    const begunAt = clock.now()
    const deadline = begunAt + settings.loadTimeout
    call.isOpen = false
    for (const { flight } of call.tasks.values()) {
      flight.queued = undefined
      flight.hasBegun = true
      flight.since = begunAt
    }
    this.splitter.noteKeys(keys.length)
    const slot = { isHeld: true }
    call.onOverdue = call.tasks.get(keys[0] ?? '')?.onOverdue && (() => {
      if (slot.isHeld) this.nested.end(call, clock.now() - begunAt)
      slot.isHeld = false
      for (const { onOverdue } of call.tasks.values()) onOverdue?.()
    })
    try {
      const failure = await this.load(call, keys)
      if (failure !== undefined) await this.split(call, keys, failure, deadline)
    } catch (err) {
      // keys that have no outcome yet must not wait forever
      call.refuse(err as Error)
    }
    if (slot.isHeld) this.nested.end(call, clock.now() - begunAt)
  }

  /** @param deadline - no retry begins after this time */
  private split (call: LoadCall<V>, keys: string[], failure: CallFailure<V>, deadline: number): Promise<void> {
    return this.splitter.split<string, CallFailure<V>>({
      load: some => this.load(call, some),
      fail: (some, { cause, run }) => {
        for (const key of some) {
          this.deliver(call, key, undefined, new LoadError({ ...this.group.subject(key), cause }), run)
        }
      },
      isWanted: key => call.tasks.has(key),
      hasTime: () => this.group.clock.now() < deadline,
      loadsGoodKey: () => this.loadsGoodKey(call)
    }, keys, failure)
  }

  /** A key that fails here is not used again. */
  private async loadsGoodKey (call: LoadCall<V>): Promise<boolean> {
    const key = this.goodKey
    const [waiting] = call.tasks.values()
    if (key === undefined || waiting === undefined) return false
    if (waiting.maker !== undefined && waiting.maker.part.inputOf(plainKey(key)) === undefined) return false
    const failure = await this.load(call, [key])
    if (failure !== undefined && failure.blame !== 'call' && this.goodKey === key) this.goodKey = undefined
    return failure === undefined
  }

  /** Calls the loader once, and settles the keys. @returns why the call failed as a whole, if it did */
  private async load (call: LoadCall<V>, keys: string[]): Promise<CallFailure<V> | undefined> {
    if (keys.length === 0) return undefined
    const { round, clock } = this.group
    const run = new LoadRun(this.group, keys, call.callers, () => {
      for (const { flight } of call.tasks.values()) flight.onSignal()
    })
    let hasReturned = false
    try {
      const invoke = (): unknown => call.loader.invoke(run, keys, call.tasks)
      const result = await run.call(this.nested.begin(call, keys), invoke, call.onOverdue)
      hasReturned = true
      call.loader.collect(run, result)
    } catch (cause) {
      run.end({ cause })
      // callers share a failure, and the stale value that replaces it
      this.sharing.noteRun(true)
      const isThrown = !hasReturned && run.abortedWith === undefined
      return { run, cause: keepThrown(cause), blame: !isThrown ? 'call' : run.hasMismatch ? 'keys' : 'unknown' }
    }
    this.splitter.noteSuccess()
    this.goodKey = keys[0]
    let failure: Error | undefined
    let hasValues = false
    let isShared = true
    for (const key of keys) {
      for (let next; (next = round.giveWay(clock.now())) !== undefined;) await next
      const task = call.tasks.get(key)
      if (task === undefined) continue
      let result
      try {
        result = run.encode(key, task.flight, task.hasCaller)
        hasValues = true
        isShared &&= result.unshared === undefined
        this.sharing.noteRun(isShared)
        this.usualTags = run.tagsOf(key) ?? this.usualTags
      } catch (err) {
        failure = err as Error
      }
      this.deliver(call, key, result, failure, run)
    }
    run.end(failure && { cause: failure.cause ?? failure }, hasValues)
    return undefined
  }

  private deliver (
    call: LoadCall<V>, key: string, result: FlightResult | undefined, err: unknown, run?: LoadRun<V>
  ): void {
    const task = call.tasks.get(key)
    if (task === undefined) return
    call.tasks.delete(key)
    if (result !== undefined) this.backOff.succeeded(key)
    else {
      call.failure ??= err as Error
      const isOfSource = isLoadFailure(err) && !(err.cause instanceof UnknownArgumentsError)
      if (isOfSource) withReads(err, run?.tagsOfFailed(key, this.usualTags))
      if (isOfSource && !task.flight.isUnshared) {
        const tags = readsOf(err)?.filter(tag => tag !== BRIEF_TAG) ?? []
        this.backOff.failed(task.flight, err, task.reason, tags)
      }
    }
    if (call.tasks.size === 0) call.onEnd?.()
    task.done(result, err)
  }
}

function inErrorScopeOf<V> ({ tasks }: LoadCall<V>, { errorScope }: Enter, run: () => void): void {
  if (tasks.values().every(({ enter }) => enter.errorScope === errorScope)) run()
  else inNewErrorScope(run)
}
