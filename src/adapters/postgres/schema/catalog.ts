// What listeners and readers have to agree on: the tables, their tags, and the columns by which rows are named.

import { hash } from 'node:crypto'
import { feedTag } from '../../../cache/model/reserved-tags.ts'
import { refusalOf } from './coverage.ts'
import type { KeyType, Relation, SchemaFacts } from './facts.ts'

export interface Table {
  /** As `schema.table`. */
  readonly name: string
  /** Each change of the table removes this tag. A partition has that of its root table, and so the same `keys`. */
  readonly tag: string
  /** The columns by which rows can be named. Those that name the fewest rows come first. */
  readonly keys: ReadonlyMap<string, KeyType>
  readonly columns: ReadonlySet<string>
  /** Why the stream may miss a change of the table, and what to do. */
  readonly refusal: () => string | undefined
}

export interface Catalog {
  /** The name of the database. */
  readonly name: string
  /** Each result of the database has this tag. */
  readonly tag: string
  /** Differs for each run of each server. Only positions in the log of one run can be compared. */
  readonly server: string
  /** The server's digest of its schema and of {@link server}. */
  readonly digest: string
  /** The digest as a tag. Each result has that of the catalog by which its reader has named the rows. */
  readonly version: string
  readonly byOid: ReadonlyMap<number, Table>
  /** By `table` and by `schema.table`. */
  readonly byName: ReadonlyMap<string, readonly Table[]>
}

export function buildCatalog (facts: SchemaFacts): Catalog {
  const database = `${facts.system} ${facts.database}`
  const relations = new Map(facts.relations.map(relation => [relation.oid, relation]))
  const partitions = Map.groupBy(facts.relations, relation => relation.parent)
  const rootOf = (relation: Relation): Relation => {
    const parent = relation.parent === null ? undefined : relations.get(relation.parent)
    return parent === undefined ? relation : rootOf(parent)
  }
  const treeOf = (relation: Relation): Relation[] => [relation, ...partitions.get(relation.oid)?.flatMap(treeOf) ?? []]

  const byOid = new Map<number, Table>()
  const byName = new Map<string, Table[]>()
  for (const relation of facts.relations) {
    const root = rootOf(relation)
    let refusal: { text: string | undefined } | undefined
    const table: Table = {
      name: `${relation.schema}.${relation.name}`,
      tag: `${root.name}@${lettersOf(`${database} ${root.oid}`)}`,
      keys: new Map(root.keys),
      columns: new Set(relation.columns),
      refusal: () => (refusal ??= { text: refusalOf(relation, treeOf(relation), facts) }).text
    }
    byOid.set(relation.oid, table)
    for (const name of [relation.name, table.name]) byName.getOrInsert(name, []).push(table)
  }
  const { server, digest } = facts
  const tag = feedTag(hash('sha256', database, 'buffer').readUIntBE(0, 6), facts.database)
  return { name: facts.database, tag, server, digest, version: `schema@${lettersOf(database + digest)}`, byOid, byName }
}

/** A hash without digits. A digit would end the family of a tag, and all tables would share one family. */
function lettersOf (text: string): string {
  return String.fromCharCode(...hash('sha256', text, 'buffer').subarray(0, 10).map(byte => 97 + byte % 26))
}
