/**
 * @packageDocumentation
 *
 * A driver for unstorage 1 and 2, with which all processes share one storage. For Nuxt and Nitro, add the module
 * `groupcache/nitro`; docs/nuxt.md has the lines.
 */

import '../../util/polyfills.js'

export { groupcacheDriver, groupcacheDriver as default, type UnstorageDriver } from './driver.js'
export type { UnstorageOptions } from './options.js'
/** @internal */
export { startForNitro } from './nitro-plugin.js'
/** @internal */
export { driverSettings } from './options.js'
/** @internal */
export { withoutPlaceholders } from './placeholders.js'
