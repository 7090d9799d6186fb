// Runs the examples of the guides, in virtual time. "About the examples" in docs/how-it-works.md describes the names
// that they use without declaring them.

import * as asyncHooks from 'node:async_hooks'
import { formatWithOptions } from 'node:util'
import * as zlib from 'node:zlib'
import * as groupcache from '../../src/index.ts'
import { sharedCluster, startCluster, type MemberOptions } from './virtual-cluster.ts'
import { sleep } from './virtual-time.ts'

type Name = 'A' | 'B' | 'C'

const AsyncFunction = (async () => {}).constructor as new (...source: string[]) => (...args: unknown[]) => Promise<void>
/** Milliseconds after which the members know each other's new groups. */
const ANNOUNCE_TIME = 500
/** The first line of an example whose members need options. */
const OPTIONS = /^\/\/ each process calls createGroupcache\((.*)\)/
const IMPORT = /^import (\{.*\}) from ('.*')$/gm

/** What an example says that it prints: the comments after its `console.log` calls, each up to a remark after ': '. */
export function statedOutput (code: string): string[] {
  return Array.from(code.matchAll(/console\.log\(.*\/\/ (.*)/g), ([, comment = '']) =>
    /^(?:[[{].*[\]}]|.*?)(?=: |$)/.exec(comment)?.[0] ?? comment)
}

/** Call it in a test that has virtual time. @returns the lines that the example has printed */
export async function runExample (code: string): Promise<string[]> {
  const printed: string[] = []
  const storages: Array<asyncHooks.AsyncLocalStorage<unknown>> = []
  // an enabled one would slow down all later tests
  class AsyncLocalStorage<T> extends asyncHooks.AsyncLocalStorage<T> {
    constructor () {
      super()
      storages.push(this)
    }
  }
  const scope = {
    ...code.includes('inEachProcess') ? await threeProcesses(code) : { cache: (await sharedCluster('A')).member('A') },
    console: { log: (...values: unknown[]) => printed.push(formatWithOptions({ breakLength: Infinity }, ...values)) },
    db: createDatabase(new AsyncLocalStorage()),
    modules: { groupcache, 'node:async_hooks': { AsyncLocalStorage }, 'node:zlib': zlib },
    sleep
  }
  try {
    const body = `'use strict'; ${code.replaceAll(IMPORT, 'const $1 = modules[$2]')}`
    await new AsyncFunction(...Object.keys(scope), body)(...Object.values(scope))
  } finally {
    for (const storage of storages) storage.disable()
  }
  return printed
}

async function threeProcesses (code: string): Promise<object> {
  const options: unknown = await new AsyncFunction(`return ${OPTIONS.exec(code)?.[1] ?? '{}'}`)()
  const cluster = await startCluster<Name>(['A', 'B', 'C'], options as MemberOptions)
  return {
    async inEachProcess (define: (cache: groupcache.Groupcache) => unknown) {
      const defined = cluster.names.map(name => define(cluster.member(name)))
      await sleep(ANNOUNCE_TIME)
      return defined
    },
    cutOff (name: Name) {
      cluster.isolate(name)
      return () => { cluster.heal() }
    },
    kill: (name: Name) => cluster.kill(name),
    stop: (name: Name) => cluster.stop(name)
  }
}

/** Its queries join the transaction of their async context. */
function createDatabase (transactions: asyncHooks.AsyncLocalStorage<Map<string, number>>): object {
  let committed = new Map([['coffee', 5], ['tea', 3]])
  const rows = (): Map<string, number> => transactions.getStore() ?? committed
  async function query<T> (result: T): Promise<T> {
    db.queries++
    await sleep(db.delay)
    if (db.isDown) throw new Error('the database is down')
    return result
  }
  const db = {
    queries: 0,
    delay: 100,
    isDown: false,
    price: (item: string) => query(rows().get(item) ?? null),
    prices: (items: string[]) =>
      query([...rows()].filter(([item]) => items.includes(item)).map(([item, price]) => ({ item, price }))),
    items: () => query([...rows().keys()]),
    setPrice (item: string, price: number) { rows().set(item, price) },
    async transaction (work: () => Promise<void>) {
      const changed = new Map(committed)
      await transactions.run(changed, work)
      committed = changed
    }
  }
  return db
}
