// The build that generated programs run on: the working tree or any commit, bundled so that its limits can change.

import { build, type Plugin } from 'esbuild'
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { buildReleased } from '../released.ts'
import type { buildStandalone } from '../../../src/api/standalone-node.ts'
import type { bootstrap } from '../../../src/discovery/bootstrap.ts'
import type * as keyvAdapter from '../../../src/integrations/keyv/index.ts'
import type { MemoryNetwork } from '../../../src/integrations/testing/memory-network.ts'
import type { networkTransport } from '../../../src/integrations/testing/transport.ts'
import type { Clock } from '../../../src/util/clock.ts'

/** The constants of src/util/constants.ts that a seed may shrink, with the range that it draws from. */
export const SMALL_LIMITS = {
  MAX_BATCH_KEYS: { min: 2, max: 6 },
  MAX_LOGGED_REMOVALS: { min: 2, max: 12 },
  MAX_RECENT_REMOVALS: { min: 8, max: 16 },
  MAX_REMOVED_TAGS: { min: 2, max: 6 },
  MAX_TAGS: { min: 8, max: 12 }
}

export type Limits = Partial<Record<keyof typeof SMALL_LIMITS, number>>

export interface Build {
  buildStandalone: typeof buildStandalone
  bootstrap: typeof bootstrap
  keyvAdapter: typeof keyvAdapter
  MemoryNetwork: typeof MemoryNetwork
  networkTransport: typeof networkTransport
  systemClock: Clock
  INIT_OPTIONS: readonly string[]
  /** The limits that are not given get their usual values. Call it while no member runs. */
  setLimits: (limits: Limits) => void
}

const ROOT = fileURLToPath(new URL('../../..', import.meta.url))
const ENTRY = `
  export { buildStandalone } from './src/api/standalone-node.ts'
  export { INIT_OPTIONS } from './src/api/settings.ts'
  export { bootstrap } from './src/discovery/bootstrap.ts'
  export * as keyvAdapter from './src/integrations/keyv/index.ts'
  export { MemoryNetwork } from './src/integrations/testing/memory-network.ts'
  export { networkTransport } from './src/integrations/testing/transport.ts'
  export { systemClock } from './src/util/clock.ts'
  export { setLimits } from './src/util/constants.ts'`

/** @param commit - by default the working tree */
export async function loadBuild (commit?: string): Promise<Build> {
  const resolveDir = commit === undefined ? ROOT : fileURLToPath(await buildReleased(commit))
  // the bundle finds its dependencies from this folder
  const cache = join(ROOT, 'node_modules/.cache')
  mkdirSync(cache, { recursive: true })
  const folder = mkdtempSync(join(cache, 'programs-'))
  // the source reads its version from its own package
  copyFileSync(join(resolveDir, 'package.json'), join(folder, 'package.json'))
  const outfile = join(folder, 'build.mjs')
  try {
    await build({
      stdin: { contents: ENTRY, resolveDir },
      outfile,
      bundle: true,
      packages: 'external',
      format: 'esm',
      platform: 'node',
      tsconfig: join(ROOT, 'tsconfig.json'),
      plugins: [editSources],
      logLevel: 'error'
    })
    return await import(pathToFileURL(outfile).href) as Build
  } finally {
    rmSync(folder, { recursive: true })
  }
}

const editSources: Plugin = {
  name: 'edit-sources',
  setup (bundler) {
    bundler.onResolve({ filter: /^file:/ }, ({ path }) => ({ path, external: true }))
    bundler.onLoad({ filter: /mail.line-transport\.ts$/ }, () =>
      ({ contents: `export { VirtualLines as TlsLines } from '${import.meta.resolve('./lines.ts')}'` }))
    bundler.onLoad({ filter: /\.ts$/ }, ({ path }) => {
      // some modules read the files next to them
      const source = readFileSync(path, 'utf8').replaceAll('import.meta.url', JSON.stringify(pathToFileURL(path)))
      return { contents: /util.constants\.ts$/.test(path) ? withVariableLimits(source) : source, loader: 'ts' }
    })
  }
}

function withVariableLimits (source: string): string {
  const names = Object.keys(SMALL_LIMITS)
  return `${source.replace(new RegExp(`const (?=(${names.join('|')}) =)`, 'g'), 'let ')}
    const USUAL = { ${names.join()} }
    export function setLimits (limits) { ({ ${names.join()} } = { ...USUAL, ...limits }) }`
}
