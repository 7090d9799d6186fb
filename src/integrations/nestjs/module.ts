// The module: starts a member with the application, and hands over its values when the application ends.

import { ConfigurableModuleBuilder, Logger } from '@nestjs/common'
import { DiscoveryModule, DiscoveryService, HttpAdapterHost } from '@nestjs/core'
import { createGroupcache, endServer, stopOnSignals } from '../../index.js'
import { GROUPCACHE, METHOD_CACHE, MethodCache } from './method-cache.js'
import type { BeforeApplicationShutdown, OnApplicationShutdown, OnModuleInit } from '@nestjs/common'
import type { Server } from 'node:http'
import type { Groupcache, StandaloneGroupcache } from '../../index.js'
import type { DynamicModule, GroupcacheModuleAsyncOptions, GroupcacheModuleOptions } from './types.js'

const { ConfigurableModuleClass: OptionsModule, MODULE_OPTIONS_TOKEN: OPTIONS } =
  new ConfigurableModuleBuilder<GroupcacheModuleOptions>().setFactoryMethodName('createGroupcacheOptions').build()

/** Import it once, in the root module. */
export class GroupcacheModule {
  static forRoot (options: GroupcacheModuleOptions = {}): DynamicModule {
    return this.forRootAsync({ useFactory: () => options })
  }

  static forRootAsync (options: GroupcacheModuleAsyncOptions): DynamicModule {
    const { imports = [], providers = [] } = OptionsModule.registerAsync(options)
    return {
      module: GroupcacheModule,
      global: true,
      imports: [...imports, DiscoveryModule],
      providers: [
        ...providers,
        { provide: GROUPCACHE, inject: [OPTIONS], useFactory: startMember },
        {
          provide: METHOD_CACHE,
          inject: [GROUPCACHE, DiscoveryService],
          useFactory: (cache: Groupcache, discovery: DiscoveryService) => new MethodCache(cache, discovery)
        },
        { provide: lifecycle, inject: [GROUPCACHE, METHOD_CACHE, OPTIONS, HttpAdapterHost], useFactory: lifecycle }
      ],
      exports: [GROUPCACHE, METHOD_CACHE]
    }
  }
}

async function startMember (
  { ready, shutdownTimeout, isGlobal, ...options }: GroupcacheModuleOptions
): Promise<StandaloneGroupcache> {
  const logger = new Logger('Groupcache')
  // tests must not share values with each other, or with a development server
  const isTest = process.env.NODE_ENV === 'test'
  const cache = await createGroupcache({
    log: { info: logger.log.bind(logger), warn: logger.warn.bind(logger) },
    ...isTest && { discovery: [], listen: ['127.0.0.1:0'] },
    ...options
  })
  // many tests never close their application
  return isTest ? cache.unref() : cache
}

function lifecycle (
  cache: StandaloneGroupcache,
  methods: MethodCache,
  { ready = { members: 2, allowAlone: true }, shutdownTimeout: timeout }: GroupcacheModuleOptions,
  host: Partial<HttpAdapterHost>
): OnModuleInit & BeforeApplicationShutdown & OnApplicationShutdown {
  let server: Server | undefined
  let removeListeners: (() => void) | undefined
  return {
    async onModuleInit () {
      const found = host.httpAdapter?.getHttpServer() as Server | undefined
      // a server for HTTP/2 alone cannot be drained
      if (found?.closeIdleConnections !== undefined) server = found
      try {
        // only groups that are open receive the values of a predecessor
        methods.scan()
        await cache.ready(ready)
        // without enableShutdownHooks(), Nest calls neither of the next two hooks on a signal
        removeListeners = stopOnSignals(cache, { server, timeout, unlessHandled: true })
      } catch (err) {
        await cache.stop()
        throw err
      }
    },

    /** Nest closes the server next, and would wait for as long as any keep-alive client stays busy. */
    async beforeApplicationShutdown () {
      await Promise.all([server?.listening === true && endServer(server, timeout), cache.handOver()])
    },

    async onApplicationShutdown () {
      removeListeners?.()
      await cache.stop()
    }
  }
}
