// The feed of PostgreSQL in a large cluster: a server, steady commits to it, and what the members report of it.

import { setTimeout as sleep } from 'node:timers/promises'
import { postgresBinaries } from '../../../scripts/private-postgres.ts'
import { Servers, type TestDatabase } from '../../support/postgres/servers.ts'
import type { WorkerProcess } from '../../support/worker-process.ts'

const ROWS = 10_000
const SCHEMA = `
  CREATE TABLE items (id int PRIMARY KEY, price int);
  INSERT INTO items SELECT id, 0 FROM generate_series(1, ${ROWS}) id;
  CREATE PUBLICATION groupcache FOR TABLE items`
const COMMIT_INTERVAL = 10
/** Commits that the server cannot keep up with are left out, and the report has the rate that was reached. */
const MAX_PENDING = 100

export class LargeFeed {
  readonly #servers: Servers
  readonly #database: TestDatabase
  readonly #lags: number[] = []
  readonly #problems = new Set<string>()
  #timer: NodeJS.Timeout | undefined
  #startedAt = 0
  #commits = 0

  private constructor (servers: Servers, database: TestDatabase) {
    this.#servers = servers
    this.#database = database
  }

  static async start (): Promise<LargeFeed> {
    if (postgresBinaries() === undefined) throw new Error('--commits needs PostgreSQL: apt-get install postgresql')
    const servers = new Servers()
    await servers.start({ wal_level: 'logical', max_connections: '300' })
    return new LargeFeed(servers, await servers.create(SCHEMA))
  }

  get url (): string {
    return this.#database.url
  }

  get problems (): string[] {
    return [...this.#problems]
  }

  get summary (): string {
    const rate = Math.round(1_000 * this.#commits / (performance.now() - this.#startedAt))
    const lags = this.#lags.toSorted((a, b) => a - b)
    return `${rate} commits a second: median lag ${lags[lags.length >> 1]} ms, greatest ${lags.at(-1)} ms`
  }

  /**
   * Each commit changes one row. Resolves at the full rate, where the summary begins.
   * @param ramp - the rate rises for so many milliseconds, because all members compile the code of removals meanwhile
   */
  async beginCommits (perSecond: number, ramp: number): Promise<void> {
    const begunAt = performance.now()
    let due = 0
    let pending = 0
    this.#timer = setInterval(() => {
      const elapsed = performance.now() - begunAt
      const atFullRate = elapsed < ramp ? elapsed ** 2 / (2 * ramp) : elapsed - ramp / 2
      for (; due < atFullRate * perSecond / 1_000; due++) {
        if (pending >= MAX_PENDING) continue
        pending++
        this.#database.setPrice(1 + due % ROWS, due)
          .then(() => { this.#commits++ }, (err: Error) => { this.#problems.add(`a commit failed: ${err.message}`) })
          .finally(() => { pending-- })
      }
    }, COMMIT_INTERVAL)
    await sleep(ramp)
    this.#startedAt = performance.now()
    this.#commits = 0
  }

  /** Notes the lag at a member, and whether its feed has lapsed. */
  async sample (worker: WorkerProcess): Promise<void> {
    const { state, lag, problem } = await worker.call('feed')
    this.#lags.push(lag)
    if (state !== 'live') this.#problems.add(`the feed of ${worker.name} is ${state}: ${problem}`)
  }

  async stop (): Promise<void> {
    clearInterval(this.#timer)
    await this.#servers.stop()
  }
}
