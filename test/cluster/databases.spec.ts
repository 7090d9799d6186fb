// What real drivers answer, cached as it is: the same in the process that loaded it and in another one.

import { Binary, Decimal128, Long, ObjectId, UUID } from 'bson'
import { expect } from 'chai'
import { Decimal } from 'decimal.js'
import mysql from 'mysql'
import mysql2 from 'mysql2/promise'
import assert from 'node:assert/strict'
import { promisify } from 'node:util'
import pg from 'pg'
import { startPrivatePostgres } from '../../examples/fastify-postgres/private-postgres.js'
import { createTestCluster } from '../../src/integrations/testing/index.js'
import { leaveOut } from '../support/leave-out.js'
import { startPrivateMariadb } from '../support/private-mariadb.js'
import type { TestCluster } from '../../src/integrations/testing/index.js'
import type { PrivateMariadb } from '../support/private-mariadb.js'

/** What is in the rows of each database. */
const ADA = { id: 1, name: 'Ada 🦉', born: new Date(Date.UTC(1815, 11, 10, 12)), photo: Buffer.from('PNG') }
const COLUMNS = 'id, name, born, photo'

describe('the cache keeps what a driver answers', () => {
  let cluster: TestCluster
  let count = 0
  before(async () => { cluster = await createTestCluster(2) })
  after(async () => { await cluster.stop() })

  /** Loads at the first member, and gets the value there and at the second one, often enough to be shared. */
  async function cached<T> (load: () => T | Promise<T>): Promise<T> {
    const groups = cluster.group<T>(`database ${count++}`, { load })
    const key = cluster.keyOwnedBy(0)
    const values: T[] = []
    for (let i = 0; i < 6; i++) for (const group of groups) values.push(await group.get(key))
    for (const value of values) assert.deepEqual(value, values[0])
    expect(groups.map(group => group.stats().loads)).to.deep.equal([1, 0])
    return values[0] as T
  }

  it('PostgreSQL, by pg: rows, an interval, and the whole result', async function () {
    const server = await startPrivatePostgres().catch((err: Error) => err)
    if (server instanceof Error) {
      console.log(`      ${server.message}`)
      this.skip()
    }
    const pool = new pg.Pool({ connectionString: server.url, max: 1 })
    try {
      await pool.query('CREATE TABLE users (id int, name text, born timestamptz, photo bytea)')
      await pool.query('INSERT INTO users VALUES ($1, $2, $3, $4)', Object.values(ADA))
      assert.deepEqual(await cached(async () => (await pool.query(`SELECT ${COLUMNS} FROM users`)).rows as unknown[]), [ADA])
      const [row] = await cached(async () => (await pool.query("SELECT interval '1 day 2 hours' AS span, '{1,2}'::int[] AS list, '{\"a\": [1]}'::jsonb AS doc")).rows as unknown[])
      assert.deepEqual(row, { span: { days: 1, hours: 2 }, list: [1, 2], doc: { a: [1] } })
      const result = await cached(() => pool.query(`SELECT ${COLUMNS} FROM users`))
      assert.deepEqual([result.rows, result.rowCount], [[ADA], 1])
    } finally {
      await pool.end()
      await server.stop()
    }
  })

  describe('MariaDB', () => {
    let server: PrivateMariadb | undefined
    before(async function () {
      server = await startPrivateMariadb()
      if (server === undefined) leaveOut(this, 'it takes MariaDB: apt-get install mariadb-server-core')
    })
    after(async () => { await server?.stop() })

    it('by mysql2: rows, and rows with what is known of their columns', async () => {
      const connection = await mysql2.createConnection({ socketPath: server?.socketPath as string, timezone: 'Z', charset: 'utf8mb4' })
      try {
        for (const query of ['CREATE DATABASE shop', 'USE shop', 'CREATE TABLE users (id int, name varchar(20) CHARACTER SET utf8mb4, born datetime, photo blob)']) await connection.query(query)
        await connection.query('INSERT INTO users VALUES (?, ?, ?, ?)', Object.values(ADA))
        const sql = `SELECT ${COLUMNS} FROM users`
        assert.deepEqual(await cached(async () => (await connection.query(sql))[0]), [ADA])
        assert.deepEqual(await cached(async () => (await connection.execute(sql))[0]), [ADA])
        const [rows, fields] = await cached(() => connection.query(`SELECT ${COLUMNS} FROM users`))
        assert.deepEqual([rows, fields.map(({ name }) => name)], [[ADA], COLUMNS.split(', ')])
      } finally {
        await connection.end()
      }
    })

    it('by mysql: rows, which are instances of RowDataPacket', async () => {
      const connection = mysql.createConnection({ socketPath: server?.socketPath as string, timezone: 'Z', charset: 'utf8mb4', database: 'shop' })
      const query = promisify(connection.query.bind(connection) as (sql: string, done: (err: Error | null, rows: unknown) => void) => void)
      try {
        assert.deepEqual(await cached(() => query(`SELECT ${COLUMNS} FROM users`)), [ADA])
      } finally {
        connection.destroy()
      }
    })
  })

  it('SQLite, by better-sqlite3, which is no dependency because it may have to be compiled: rows, buffers and large numbers', async function () {
    interface Database { exec (sql: string): void, prepare (sql: string): { run (...values: unknown[]): void, safeIntegers (): { all (): unknown[] } }, close (): void }
    const name = 'better-sqlite3'
    const open = async (): Promise<Database> => {
      const { default: Sqlite } = await import(name) as { default: new (file: string) => Database }
      return new Sqlite(':memory:')
    }
    const db = await open().catch((err: Error) => err)
    if (db instanceof Error) leaveOut(this, 'it takes better-sqlite3: npm install --no-save better-sqlite3@12')
    db.exec('CREATE TABLE users (id, name, photo)')
    db.prepare('INSERT INTO users VALUES (?, ?, ?)').run(2n ** 60n, ADA.name, ADA.photo)
    assert.deepEqual(await cached(() => db.prepare('SELECT * FROM users').safeIntegers().all()), [{ id: 2n ** 60n, name: ADA.name, photo: ADA.photo }])
    db.close()
  })

  it('documents of MongoDB, by bson, and Decimals as Prisma has them, as their toJSON says', async () => {
    const id = new ObjectId('65a1b2c3d4e5f60718293a4b')
    const uuid = new UUID('6a1f2e3d-4c5b-4a69-8877-665544332211')
    const document = { _id: id, owner: { uuid, born: ADA.born }, price: new Decimal('12.30'), total: Decimal128.fromString('1.5'), data: new Binary(Buffer.from('x')), count: Long.fromNumber(5) }
    assert.deepEqual(await cached(() => document as unknown), {
      _id: id.toHexString(), owner: { uuid: uuid.toString(), born: ADA.born }, price: '12.3', total: { $numberDecimal: '1.5' }, data: 'eA==', count: { high: 0, low: 5, unsigned: false }
    })
  })
})
