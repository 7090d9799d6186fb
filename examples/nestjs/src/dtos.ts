import { Type } from 'class-transformer'
import { IsIn, IsInt, Min } from 'class-validator'

export class ListDto {
  @IsIn(['name', 'cents']) sort: 'name' | 'cents' = 'name'
  @Type(() => Number) @IsInt() @Min(0) skip = 0
}

export class UpdateDto {
  @IsInt() cents: number
}
