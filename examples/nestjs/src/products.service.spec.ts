import { NotFoundException, type DynamicModule } from '@nestjs/common'
import { Test, type TestingModule } from '@nestjs/testing'
import { getRepositoryToken } from '@nestjs/typeorm'
import { GroupcacheModule } from 'groupcache/nestjs'
import { Product } from './entities'
import { ProductsService } from './products.service'

describe.each<[string, DynamicModule[], number]>([
  ['without the cache', [], 2],
  ['with the cache', [GroupcacheModule.forRoot({ classes: [Product] })], 1]
])('ProductsService %s', (_title, imports, queries) => {
  const repository = { findOne: jest.fn(), update: jest.fn() }
  let module: TestingModule
  let service: ProductsService

  beforeEach(async () => {
    jest.resetAllMocks()
    const providers = [ProductsService, { provide: getRepositoryToken(Product), useValue: repository }]
    module = await Test.createTestingModule({ imports, providers }).compile()
    service = module.get(ProductsService)
  })
  afterEach(() => module.close())

  it('finds a product, and finds it changed after an update', async () => {
    const product = Object.assign(new Product(), { id: 7, cents: 250 })
    repository.findOne.mockResolvedValue(product)
    expect([await service.findOne(7), await service.findOne(7)]).toStrictEqual([product, product])
    expect(repository.findOne).toHaveBeenCalledTimes(queries)
    product.cents = 300
    await service.update(7, { cents: 300 })
    expect((await service.findOne(7)).price).toBe('$3.00')
  })

  it('throws NotFoundException for a missing product', async () => {
    repository.findOne.mockResolvedValue(null)
    await expect(service.findOne(7)).rejects.toBeInstanceOf(NotFoundException)
  })
})
