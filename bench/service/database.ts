// The shop's tables and all of its SQL.

import pg from 'pg'

export interface Product {
  id: number
  name: string
  description: string
  brand: string
  category: string
  changed: Date
}
export interface CartLine { product: number, quantity: number }

export const PRODUCTS = 50_000
export const CATEGORIES = 200
/** Products on a page of a category. */
const PAGE = 48
/** Every name is three words, one of each list. */
export const WORDS = [
  ['amber', 'azure', 'beige', 'coral', 'ivory', 'khaki', 'lilac', 'olive'],
  ['bamboo', 'canvas', 'ceramic', 'cork', 'denim', 'felt', 'linen', 'marble', 'rattan', 'velvet'],
  [
    'apron', 'basket', 'bench', 'bowl', 'candle', 'cushion', 'desk', 'frame', 'hammock', 'jug', 'kettle', 'lantern',
    'shelf', 'stool', 'tray'
  ]
] as const

const SCHEMA = `
  create extension pg_stat_statements;
  create table brands (id int primary key, name text not null);
  create table categories (id int primary key, name text not null);
  create table products (
    id int primary key, name text not null, description text not null, sales int not null,
    changed timestamptz not null default now(),
    brand int not null references brands, category int not null references categories
  );
  create table prices (product int primary key references products, cents int not null);
  create table carts (
    visitor text, product int references products, quantity int not null, primary key (visitor, product)
  );
  insert into brands select n, 'Brand ' || n from generate_series(0, 399) n;
  insert into categories select n, 'Category ' || n from generate_series(0, ${CATEGORIES - 1}) n;`

/** Numbers are spread by primes, so that neighbours have nothing in common. */
const FILL = `
  insert into products (id, name, description, sales, brand, category)
    select n, concat_ws(' ', ($1::text[])[1 + n % ${WORDS[0].length}],
        ($2::text[])[1 + n / 8 % ${WORDS[1].length}],
        ($3::text[])[1 + n / 80 % ${WORDS[2].length}], n),
      repeat('What there is to say of product ' || n || ', by those who sell it. ', 9),
      n::bigint * 7907 % 99991, n * 29 % 400, n * 13 % ${CATEGORIES}
    from generate_series(0, ${PRODUCTS - 1}) n`

const INDEXES = `
  insert into prices select id, 299 + id * 41 % 30000 from products;
  create index on products (category, sales desc, id);
  create index on products using gin (to_tsvector('simple', name))`

/** Makes the shop's tables in an empty database. */
export async function fillDatabase (url: string): Promise<void> {
  const client = new pg.Client(url)
  await client.connect()
  try {
    await client.query(SCHEMA)
    await client.query(FILL, [...WORDS])
    await client.query(INDEXES)
    await client.query('vacuum analyze')
  } finally {
    await client.end()
  }
}

export class Database {
  readonly #pool: pg.Pool

  constructor (url: string) {
    this.#pool = new pg.Pool({ connectionString: url, max: 10 })
    this.#pool.on('error', err => { console.error(`an idle connection to the database was lost: ${err.message}`) })
  }

  async products (ids: readonly string[]): Promise<Map<string, Product>> {
    const { rows } = await this.#pool.query<Product>({
      name: 'products',
      text: `select p.id, p.name, p.description, p.changed, b.name as brand, c.name as category
        from products p join brands b on b.id = p.brand join categories c on c.id = p.category
        where p.id = any($1::int[])`,
      values: [ids]
    })
    return new Map(rows.map(row => [String(row.id), row]))
  }

  async prices (ids: readonly string[]): Promise<Map<string, number>> {
    const { rows } = await this.#pool.query<{ product: number, cents: number }>({
      name: 'prices',
      text: 'select * from prices where product = any($1::int[])',
      values: [ids]
    })
    return new Map(rows.map(({ product, cents }) => [String(product), cents]))
  }

  /** The ids of the products on a page, best sellers first. @param page - category and page, as in `12/0` */
  async page (page: string): Promise<number[]> {
    const [category, number] = page.split('/').map(Number) as [number, number]
    return this.#ids('page', 'select id from products where category = $1 order by sales desc, id limit $2 offset $3', [
      category,
      PAGE,
      number * PAGE
    ])
  }

  async search (words: string): Promise<number[]> {
    return this.#ids(
      'search',
      "select id from products where to_tsvector('simple', name) @@ plainto_tsquery('simple', " +
        '$1) order by sales desc, id limit 20',
      [words]
    )
  }

  async cart (visitor: string): Promise<CartLine[]> {
    const { rows } = await this.#pool.query<CartLine>({
      name: 'cart',
      text: 'select product, quantity from carts where visitor = $1 order by product',
      values: [visitor]
    })
    return rows
  }

  async putInCart (visitor: string, product: number, quantity: number): Promise<void> {
    await this.#pool.query({
      name: 'put',
      text: 'insert into carts values ($1, $2, $3) on conflict (visitor, ' +
        'product) do update set quantity = excluded.quantity',
      values: [visitor, product, quantity]
    })
  }

  /** @returns the new price */
  async raisePrice (product: number, by: number): Promise<number | undefined> {
    const { rows } = await this.#pool.query<{ cents: number }>({
      name: 'raise',
      text: 'update prices set cents = cents + $2 where product = $1 returning cents',
      values: [product, by]
    })
    return rows[0]?.cents
  }

  async #ids (name: string, text: string, values: unknown[]): Promise<number[]> {
    const { rows } = await this.#pool.query<{ id: number }>({ name, text, values })
    return rows.map(({ id }) => id)
  }
}

/** Counts the queries of all processes, as the database does. */
export class QueryCount {
  readonly #client: pg.Client

  constructor (url: string) { this.#client = new pg.Client(url) }

  async open (): Promise<void> { await this.#client.connect() }

  async reset (): Promise<void> { await this.#client.query('select pg_stat_statements_reset()') }

  /** Since the last reset. */
  async read (): Promise<number> {
    const { rows } = await this.#client.query<{ calls: string | null }>(
      "select sum(calls) as calls from pg_stat_statements where query ~ 'products|prices|carts'"
    )
    return Number(rows[0]?.calls ?? 0)
  }

  async close (): Promise<void> { await this.#client.end() }
}
