// The values of the benchmark. Each is made from a number, which a reader can find in it again.

export interface Product {
  id: number
  name: string
  cents: number
  isActive: boolean
  sellerId: number
  summary: string
  updatedAt: Date
}

export interface Shape<V = unknown> {
  make (this: void, id: number): V
  idOf (this: void, value: V): number | undefined
  tags (this: void, value: V): string[]
}

export type ShapeName = 'One row' | '50 rows' | '500 rows' | '100 kB page' | '1 MB page'

/** The ids of two values differ by at least this much, so that no lists overlap. */
export const ID_STEP = 10_000

/** @param scale - multiplies the length of texts and lists */
export function catalogue (scale: number): Record<ShapeName, Shape> {
  const summary = 'Keeps tea warm. '.repeat(Math.round(6 * scale))
  const tagOf = ({ id }: Product): string => `product:${id}`
  const product = (id: number): Product => ({
    id,
    name: `Teapot no. ${id}`,
    cents: 500 + id % 499,
    isActive: id % 7 > 0,
    sellerId: id % 101,
    summary,
    updatedAt: new Date(Date.UTC(2024, 0) + id)
  })
  const list = (length: number): Shape<Product[]> => ({
    make: first => Array.from({ length: Math.round(length * scale) }, (_, i) => product(first + i)),
    idOf: ([first]) => first?.id,
    tags: products => products.map(tagOf)
  })
  const page = (length: number): Shape<string> => {
    const line = '<li>Teapots, café au lait bowls</li>'
    const body = line.repeat(length * scale / line.length)
    return { make: id => [id, body].join(' '), idOf: html => Number.parseInt(html.slice(0, 16)), tags: () => ['pages'] }
  }
  const row: Shape<Product> = { make: product, idOf: ({ id }) => id, tags: one => [tagOf(one)] }
  return {
    'One row': row,
    '50 rows': list(50),
    '500 rows': list(500),
    '100 kB page': page(100_000),
    '1 MB page': page(1_000_000)
  }
}
