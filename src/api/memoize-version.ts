// The version of a memoized function that has been given none.

import { hash } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { versionOption } from '../base/validation.ts'
import { callersOf } from '../util/call-sites.ts'
import { readSystemFile } from '../util/system-file.ts'

/** 48 bits. The version travels with each result. */
const DIGEST_LENGTH = 8
/** Enough frames to reach the application's bundle. */
const MAX_CALLERS = 8

let build: { readonly id: string | undefined } | undefined

/** `next start` sets the first variable, and the server of a standalone build the second. */
export function isNext (): boolean {
  return (process.env.NEXT_RUNTIME ?? process.env.__NEXT_PRIVATE_STANDALONE_CONFIG) !== undefined
}

/**
 * A digest of the source. Next.js bundles a function several times, and minifies each copy in its own way, so there it
 * is the id of the build.
 */
export function defaultVersionOf (fn: (...args: never[]) => unknown): string | undefined {
  if (isNext() && process.env.NODE_ENV !== 'development') return (build ??= { id: findBuildId() }).id
  // String(), because a wrapper can show the source of what it wraps
  return hash('sha256', String(fn), 'base64url').slice(0, DIGEST_LENGTH)
}

/** The build's folder may have any name, but the calling bundle lies in it. */
function findBuildId (): string | undefined {
  const bundles = callersOf(findBuildId, MAX_CALLERS).flatMap(caller => caller.getFileName() ?? [])
  const folder = [...bundles.flatMap(foldersAbove), '.next'].find(each => readSystemFile(join(each, 'BUILD_ID')) !== '')
  return folder === undefined ? undefined : buildIdIn(folder)
}

/** With the option `deploymentId`, all builds have the same BUILD_ID. */
export function buildIdIn (folder: string): string | undefined {
  const read = (file: string): string | undefined =>
    existsSync(join(folder, file)) ? readFileSync(join(folder, file), 'utf8').trim() : undefined
  const { deploymentId } = JSON.parse(read('routes-manifest.json') ?? '{}') as { deploymentId?: string }
  const ids = new Set([read('BUILD_ID'), deploymentId, process.env.NEXT_DEPLOYMENT_ID].filter(Boolean))
  return versionOption('BUILD_ID', [...ids].join(' ') || undefined)
}

function foldersAbove (path: string): string[] {
  const folder = dirname(path)
  return folder === path ? [] : [folder, ...foldersAbove(folder)]
}
