// Compiles a program once, so that its processes run plain JavaScript, as deployed ones would.

import { build } from 'esbuild'
import { mkdtempSync, rmSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

/**
 * @param source - a program in TypeScript
 * @returns the path of the compiled file. It is inside the project, so it finds its packages, and is deleted when this
 * process exits
 */
export async function compile (source: URL): Promise<string> {
  // the compiled file is other code than its parent's, and they would share no results
  process.env['GROUPCACHE_RELEASE'] ??= 'benchmark'
  const folder = mkdtempSync(fileURLToPath(new URL('../.tmp-', import.meta.url)))
  process.on('exit', () => { rmSync(folder, { recursive: true, force: true }) })
  const file = `${folder}/program.mjs`
  await build({
    entryPoints: [fileURLToPath(source)],
    outfile: file,
    bundle: true,
    packages: 'external',
    format: 'esm',
    platform: 'node',
    logLevel: 'silent'
  })
  return file
}
