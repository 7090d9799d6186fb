import { expect } from 'chai'
import { prefixesOf } from '../../../src/usage/key-prefixes.js'

it('the memory of a group is broken down by key prefix', () => {
  const keys = ['user:1', 'user:2', 'https://shop.example/products/1', 'https://shop.example/products/2?a=b', 'order42', 'order43', '17', '']
  const found = prefixesOf(keys.map((key, i) => ({ key, cost: 100 * (8 - i) })), { items: 80, bytes: 36_000 }, 10)
  expect(found).to.deep.equal([
    { beginning: 'user:', bytes: 15_000, items: 20 },
    { beginning: 'https://shop.example/products/', bytes: 11_000, items: 20 },
    { beginning: 'order', bytes: 7_000, items: 20 },
    { beginning: '', bytes: 3_000, items: 20 }
  ])
  expect(prefixesOf([], { items: 0, bytes: 0 }, 5)).to.deep.equal([])
})
