// Runs one generated program on new members, in virtual time.

import { systemClock } from '../../../src/cache/runtime/time/clock.ts'
import { seeded } from '../seeds.ts'
import { VirtualClock, sleep } from '../virtual-time.ts'
import { Application, JOIN_TIME, type Database } from './application.ts'
import { defineClasses } from './classes.ts'
import { Fleet, type Member } from './fleet.ts'
import { History } from './history.ts'
import { VirtualLines } from './lines.ts'
import { ACTORS, showLine, type Actor, type Line, type Program } from './program.ts'
import { Request } from './request.ts'
import { STEPS, stepsFor, type StepName } from './steps.ts'
import { BACKGROUND_TIME } from './timeline.ts'
import type { MemoryHost } from '../../../src/adapters/testing/memory-socket.ts'
import type { Build } from './build.ts'

export interface Outcome {
  /** The first thing that the model does not allow. */
  readonly fault: string | undefined
  readonly trace: readonly string[]
  /** The messages that were sent during the program's lines. */
  readonly messages: number
}

interface Process {
  readonly name: string
  readonly member: Member
  readonly app: Application
  readonly startedAt: number
  readonly requests: Map<Actor, Request>
  /** Resolves if the process crashes. */
  readonly crashed: PromiseWithResolvers<void>
}

/** The most milliseconds that a message takes. */
const LATENCY = 4
/** Milliseconds after its start within which a process has joined, and the others have had an answer from it. */
const FIRST_CONTACT_TIME = 20 * LATENCY
/** Milliseconds for which a message is held back: longer than any program takes, and too short for a suspicion. */
const HOLD_TIME = 300
/** Milliseconds for which a process is blocked: longer than a few writes take, and too short for a suspicion. */
const BLOCK_TIME = 150
/** Milliseconds after which a step counts as hanging. */
const STEP_TIMEOUT = 20_000
/** Milliseconds after a crash within which the cluster has recovered. */
const RECOVERY_TIME = 10_000
/**
 * The most milliseconds between two processes that start together. `ready()` waits about a second for answers anyway,
 * so only a handshake that begins late can outlast it.
 */
const START_GAP = 700
/** The keys that a process reads after `ready()`: so many that it almost always owns one. */
const START_KEYS = 12
/** These reads follow each program, in every process, after those that the program itself has made. */
const FINAL_READS: StepName[] = ['row(7)', "row('7')", 'page()']
/** They are repeated after one of these times, in milliseconds, to see which values have expired. */
const FINAL_AGES = [10_000, 40_000, 120_000, 7_200_000, 60 * 86_400_000]

export async function runProgram (build: Build, program: Program): Promise<Outcome> {
  const { random } = Math
  const clock = new VirtualClock()
  Object.assign(build.systemClock, systemClock)
  Math.random = seeded(program.seed)
  build.setLimits(program.limits ?? {})
  VirtualLines.areEnabled = program.lines.some(([, step]) => step === 'block')
  const history = new History(program.setup.options?.maxWriteWait)
  // oxlint-disable-next-line typescript/unbound-method -- it is put back
  const { emitWarning } = process
  process.emitWarning = (warning: string | Error) => { history.note(String(warning)) }
  try {
    return await new World(build, clock, program, history).run()
  } finally {
    process.emitWarning = emitWarning
    clock.uninstall()
    Math.random = random
  }
}

export class World {
  readonly #build: Build
  readonly #program: Program
  readonly #history: History
  readonly #fleet: Fleet
  readonly #processes = new Map<string, Process>()
  readonly #endings: Array<Promise<void>> = []
  readonly #database: Database = { deleted: new Set(), outages: 0 }
  #deploys = 0
  #starts = 0
  /** Undefined before the first line. */
  #messages: number | undefined

  constructor (build: Build, clock: VirtualClock, program: Program, history: History) {
    this.#build = build
    this.#program = program
    this.#history = history
    this.#fleet = new Fleet(build, clock, (...message) => this.#onMessage(...message))
  }

