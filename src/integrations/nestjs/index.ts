// A NestJS module that runs a member, and decorators that cache the results of methods and remove them.

export { Cached, InjectGroupcache, RemovesTags, type AsyncMethodDecorator, type CachedOptions } from './decorators.js'
export { GROUPCACHE } from './method-cache.js'
export { GroupcacheModule } from './module.js'
export type * from './types.js'
