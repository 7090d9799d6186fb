// Manages the nodes of a run: starts them, waits until they have found each other, and spreads gets over them.

import type { DatabaseAddress } from './database.ts'
import type { Source } from './messages.ts'
import { NodeProcess, type NodeListener } from './node-process.ts'
import { until } from './until.ts'

/** Milliseconds. Each process needs about a second of CPU time to start, and the machine may be busy. */
const formDeadline = 180_000
const dropDeadline = 60_000

export class Cluster {
  readonly nodes: NodeProcess[] = []
  readonly #program: string
  readonly #name: string
  readonly #database: DatabaseAddress
  readonly #listener: NodeListener
  readonly #signal: AbortSignal

  constructor (program: string, name: string, database: DatabaseAddress, listener: NodeListener, signal: AbortSignal) {
    this.#program = program
    this.#name = name
    this.#database = database
    this.#listener = listener
    this.#signal = signal
  }

  get running (): NodeProcess[] {
    return this.nodes.filter(node => node.state === 'running')
  }

  /** Starts some more nodes. */
  add (count: number): NodeProcess[] {
    const members = this.running.length + count
    const added = Array.from({ length: count }, (_, i) => new NodeProcess(this.#program, {
      name: `node-${this.nodes.length + i + 1}`,
      cluster: this.#name,
      members,
      database: this.#database,
      // the second one is killed
      hasPage: this.nodes.length + i === 0
    }, this.#listener))
    this.nodes.push(...added)
    return added
  }

  /** Waits until every live node sees exactly the live nodes. @throws Error that says what each saw instead */
  async formed (): Promise<void> {
    const living = this.nodes.filter(node => node.state === 'starting' || node.state === 'running')
    const names = living.map(node => node.name).sort().join()
    await until(
      () => living.every(node => node.state === 'running' && node.status?.members.toSorted().join() === names),
      {
        within: formDeadline,
        otherwise: () => `the cluster had not formed: ${living.map(describeView).join('; ')}`,
        signal: this.#signal
      }
    )
  }

  /** Waits until all other nodes have dropped the dead one. Returns the milliseconds that the slowest took. */
  async dropped (dead: NodeProcess, killedAt: number): Promise<number> {
    const survivors = this.running
    await until(() => survivors.every(node => node.dropped.has(dead.name)), {
      within: dropDeadline,
      otherwise: () => `${dead.name} was still a member for ${
        survivors.filter(node => !node.dropped.has(dead.name)).map(node => node.name).join(', ')}`,
      signal: this.#signal
    })
    return Math.max(...survivors.map(node => (node.dropped.get(dead.name) ?? Infinity) - killedAt))
  }

  /** Gets each of these cities from a randomly chosen running node. */
  get (ids: number[], from: Source, random: () => number): void {
    const running = this.running
    const parts = new Map<NodeProcess, number[]>(running.map(node => [node, []]))
    for (const id of ids) {
      const node = running[Math.floor(random() * running.length)]
      if (node !== undefined) parts.get(node)?.push(id)
    }
    for (const [node, part] of parts) if (part.length > 0) node.get(part, from)
  }

  /** Stops every node gracefully. Returns the names of those whose process did not exit by itself. */
  async stop (): Promise<string[]> {
    const ended = await Promise.all(this.running.map(async node => ({ node, alone: await node.stop() })))
    return ended.filter(({ alone }) => !alone).map(({ node }) => node.name)
  }

  /** Kills all remaining processes. */
  async end (): Promise<void> {
    await Promise.all(this.nodes.map(node => node.end()))
  }
}

function describeView (node: NodeProcess): string {
  if (node.status === undefined) return `${node.name} had not started`
  return `${node.name} saw ${node.status.members.toSorted().join(', ')}`
}
