/**
 * @packageDocumentation
 *
 * The HTTP server of a member: its cache over HTTP, a caching proxy for an HTTP origin, and a live page.
 *
 * ```ts
 * import { createGroupcache } from 'groupcache'
 * import { createSideDoor } from 'groupcache/side-door'
 *
 * const cache = await createGroupcache()
 * const server = await createSideDoor({ cache, groups: { pages: { origin: 'http://127.0.0.1:8000/{key}' } } })
 * ```
 */

export { createSideDoor } from './server.js'
export type { SideDoorGroup, SideDoorOptions } from './options.js'
export type { SideDoor } from './server.js'
