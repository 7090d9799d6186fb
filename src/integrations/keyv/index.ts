// A store for Keyv 5 and 6, and through Keyv for cache-manager and @nestjs/cache-manager: one cache for all processes.

export { KeyvGroupcache } from './keyv-groupcache.js'
export type { KeyvEntry, KeyvGroupcacheOptions } from './keyv-groupcache.js'
export { wrap } from './wrap.js'
export type { Wrapped, WrapOptions } from './wrap.js'
