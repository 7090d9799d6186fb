// A NestJS API whose responses are cached for all its processes.

import 'reflect-metadata'
import { CACHE_MANAGER, CacheInterceptor, CacheModule } from '@nestjs/cache-manager'
import { Controller, Delete, Get, Inject, Module, Param, UseInterceptors } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { createGroupcache, host } from 'groupcache'
import { KeyvGroupcache } from 'groupcache/keyv'
import { Keyv } from 'keyv'
import type { OnApplicationShutdown } from '@nestjs/common'
import type { Cache } from 'cache-manager'

// host() finds the processes on this machine; docs/discovery.md lists the other sources
const cache = await createGroupcache({ cluster: 'reports', discovery: [host()], listen: ['/ip4/127.0.0.1/tcp/0'] })

@Controller('reports')
class ReportsController {
  constructor (@Inject(CACHE_MANAGER) private readonly answers: Cache) {}

  @Get(':id')
  @UseInterceptors(CacheInterceptor)
  report (@Param('id') id: string): object {
    return { id, madeBy: process.pid }
  }

  /** Whether the response above is cached yet. CacheInterceptor caches it only after sending it. */
  @Get(':id/cached')
  async isCached (@Param('id') id: string): Promise<boolean> {
    return await this.answers.get(`/reports/${id}`) !== undefined
  }

  @Delete()
  async clear (): Promise<void> {
    await this.answers.clear()
  }
}

@Module({
  imports: [CacheModule.register({ stores: [new Keyv({ store: new KeyvGroupcache(cache), namespace: 'answers' })], ttl: 60_000 })],
  controllers: [ReportsController]
})
class AppModule implements OnApplicationShutdown {
  async onApplicationShutdown (): Promise<void> {
    await cache.stop()
  }
}

const app = await NestFactory.create(AppModule, { logger: ['error', 'warn'] })
app.enableShutdownHooks()
await cache.ready({ members: 2, ifThere: true })   // the first process does not wait for others
await app.listen(process.env.PORT ?? 0, '127.0.0.1')
console.log(await app.getUrl())
