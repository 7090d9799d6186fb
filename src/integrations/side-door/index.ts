/**
 * @packageDocumentation
 *
 * Deprecated names for the exports of `groupcache/http`.
 */

import { createHttpServer } from '../http-server/index.js'
import type { HttpServer, HttpServerGroup, HttpServerOptions } from '../http-server/index.js'

/** @deprecated Use `createHttpServer` from `groupcache/http`. */
export const createSideDoor = createHttpServer
/** @deprecated Use `HttpServer` from `groupcache/http`. */
export type SideDoor = HttpServer
/** @deprecated Use `HttpServerGroup` from `groupcache/http`. */
export type SideDoorGroup = HttpServerGroup
/** @deprecated Use `HttpServerOptions` from `groupcache/http`. */
export type SideDoorOptions = HttpServerOptions
