// Memoizes the decorated methods of one application.

import { InvalidParametersError } from '@libp2p/interface'
import type { DiscoveryService } from '@nestjs/core'
import type { Groupcache, MemoizeOptions } from '../../index.js'

/** The injection token of the cache, for `app.get()`, factories and mocks. */
export const GROUPCACHE = 'GROUPCACHE'
/** The injection token of the MethodCache, and the property under which providers have it. */
export const METHOD_CACHE = Symbol('groupcache')
/** The key of the metadata that lists the cached methods of a prototype. */
export const CACHED_METHODS = Symbol('cached methods')

export type Method = (...args: unknown[]) => unknown
export interface Provider { [METHOD_CACHE]?: unknown }

interface CachedMethod {
  readonly property: string | symbol
  readonly method: Method
  readonly options: MemoizeOptions<unknown[], unknown> & { name?: string | undefined }
}

/** Includes inherited methods. @returns undefined if the class uses none of the decorators */
export function cachedMethodsOf (target: unknown): CachedMethod[] | undefined {
  return Reflect.getMetadata(CACHED_METHODS, Object(target) as object) as CachedMethod[] | undefined
}

/** @internal */
export class MethodCache {
  readonly cache: Groupcache
  readonly #discovery: DiscoveryService
  /** Instances are named after their tokens, because those of one class may have different data sources. */
  readonly #names = new WeakMap<Provider, string>()
  readonly #groups = new Map<string, { Class: unknown, cached: CachedMethod, memoized: Method }>()

  constructor (cache: Groupcache, discovery: DiscoveryService) {
    this.cache = cache
    this.#discovery = discovery
  }

  /** Opens the groups of all providers and controllers. @throws InvalidParametersError */
  scan (): void {
    for (const wrapper of [...this.#discovery.getProviders(), ...this.#discovery.getControllers()]) {
      const instance = wrapper.instance as Provider
      const methods = cachedMethodsOf(instance)
      if (methods === undefined || wrapper.isAlias || this.#names.has(instance)) continue
      const name = String(wrapper.name)
      if (methods.length > 0 && !wrapper.isDependencyTreeStatic()) {
        throw new InvalidParametersError(
          `@Cached: expected a singleton, got the request-scoped ${name}, whose results may depend on the request`
        )
      }
      // Nest injects nothing into the result of a factory
      instance[METHOD_CACHE] = this
      this.#names.set(instance, name)
      for (const cached of methods) this.memoized(instance, cached)
    }
  }

  memoized (instance: Provider, cached: CachedMethod): Method {
    const Class = instance.constructor
    // the application has not been initialized yet, or a module was loaded lazily
    if (!this.#names.has(instance)) this.scan()
    // a scan does not find the instances of a transient provider
    if (!this.#names.has(instance)) this.#names.set(instance, Class.name)
    const name = cached.options.name ?? `${this.#names.get(instance)}.${String(cached.property)}`
    let group = this.#groups.get(name)
    if (group === undefined) {
      const { name: _name, ...options } = cached.options
      group = { Class, cached, memoized: this.cache.memoize(name, cached.method, { errors: 'original', ...options }) }
      this.#groups.set(name, group)
    }
    if (group.Class === Class && group.cached === cached) return group.memoized
    throw new InvalidParametersError(`@Cached: expected one method named ${name}, got two. Give each its own \`name\``)
  }
}
