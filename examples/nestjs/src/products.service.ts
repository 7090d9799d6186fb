import { Injectable, NotFoundException } from '@nestjs/common'
import { InjectRepository } from '@nestjs/typeorm'
import { Cached, RemovesTags } from 'groupcache/nestjs'
import { Repository } from 'typeorm'
import { ListDto, UpdateDto } from './dtos'
import { Product } from './entities'

@Injectable()
export class ProductsService {
  constructor (@InjectRepository(Product) private readonly products: Repository<Product>) {}

  @Cached({ ttl: '1h', tags: product => [`product:${product.id}`] })
  async findOne (id: number): Promise<Product> {
    const product = await this.products.findOne({ where: { id }, comment: `product ${id} for ${process.pid}` })
    if (product === null) throw new NotFoundException(`There is no product ${id}`)
    return product
  }

  @Cached({ ttl: '1h', tags: ['products'] })
  list ({ sort, skip }: ListDto): Promise<Product[]> {
    return this.products.find({ order: { [sort]: 'DESC', id: 'ASC' }, skip, take: 10 })
  }

  @Cached({ ttl: '1h', tags: ['products'] })
  averagePrice (): Promise<number | null> {
    return this.products.average('cents')
  }

  @RemovesTags(id => [`product:${id}`, 'products'])
  async update (id: number, changes: UpdateDto): Promise<void> {
    await this.products.update(id, changes)
  }
}
