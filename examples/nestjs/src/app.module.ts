import { Module } from '@nestjs/common'
import { TypeOrmModule } from '@nestjs/typeorm'
import { host } from 'groupcache'
import { GroupcacheModule } from 'groupcache/nestjs'
import { Product, Seller } from './entities'
import { ProductsController } from './products.controller'
import { ProductsService } from './products.service'

const { DATABASE_URL: url, CACHE_SECRET: secret, CACHE } = process.env
const cache = { cluster: 'nestjs-shop', secret, discovery: [host()], listen: ['127.0.0.1:0'], context: 'none' as const }

@Module({
  imports: [
    ...CACHE === 'off' ? [] : [GroupcacheModule.forRoot({ ...cache, classes: [Product, Seller] })],
    TypeOrmModule.forRoot({ type: 'postgres', url, entities: [Product, Seller], logging: ['query'] }),
    TypeOrmModule.forFeature([Product])
  ],
  controllers: [ProductsController],
  providers: [ProductsService]
})
export class AppModule {}
