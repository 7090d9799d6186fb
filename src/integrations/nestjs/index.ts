// A NestJS module that runs a member, and decorators that cache the results of methods and remove them.

export { Cached, InjectGroupcache, RemovesTags } from './decorators.js'
export type { AsyncMethodDecorator, CachedOptions, RemovesTagsOptions } from './decorators.js'
export { GROUPCACHE } from './metadata.js'
export { GroupcacheModule } from './module.js'
export type * from './types.js'
