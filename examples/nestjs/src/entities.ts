import { Exclude, Expose } from 'class-transformer'
import { Column, CreateDateColumn, Entity, ManyToOne, PrimaryGeneratedColumn } from 'typeorm'

@Entity()
export class Seller {
  @PrimaryGeneratedColumn() id: number
  @Column() name: string
  @Column() @Exclude() passwordHash: string
}

@Entity()
export class Product {
  @PrimaryGeneratedColumn() id: number
  @Column() name: string
  @Column() cents: number
  @CreateDateColumn() createdAt: Date
  @ManyToOne(() => Seller, { eager: true }) seller: Seller

  @Expose()
  get price (): string {
    return `$${(this.cents / 100).toFixed(2)}`
  }
}
