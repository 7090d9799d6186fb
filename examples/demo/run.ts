// One run of the demo. The cluster forms and loads the keys. Then the same reads run with and without the cache,
// in turns, while one node is killed and another joins.

import { spawn } from 'node:child_process'
import { setTimeout as pause } from 'node:timers/promises'
import { Cluster } from './cluster.ts'
import type { Database } from './database.ts'
import type { CityRow, Dataset } from './dataset.ts'
import type { Options } from './options.ts'
import type { Source } from './messages.ts'
import { Tally } from './tally.ts'
import { seededRandom, Zipf } from './workload.ts'

/** When it happens, as a fraction of the workload's duration. */
const killAt = 0.5
const joinAt = 0.65
/** How many of the most populous cities are requested. */
const asked = 1_000
/** Milliseconds of each turn of reads, with or without the cache. */
const turn = 500
const askInterval = 20
const countInterval = 500
const answerDeadline = 30_000
/** The minimum time for which the new node gets requests. */
const afterJoin = 2_000

export interface Death {
  name: string
  /** Previously requested keys that it owned, whose values are lost with it. */
  keysLost: number
  /** Milliseconds until the last survivor had dropped it. */
  droppedAfter: number
}

export class Run {
  readonly cluster: Cluster
  readonly tally: Tally
  /** The same reads, each with a query of its own. */
  readonly uncached: Tally
  /** As counted by the database. It lags slightly while the run goes on. */
  queries = 0
  /** Those of `queries` that were made before reads were compared. */
  firstQueries = 0
  /** Those of the reads without the cache. */
  uncachedQueries = 0
  death: Death | undefined
  /** Nodes whose process did not end by itself after they were told to stop. */
  stragglers: string[] = []
  readonly #options: Options
  readonly #dataset: Dataset
  readonly #database: Database
  readonly #say: (event: string) => void
  readonly #signal: AbortSignal
  /** Aborts the run when a part of it fails, or a node exits unexpectedly. */
  readonly #failure = new AbortController()
  #startedAt: number | undefined
  /**
   * Whether all planned events have happened. On a slow machine the new node is late, and must still get some requests.
   */
  #isOver = false

  constructor (
    program: string,
    options: Options,
    dataset: Dataset,
    database: Database,
    say: (event: string) => void,
    signal: AbortSignal
  ) {
    this.#options = options
    this.#dataset = dataset
    this.#database = database
    this.#say = say
    this.#signal = AbortSignal.any([signal, this.#failure.signal])
    this.tally = new Tally(dataset)
    this.uncached = new Tally(dataset)
    this.cluster = new Cluster(program, `demo-${process.pid}`, database.address, {
      answers: answers => {
        for (const answer of answers) this.#tallyOf(answer.from).check(answer)
      },
      died: reason => this.#failure.abort(new Error(reason))
    }, this.#signal)
  }

  /** Milliseconds of workload so far. */
  get elapsed (): number {
    return this.#startedAt === undefined ? 0 : performance.now() - this.#startedAt
  }

  /** @throws Error when the run could not continue; the signal's reason when it was aborted */
  async play (): Promise<void> {
    const { nodes, rate, seconds, seed, open } = this.#options
    const begun = performance.now()
    this.cluster.add(nodes)
    await this.cluster.formed()
    this.#say(
      `${nodes} nodes have found each other, ${inSeconds(performance.now() - begun)} after their processes were started`
    )
    const page = this.cluster.nodes.find(({ page }) => page !== undefined)?.page
    if (page !== undefined) {
      this.#say(`while this runs, the cluster can be seen at ${page}`)
      if (open) openBrowser(page, () => { this.#say('no browser could be opened: open that address yourself') })
    }

    const random = seededRandom(seed)
    const countQueries = async (): Promise<void> => {
      [this.queries, this.uncachedQueries] = await Promise.all([
        this.#database.queries('cache'),
        this.#database.queries('database')
      ])
    }
    const counting = setInterval(() => { void countQueries().catch(() => {}) }, countInterval)
    try {
      this.#say(`the ${asked} largest cities are read once, to warm the cache`)
      await this.#fill(random)
      this.firstQueries = await this.#database.queries('cache')
      this.#say(
        `asking for ${rate} cities per second for ${seconds} s, ` +
          `with seed ${seed}${this.#options.compare ? '; reads with and without the cache take turns' : ''}`
      )
      this.#startedAt = performance.now()
      await this.#together(this.#readInTurns(random), this.#incidents())
    } finally {
      clearInterval(counting)
    }
    this.tally.close()
    this.uncached.close()
    await countQueries()
    this.stragglers = await this.cluster.stop()
  }

  #tallyOf (from: Source): Tally {
    return from === 'cache' ? this.tally : this.uncached
  }

