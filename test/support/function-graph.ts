// A graph of nested memoized functions without any tag, and a model that says what each call must return and which
// functions must run for it. A page is built from a list, and a list from two rows. A release changes only the row.

import { expect } from 'chai'
import { seeded } from './seeds.ts'
import type { Groupcache } from '../../src/index.ts'

const ROWS = 6
const LEVELS = ['row', 'list', 'page', 'other'] as const
type Level = typeof LEVELS[number]
export type Release = 1 | 2

/** One process of the service. All arguments and results are JSON, so that it may be a child process. */
export interface GraphMember {
  get (level: Level, id: number): Promise<string>
  remove (level: Level, id: number): Promise<void>
  /** Changes this process's view of the database. */
  update (id: number, version: number): Promise<void>
  /** The functions that have run since the last call of this. */
  takeRuns (): Promise<string[]>
  /** The owners of many keys of each function, as this process sees them. */
  owners (): Promise<string>
}

function rowsOf (level: Level, id: number): number[] {
  return level === 'other' ? [] : level === 'row' ? [id] : [id, (id + 1) % ROWS]
}

export function defineGraph (cache: Groupcache, release: Release, query: () => Promise<unknown>): GraphMember {
  const database = new Map<number, number>()
  const runs: string[] = []
  async function select (level: Level, id: number): Promise<number> {
    const version = database.get(id) ?? 0
    runs.push(`${level} ${id}`)
    await query()
    return version
  }
  const row = release === 1
    ? cache.memoize('row', async (id: number) => `first ${await select('row', id)}`)
    : cache.memoize('row', async (id: number) => `second ${await select('row', id)}`)
  const list = cache.memoize('list', async (id: number) => {
    const rows = await Promise.all(rowsOf('list', id).map(each => row(each)))
    await select('list', id)
    return rows.join()
  })
  const page = cache.memoize('page', (id: number) => select('page', id).then(() => list(id)))
  const other = cache.memoize('other', (id: number) => select('other', id).then(() => ''))
  const functions = { row, list, page, other }
  return {
    get: (level, id) => functions[level](id),
    remove: (level, id) => functions[level].remove(id),
    async update (id, version) { database.set(id, version) },
    takeRuns: async () => runs.splice(0),
    owners: async () => Object.values(functions)
      .flatMap(({ group }) => Array.from({ length: 50 }, (_, key) => group.owner(String(key)).name)).join()
  }
}

export class GraphModel {
  readonly members = new Map<GraphMember, Release>()
  readonly #random: () => number
  readonly #versions = new Map<number, number>()
  /** The rows of each value that must be cached. */
  readonly #cached = new Map<string, number[]>()

  constructor (seed: number) {
    this.#random = seeded(seed)
  }

  async add (member: GraphMember, release: Release): Promise<void> {
    for (const [id, version] of this.#versions) await member.update(id, version)
    this.members.set(member, release)
  }

  /** A value that is made while the members disagree on a group's ring may be made again. */
  async agreesOnOwners (): Promise<boolean> {
    return new Set(await Promise.all(Array.from(this.members.keys(), member => member.owners()))).size === 1
  }

  /** Makes random reads and writes. @throws an AssertionError for a wrong value, or for a run without a reason */
  async run (steps: number): Promise<void> {
    for (let step = 0; step < steps; step++) {
      const id = Math.floor(this.#random() * ROWS)
      await (this.#random() < 0.2 ? this.#write(id) : this.#read(this.#member(), this.#pick(LEVELS), id))
    }
  }

  async #read (member: GraphMember, level: Level, id: number): Promise<void> {
    const release = this.members.get(member) as Release
    const due = this.#due(release, level, id)
    await this.#check(member, level, id)
    expect(await this.#takeRuns(), `runs for ${level} ${id} in release ${release}`).to.have.members(due)
  }

  /** Changes a row while a page that contains it is being built in all processes. */
  async #write (id: number): Promise<void> {
    const members = [...this.members.keys()]
    for (const member of members) await this.#read(member, 'page', id)
    await this.#member().remove('list', id)
    const building = members.map(member => member.get('page', id))
    const version = (this.#versions.get(id) ?? 0) + 1
    this.#versions.set(id, version)
    await Promise.all(members.map(member => member.update(id, version)))
    const writer = this.#member()
    await writer.remove('row', id)
    await Promise.all([...building, ...members.map(member => this.#check(member, 'page', id))])
    // What was loaded next to the removal may or may not be cached. The last removal follows the LIFT of the one before
    await writer.remove('row', id)
    await writer.remove('other', -1)
    await this.#takeRuns()
    for (const [name, rows] of this.#cached) if (rows.includes(id)) this.#cached.delete(name)
  }

  async #check (member: GraphMember, level: Level, id: number): Promise<void> {
    const name = this.members.get(member) === 1 ? 'first' : 'second'
    const expected = rowsOf(level, id).map(row => `${name} ${this.#versions.get(row) ?? 0}`).join()
    expect(await member.get(level, id), `${level} ${id}`).to.equal(expected)
  }

  /** The functions that a call has to run. Both releases share the results of the one that reads no row. */
  #due (release: Release, level: Level, id: number): string[] {
    const name = `${level === 'other' ? 0 : release} ${level} ${id}`
    if (this.#cached.has(name)) return []
    const rows = rowsOf(level, id)
    this.#cached.set(name, rows)
    const below = level === 'page' ? this.#due(release, 'list', id) : []
    if (level === 'list') below.push(...rows.flatMap(row => this.#due(release, 'row', row)))
    return [`${level} ${id}`, ...below]
  }

  async #takeRuns (): Promise<string[]> {
    return (await Promise.all(Array.from(this.members.keys(), member => member.takeRuns()))).flat()
  }

  #member (): GraphMember {
    return this.#pick([...this.members.keys()])
  }

  #pick<T> (choices: readonly T[]): T {
    return choices[Math.floor(this.#random() * choices.length)] as T
  }
}
