import { Body, Controller, Get, Param, ParseIntPipe, Patch, Query } from '@nestjs/common'
import { ListDto, UpdateDto } from './dtos'
import { ProductsService } from './products.service'

@Controller('products')
export class ProductsController {
  constructor (private readonly products: ProductsService) {}

  @Get()
  list (@Query() query: ListDto) {
    return this.products.list(query)
  }

  @Get('average-price')
  averagePrice () {
    return this.products.averagePrice()
  }

  @Get(':id')
  findOne (@Param('id', ParseIntPipe) id: number) {
    return this.products.findOne(id)
  }

  @Patch(':id')
  update (@Param('id', ParseIntPipe) id: number, @Body() changes: UpdateDto) {
    return this.products.update(id, changes)
  }
}
