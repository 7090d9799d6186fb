// Keeps an application under test apart from a development server with the same root module. They have different
// databases, so neither may get the other's values.

import { hash } from 'node:crypto'
import { warnOnce } from '../../util/warnings.js'
import type { GroupcacheModuleOptions } from './types.js'

/** The options with which an application joins only other applications of the same test worker. */
export function isolated (options: GroupcacheModuleOptions): GroupcacheModuleOptions {
  // a test cannot reach the stores that a weight of 0 counts on, and a folder would outlive its database
  const { weight: _weight, folder: _folder, ...rest } = options
  const { cluster = hash('sha256', process.cwd()).slice(0, 8), discovery = [], ready } = options
  const worker = process.env.JEST_WORKER_ID ?? process.env.VITEST_POOL_ID
  // this may be a staging server, whose operator expects it to join stores and other services
  if (worker === undefined && options.isolateTests === undefined && discovery.length > 0) {
    warnOnce(
      'GROUPCACHE_TEST_CLUSTER',
      'NODE_ENV is "test", so this application joins only other applications under test. Set `isolateTests` to true ' +
        'if that is intended, or to false if this is a server'
    )
  }
  return { ...rest, cluster: `${cluster}-test${worker ?? ''}`, ready: ready && { ...ready, allowAlone: true } }
}
