// The decorators. Each wraps a method, which runs unchanged in an instance that has not been given a cache.

/* eslint-disable @typescript-eslint/no-explicit-any -- a decorator's options cannot infer types from its method */

import { InvalidParametersError } from '@libp2p/interface'
import { Inject, Optional } from '@nestjs/common'
import { CACHED_METHODS, GROUPCACHE, METHOD_CACHE, MethodCache, cachedMethodsOf } from './method-cache.js'
import type { MemoizeOptions } from '../../index.js'
import type { Method, Provider } from './method-cache.js'

export interface CachedOptions extends MemoizeOptions<any[], any> {
  /** The name of the group. @default the names of the provider and the method, such as `ProductsService.findOne` */
  name?: string | undefined
}

/** Decorates a method that returns a promise. */
export type AsyncMethodDecorator = <M extends (...args: any[]) => PromiseLike<unknown>>(
  prototype: object, property: string | symbol, descriptor: TypedPropertyDescriptor<M>
) => void

/** Injects the application's `StandaloneGroupcache`. */
export function InjectGroupcache (): PropertyDecorator & ParameterDecorator {
  return Inject(GROUPCACHE)
}

/** Caches the results of a method for the whole cluster, as `memoize` does, with `errors: 'original'` by default. */
export function Cached (options: CachedOptions = {}): AsyncMethodDecorator {
  return (prototype, property, descriptor) => {
    const cached = { property, method: descriptor?.value as Method, options }
    wrap(prototype, descriptor, (methods, self, args) => methods.memoized(self, cached).apply(self, args))
    Reflect.defineMetadata(CACHED_METHODS, [...cachedMethodsOf(prototype) ?? [], cached], prototype)
  }
}

/**
 * Removes tags from all groups after a method has succeeded. The method's promise resolves when they are removed.
 * @param tags - a function gets the arguments before the method can change them: TypeORM's `remove` clears the id
 */
export function RemovesTags (tags: readonly string[] | ((...args: any[]) => readonly string[])): AsyncMethodDecorator {
  return (prototype, _property, descriptor) => {
    wrap(prototype, descriptor, async ({ cache }, self, args, method) => {
      const removed = typeof tags === 'function' ? tags(...args) : tags
      if (!Array.isArray(removed)) {
        throw new InvalidParametersError(`@RemovesTags: expected an array of tags, got ${typeof removed}`)
      }
      const result = await method.apply(self, args)
      await Promise.all(removed.map((tag: string) => cache.removeByTag(tag)))
      return result
    })
  }
}

/** Replaces a method with one that calls `withCache`, and has Nest inject the cache into instances of its class. */
function wrap (
  prototype: object,
  descriptor: PropertyDescriptor | undefined,
  withCache: (methods: MethodCache, self: Provider, args: unknown[], method: Method) => unknown
): void {
  if (typeof descriptor?.value !== 'function' || typeof prototype !== 'object') {
    throw new InvalidParametersError('decorator: expected an instance method, got a static method or a property')
  }
  const method = descriptor.value as Method
  // a proxy keeps the method's name and length
  const wrapped = descriptor.value = new Proxy(method, {
    apply (_method, self: Provider, args: unknown[]) {
      const methods = self?.[METHOD_CACHE]
      // a test that mocks all dependencies injects something else
      return methods instanceof MethodCache ? withCache(methods, self, args, method) : method.apply(self, args)
    }
  })
  // other decorators, such as @Get, keep their settings on the function
  for (const key of Reflect.getMetadataKeys(method)) {
    Reflect.defineMetadata(key, Reflect.getMetadata(key, method), wrapped)
  }
  if (cachedMethodsOf(prototype) !== undefined) return
  Reflect.defineMetadata(CACHED_METHODS, [], prototype)
  Inject(METHOD_CACHE)(prototype, METHOD_CACHE)
  Optional()(prototype, METHOD_CACHE)
}
