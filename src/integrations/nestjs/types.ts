// The public types of the module. They name no package of NestJS, which is an optional dependency.

/* eslint-disable @typescript-eslint/no-explicit-any -- stands for Nest's modules, providers and tokens */

import type { Duration, Groupcache, GroupcacheOptions, MemoizeOptions } from '../../index.js'
import type { HttpServerOptions } from '../http-server/index.js'

export interface GroupcacheModuleOptions extends GroupcacheOptions {
  /** What the application waits for before it listens. @default `{ members: 2, allowAlone: true }` */
  ready?: Parameters<Groupcache['ready']>[0] | undefined
  /** How long the requests in progress may take when the application ends. @default 5_000 */
  shutdownTimeout?: Duration | undefined
  /** Options for all `@Cached` methods. A method's own options replace them, except that its `classes` are added. */
  defaults?: MemoizeOptions<any[], any> | undefined
  /** Starts the HTTP server, for the command line and the live page. @default none */
  http?: Omit<HttpServerOptions, 'cache'> | undefined
  /**
   * With `NODE_ENV=test`, join only other applications under test, and ignore `folder` and `weight`.
   * @default true under Jest, Vitest, Mocha and `node --test`
   */
  isolateTests?: boolean | undefined
  /** The module is always global. */
  isGlobal?: true | undefined
}

export interface GroupcacheOptionsFactory {
  createGroupcacheOptions (): GroupcacheModuleOptions | Promise<GroupcacheModuleOptions>
}

/** Give one of `useFactory`, `useClass` and `useExisting`. */
export interface GroupcacheModuleAsyncOptions extends Pick<GroupcacheModuleOptions, 'isGlobal'> {
  imports?: any[]
  inject?: any[]
  useFactory?: (...args: any[]) => GroupcacheModuleOptions | Promise<GroupcacheModuleOptions>
  useClass?: new (...args: any[]) => GroupcacheOptionsFactory
  useExisting?: new (...args: any[]) => GroupcacheOptionsFactory
}

/** Nest's `DynamicModule`. */
export interface DynamicModule extends Record<'imports' | 'providers' | 'exports', any[]> {
  module: new () => object
  global: boolean
}
