// All kinds of requests, for code that lists them.

export * from './cluster.js'
export * from './invalidation.js'
export * from './read.js'
export * from './touch.js'
export * from './transfer.js'