  /** Waits until both have ended. If one fails, the other is aborted. */
  async #together (...parts: Array<Promise<void>>): Promise<void> {
    await Promise.all(parts.map(part => part.catch((error: unknown) => this.#failure.abort(error))))
    this.#signal.throwIfAborted()
  }

  /** Loads every city that will be requested. This does not count towards the readers' latency. */
  async #fill (random: () => number): Promise<void> {
    const ids = this.#dataset.rows.slice(0, asked).map(({ id }) => id)
    for (let i = 0; i < ids.length; i += this.#perTurn) {
      await this.#read(ids.slice(i, i + this.#perTurn), 'cache', random)
    }
    this.tally.restart()
  }

  /**
   * Alternates, so that other load on the machine affects both equally. Each is the first to read a city equally often.
   */
  async #readInTurns (random: () => number): Promise<void> {
    const places = new Zipf(asked, random)
    const order: Source[] = this.#options.compare ? ['cache', 'database'] : ['cache']
    while (this.elapsed < this.#options.seconds * 1000 || !this.#isOver) {
      const ids = Array.from({ length: this.#perTurn }, () => (this.#dataset.rows[places.next()] as CityRow).id)
      for (const from of order) await this.#read(ids, from, random)
      order.reverse()
    }
  }

  get #perTurn (): number {
    return Math.ceil(this.#options.rate * turn / 1000)
  }

  /** Sends gets at the set rate, however long they take, and then waits for the last answers. */
  async #read (ids: number[], from: Source, random: () => number): Promise<void> {
    const tally = this.#tallyOf(from)
    const begun = performance.now()
    for (let next = 0; next < ids.length;) {
      await pause(askInterval, undefined, { signal: this.#signal })
      const due = ids.slice(next, Math.ceil((performance.now() - begun) / 1000 * this.#options.rate))
      next += due.length
      tally.ask(due)
      this.cluster.get(due, from, random)
    }
    const deadline = performance.now() + answerDeadline
    while (tally.open > 0 && performance.now() < deadline) await pause(1, undefined, { signal: this.#signal })
  }

  async #incidents (): Promise<void> {
    if (this.#options.kill) {
      await this.#workloadReaches(killAt)
      await this.#killOne()
    }
    await this.#workloadReaches(joinAt)
    const [newcomer] = this.cluster.add(1)
    await this.cluster.formed()
    this.#say(`${newcomer?.name} has joined; it gets the values of its keys from their previous owners`)
    await pause(afterJoin, undefined, { signal: this.#signal })
    this.#isOver = true
  }

  async #killOne (): Promise<void> {
    const [witness, victim] = this.cluster.running
    if (witness === undefined || victim === undefined) {
      throw new Error('there are not two nodes left to kill one of them')
    }
    // Just before the kill, because afterwards nobody can say what the dead one owned.
    const keysLost = await witness.countOwned([...this.tally.distinct], victim.name, this.#signal)
    const killedAt = Date.now()
    this.#say(`${victim.name} is killed (SIGKILL); it had loaded ${keysLost} of the keys`)
    await victim.kill()
    for (const from of ['cache', 'database'] as const) this.#tallyOf(from).cutOff += victim.open[from]
    const droppedAfter = await this.cluster.dropped(victim, killedAt)
    this.death = { name: victim.name, keysLost, droppedAfter }
    this.#say(`every survivor has dropped ${victim.name}, ${inSeconds(droppedAfter)} after the kill`)
  }

  async #workloadReaches (part: number): Promise<void> {
    const left = this.#options.seconds * 1000 * part - this.elapsed
    await pause(Math.max(0, left), undefined, { signal: this.#signal })
  }
}

function inSeconds (milliseconds: number): string {
  return `${(milliseconds / 1000).toFixed(2)} s`
}

function openBrowser (url: string, onFailure: () => void): void {
  const [program, ...args] = { darwin: ['open'], win32: ['cmd', '/c', 'start'] }[process.platform as string] ?? [
    'xdg-open'
  ]
  spawn(program as string, [...args, url], { stdio: 'ignore', detached: true })
    .on('error', onFailure)
    .on('exit', code => { if (code !== 0 && code !== null) onFailure() })
    .unref()
}
