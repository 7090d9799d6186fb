// A process with the options that a test names, and no others. Its argument is the URL of the package's entry.

import { answerCalls } from './ipc-calls.ts'
import type * as Groupcache from '../../src/index.ts'

type Options = Groupcache.GroupcacheOptions & { seed?: string, blocksFor?: number }

const { createGroupcache, bootstrap } = await import(process.argv[2] as string) as typeof Groupcache
const warnings: string[] = []
let cache: Groupcache.StandaloneGroupcache

process.removeAllListeners('warning').on('disconnect', () => { process.exit() })
  .on('warning', ({ code = '' }: Error & { code?: string }) => { warnings.push(code) })

function block (ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
}

answerCalls({
  async start ({ seed, blocksFor = 0, ...options }: Options) {
    if (seed !== undefined) options.discovery = [bootstrap([seed])]
    cache = await createGroupcache({ cluster: 'shop', ...options })
    block(blocksFor)
    await cache.ready({ allowAlone: true })
  },
  block,
  stop: () => cache.stop(),
  write: () => cache.removeByTag('rows'),
  members: () => cache.members.length,
  warnings: () => warnings
})
