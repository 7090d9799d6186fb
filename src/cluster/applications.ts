// Names the application that this process runs. Without a cluster name, only members of one application join: all of
// them are in the same cluster by default, and would otherwise load each other's values.

import { basename, dirname, join, resolve, sep } from 'node:path'
import { MAX_NAME_BYTES } from '../util/constants.ts'
import { readSystemFile } from '../util/system-file.ts'

function packageName (folder: string): string | undefined {
  try {
    const { name } = JSON.parse(readSystemFile(join(folder, 'package.json')).replace(/^\uFEFF/, '')) as {
      name?: unknown
    }
    return typeof name === 'string' && name !== '' ? name : undefined
  } catch {
    // the file is missing or invalid: the next package.json above counts
    return undefined
  }
}

/**
 * Names the application that a process runs: by the nearest package.json above its main script that has a name, else by
 * the script's own name. So a web process and a worker of one package are one application, and so are an old and a new
 * release, wherever they are installed.
 *
 * @param script - undefined if there is none, as under `node --eval`
 * @param folder - the working directory; counts if the script belongs to a tool, such as `next start`
 */
export function applicationOf (
  script: string | undefined,
  folder: string,
  nameOf = packageName
): string | undefined {
  if (script === undefined || script === '') return undefined
  const isTool = resolve(folder, script).split(sep).includes('node_modules')
  for (let at = isTool ? folder : dirname(resolve(folder, script)); ; at = dirname(at)) {
    const name = nameOf(at) ?? (at === dirname(at) ? basename(script) : undefined)
    if (name !== undefined) return Buffer.byteLength(name) <= MAX_NAME_BYTES ? name : undefined
  }
}

let own: { readonly name: string | undefined } | undefined

/** The application of this process. PM2 starts the main script from a script of its own. */
export function thisApplication (): string | undefined {
  own ??= { name: applicationOf(process.env.pm_exec_path ?? process.argv[1], process.cwd()) }
  return own.name
}