  async run (): Promise<Outcome> {
    const { members, lines, seed, limits = {}, handshakeDelay } = this.#program
    const history = this.#history
    try {
      const names = ['a', 'b', 'c'].slice(0, members)
      if (handshakeDelay === undefined) for (const name of names) await this.#start(name)
      else await this.#startTogether(names)
      await this.#fleet.settle()
      // a full log or too many tags may cost a query; small frames may not
      if (Object.keys(limits).some(name => name !== 'MAX_BATCH_KEYS')) history.writes.beginLoss()
      this.#messages = 0
      for (const line of lines) await this.#take(line)
      for (const process of this.#processes.values()) await this.#finish(process)
      const messages = this.#messages
      // a read beside a block may be hedged, which would hide that a result was lost
      if (history.blocks > 0) await sleep(2 * HOLD_TIME)
      await this.#readEverywhere()
      await this.age(FINAL_AGES[seed % FINAL_AGES.length] as number)
      await this.#readEverywhere()
      history.checkQueries()
      return { fault: history.faults[0], trace: [...history.trace], messages }
    } finally {
      for (const process of this.#processes.values()) this.#kill(process)
      await Promise.all(this.#endings)
      // dials take turns with all other dials of the process, and have to end first
      await sleep(JOIN_TIME)
    }
  }

  /** Makes all values older, without the cost of the timers in that time. */
  async age (ms: number): Promise<void> {
    // a value that is on its way would stay young
    for (const { requests } of this.#processes.values()) for (const request of requests.values()) await request.idle()
    await sleep(BACKGROUND_TIME)
    this.#history.aged += ms
    for (const { cache } of this.#fleet.members) cache.age(ms)
  }

  /** Stops a process gracefully, after its requests. The last owner keeps running. */
  async stop (app: Application): Promise<void> {
    const process = this.#processOf(app)
    if (this.#isLastOwner(process)) return
    await this.#finish(process)
    if (!this.#processes.delete(process.name)) return
    this.#history.ringChanges++
    // the others may not have been in contact with it yet, and then cannot tell what it has removed
    const loss = Date.now() < process.startedAt + FIRST_CONTACT_TIME ? this.#history.writes.beginLoss() : undefined
    await this.#fleet.stop(process.member)
    app.hasEnded = true
    if (loss !== undefined) setTimeout(() => { this.#history.writes.end(loss) }, LATENCY)
    setTimeout(() => { this.#history.ringChanges-- }, HOLD_TIME)
  }

  /** Stops a process. All that start from now on have new code. */
  deploy (app: Application): Promise<void> {
    this.#deploys++
    return this.stop(app)
  }

  /**
   * Blocks a process: no message reaches it but through its mailbox. It can still take steps, each of which is then the
   * first thing that it does after the letters so far.
   */
  block (app: Application): void {
    const lines = linesOf(this.#processOf(app).member)
    if (lines === undefined) return
    lines.blockedUntil = Date.now() + BLOCK_TIME
    this.#history.blocks++
    setTimeout(() => { this.#history.blocks-- }, 2 * HOLD_TIME)
  }

  /** Kills a process, unless it is the last owner. */
  crash (app: Application): void {
    const process = this.#processOf(app)
    if (this.#isLastOwner(process)) return
    this.#history.note(`${process.name} crashes`)
    this.#history.crashed.add(app)
    // with two copies, what was set survives any one fault
    const isSurvived = this.#history.crashes++ + this.#history.blocks === 0 &&
      this.#program.setup.copies === 2 && this.#history.ringChanges === 0
    const loss = this.#history.writes.beginLoss(value => isSurvived && value.setBy !== undefined)
    setTimeout(() => {
      this.#history.writes.end(loss)
      this.#history.crashes--
    }, RECOVERY_TIME)
    this.#kill(process)
  }

  async #take (line: Line): Promise<void> {
    const [actor, name, mark] = line
    const { setup } = this.#program
    const step = STEPS[name]
    const isLeftOut = !step.fits(setup) || (actor === 'script' && !step.fitsScript(setup))
    if (isLeftOut || this.#history.faults.length > 0) return
    const process = this.#processes.get(ACTORS[actor].process) ?? await this.#start(ACTORS[actor].process)
    const request = process.requests.getOrInsertComputed(actor, () => new Request(this, process.app))
    const run = (): Promise<void> => this.#watch(process, showLine(line), () => step.run(process.app, request))
    const running = step.is === 'control' ? run() : request.run(run)
    if (mark === undefined || step.is === 'control') await running
  }

  /** Runs a step. It must neither reject nor hang, unless its process crashes. */
  async #watch ({ crashed, app }: Process, text: string, step: () => unknown): Promise<void> {
    const history = this.#history
    const timeout = Promise.withResolvers<never>()
    const timer = setTimeout(() => { timeout.reject(new Error('it hangs')) }, STEP_TIMEOUT)
    history.note(text)
    try {
      await Promise.race([Promise.try(step), crashed.promise, timeout.promise])
      history.note(`${text} has ended`)
    } catch (err) {
      if (!app.hasEnded) history.fail(`${text.replace(/^\w+: | &$/g, '')} fails: ${String(err)}`)
    } finally {
      clearTimeout(timer)
    }
  }

  async #finish (process: Process): Promise<void> {
    for (const [actor, request] of process.requests) {
      await this.#watch(process, `${actor}: finish`, () => request.finish())
    }
  }

  async #readEverywhere (): Promise<void> {
    const { setup, lines } = this.#program
    const reads = new Set([...lines.map(([, name]) => name), ...FINAL_READS])
      .intersection(new Set(stepsFor(setup, 'read')))
    for (const actor of [...this.#processes.keys()] as Actor[]) {
      for (const name of reads) await this.#take([actor, name])
    }
  }

  /** Starts processes that all dial each other. One whose `ready()` has resolved must cache what it loads. */
  async #startTogether (names: string[]): Promise<void> {
    const loaded = new Set<string>()
    const readings: Array<Promise<void>> = []
    this.#fleet.reserveHosts(names.length)
    for (const name of names) {
      await sleep(Math.random() * START_GAP)
      const process = await this.#start(name)
      const { cache } = process.member
      let isReady = false
      const group = cache.group('start', {
        load: key => {
          this.#history.note(`  ${name} loads ${key}`)
          if (loaded.has(key)) this.#history.fail('a key is loaded again after ready()')
          // an owner that is not ready yet may keep nothing
          if (isReady) loaded.add(key)
          return key
        }
      })
      readings.push(this.#watch(process, `${name}: ready(), and repeated reads`, async () => {
        await cache.ready({ members: names.length })
        isReady = true
        await Promise.all(Array.from({ length: START_KEYS }, async (_, i) => {
          await group.get(`${name}${i}`)
          await group.get(`${name}${i}`)
        }))
      }))
    }
    await Promise.all(readings)
  }

  async #start (name: string): Promise<Process> {
    const release = `r${this.#deploys}`
    const { setup } = this.#program
    const { maxWriteWait } = setup.options ?? {}
    const classes = defineClasses(this.#starts++)
    const member = await this.#fleet.start({
      release,
      classes: classes.listed,
      ...maxWriteWait !== undefined && { maxWriteWait },
      ...name === 'client' && { weight: 0 }
    })
    const shared = { history: this.#history, setup, database: this.#database, keyvAdapter: this.#build.keyvAdapter }
    const app = new Application({ ...shared, cache: member.cache, release, classes, isScript: name === 'script' })
    const held = this.#program.fault?.is === 'held back' ? HOLD_TIME : 0
    if (this.#fleet.members.size > 1) this.#history.travelTime = 2 * LATENCY + held
    this.#history.ringChanges++
    setTimeout(() => {
      app.hasJoined = true
      this.#history.ringChanges--
    }, JOIN_TIME)
    const process =
      { name, member, app, startedAt: Date.now(), requests: new Map(), crashed: Promise.withResolvers<void>() }
    this.#processes.set(name, process)
    return process
  }

  #kill (process: Process): void {
    process.app.hasEnded = true
    process.crashed.resolve()
    this.#processes.delete(process.name)
    this.#endings.push(this.#fleet.kill(process.member))
  }

  #processOf (app: Application): Process {
    return this.#processes.values().find(process => process.app === app) as Process
  }

  /** Whether no other process would be left that has the functions, owns keys, and has met the cluster. */
  #isLastOwner (process: Process): boolean {
    return !this.#processes.values().some(other =>
      other !== process && other.app.hasJoined && other.name !== 'client' && other.name !== 'script')
  }

  #onMessage (from: MemoryHost, to: MemoryHost, isFirstAnswer: boolean): number {
    const { fault, handshakeDelay } = this.#program
    const isStarting = this.#messages === undefined
    if (isStarting && isFirstAnswer && handshakeDelay !== undefined) return Math.floor(Math.random() * handshakeDelay)
    const receiver = VirtualLines.areEnabled ? this.#fleet.members.values().find(({ host }) => host === to) : undefined
    const blockedFor = ((receiver && linesOf(receiver))?.blockedUntil ?? 0) - Date.now()
    const latency = Math.max(0, blockedFor) + Math.floor(Math.random() * LATENCY)
    if (this.#messages === undefined || this.#messages++ !== fault?.message) return latency
    if (fault.is === 'held back') return HOLD_TIME
    const host = fault.is === 'crashes its sender' ? from : to
    setTimeout(() => {
      const victim = this.#processes.values().find(({ member }) => member.host === host)
      if (victim !== undefined) this.crash(victim.app)
    }, 0)
    return latency
  }
}

function linesOf ({ cache }: Member): VirtualLines | undefined {
  return VirtualLines.running.get(cache.peerId.toString())
}
