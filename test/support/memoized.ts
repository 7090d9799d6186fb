// Memoized functions at all members of a virtual cluster, and a table with transactions for them to read.

import { AsyncLocalStorage } from 'node:async_hooks'
import type { MemoizeOptions, Memoized } from '../../src/index.ts'
import type { VirtualCluster } from './virtual-cluster.ts'

let functions = 0

/** Memoizes a function of an id under a new name. `runs` counts its runs at all members. */
export function memoizeAll<Name extends string, V> (
  cluster: VirtualCluster<Name>,
  fn: (id: string, member: Name) => V,
  options?: MemoizeOptions<[id: string], Awaited<V>>
): Record<Name, Memoized<[id: string], Awaited<V>>> & { runs: number } {
  const name = `fn${++functions}`
  const counts = { runs: 0 }
  const entries = cluster.names.map(member => {
    const memoized = cluster.member(member).memoize(name, (id: string) => {
      counts.runs++
      return fn(id, member)
    }, { key: id => id, ...options })
    // `row.a(id)` is not meant as a call with a `this`
    return [member, Object.assign((id: string) => memoized(id), memoized)]
  })
  return Object.assign(counts, Object.fromEntries(entries) as Record<Name, Memoized<[id: string], Awaited<V>>>)
}

/** Its queries join the transaction of their async context. A row is 'old' until it is updated. */
export class Table {
  readonly #committed = new Map<string, string>()
  readonly #uncommitted = new AsyncLocalStorage<Map<string, string>>()

  readonly select = (id: string): string => this.#uncommitted.getStore()?.get(id) ?? this.#committed.get(id) ?? 'old'

  update (id: string, value = 'new'): void {
    (this.#uncommitted.getStore() ?? this.#committed).set(id, value)
  }

  /** Commits unless `work` throws. */
  async transaction<T> (work: () => Promise<T>): Promise<T> {
    const writes = new Map<string, string>()
    const result = await this.#uncommitted.run(writes, work)
    for (const [id, value] of writes) this.#committed.set(id, value)
    return result
  }

  /** An enabled AsyncLocalStorage would slow down all later tests. */
  close (): void {
    this.#uncommitted.disable()
  }
}

export const ROW_TAGS = { tags: (_value: unknown, id: string): string[] => [`row:${id}`] }
