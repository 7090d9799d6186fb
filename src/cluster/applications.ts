// Keeps apart applications that have no cluster name: all of these are in the same cluster by default, and would load
// each other's values.

import { readFileSync } from 'node:fs'
import { basename, dirname, join, resolve, sep } from 'node:path'
import { MAX_MEMBERS, MAX_NAME_BYTES } from '../util/constants.js'
import { show } from '../api/errors.js'
import { putLast } from '../util/limits.js'
import { ofProcess } from '../util/of-process.js'
import type { MemberRecord } from './membership/member-record.js'

/** A package's name, where it has one. */
type NameOf = (folder: string) => string | undefined

function packageName (folder: string): string | undefined {
  try {
    const { name } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8').replace(/^\uFEFF/, '')) as {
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
 * release, wherever they lie.
 *
 * @param script - undefined where there is none, as under `node --eval`
 * @param folder - the working directory; counts where the script belongs to a tool, such as `next start`
 */
export function applicationOf (
  script: string | undefined,
  folder: string,
  nameOf: NameOf = packageName
): string | undefined {
  if (script === undefined || script === '') return undefined
  const isTool = resolve(folder, script).split(sep).includes('node_modules')
  for (let at = isTool ? folder : dirname(resolve(folder, script)); ; at = dirname(at)) {
    const name = nameOf(at)
    if (name !== undefined) return fitting(name)
    if (at === dirname(at)) return fitting(basename(script))
  }
}

function fitting (name: string): string | undefined {
  return Buffer.byteLength(name) <= MAX_NAME_BYTES ? name : undefined
}

let own: { readonly name: string | undefined } | undefined

/** The application of this process. PM2 starts the main script from a script of its own. */
export function thisApplication (): string | undefined {
  own ??= { name: applicationOf(process.env.pm_exec_path ?? process.argv[1], process.cwd()) }
  return own.name
}

/** Whether a peer's own record is of protocol 1.0 or 1.1. Since 1.2, every member announces its machine. */
export function isOutdated ({ machine }: MemberRecord): boolean {
  return machine === undefined
}

/** Peers that this node has met and refuses: those of other applications, and those of protocols 1.0 and 1.1. */
export class RefusedPeers {
  readonly #own: string | undefined
  readonly #onMet: (record: MemberRecord) => void
  /** At most MAX_MEMBERS. */
  readonly #members = new Map<string, true>()

  /** @param own - undefined where the user named the cluster: then its members belong together, whatever they run */
  constructor (own: string | undefined, onMet: (record: MemberRecord) => void) {
    this.#own = own
    this.#onMet = onMet
  }

  /**
   * Checks a peer's own record. A refused peer is never a member here, even if another member lists it.
   *
   * @returns why the peer is refused; undefined = it may be a member
   */
  check (record: MemberRecord): string | undefined {
    const { id, app } = record
    const isOther = this.#own !== undefined && app !== undefined && app !== this.#own
    if (!isOther && !isOutdated(record)) {
      this.#members.delete(id)
      return undefined
    }
    putLast(this.#members, id, true, MAX_MEMBERS)
    this.#onMet(record)
    return isOutdated(record)
      ? 'it runs a release that is too old'
      : `it is of another application, ${show(app)}, and neither has a \`cluster\` name`
  }

  has (id: string): boolean {
    return this.#members.has(id)
  }
}

/** The source text of each group's loader, by group name. It tells one application's group from another's. */
type Loaders = ReadonlyMap<string, string>

/**
 * The caches of this process that have no cluster name, by peer id. They all share one package; but if groups of one
 * name load in different ways, they are of different applications all the same, and neither owns keys of the other's.
 * Across processes, this test would keep an old and a new release apart.
 */
const here = ofProcess('caches', () => new Map<string, { readonly loaders: Loaders, readonly onChange: (group: string) => void }>())

export class CachesHere {
  readonly #id: string
  readonly #loaders = new Map<string, string>()
  readonly #onDiffer: (group: string) => void

  /** @param onDiffer - another cache has begun a group that this one has, and loads it in another way */
  constructor (id: string, onDiffer: (group: string) => void) {
    this.#id = id
    this.#onDiffer = onDiffer
  }

  start (): void {
    here.set(this.#id, {
      loaders: this.#loaders,
      onChange: group => {
        if (this.#differs(group)) this.#onDiffer(group)
      }
    })
    for (const group of this.#loaders.keys()) this.#tell(group)
  }

  stop (): void {
    here.delete(this.#id)
  }

  /**
   * @param load - undefined where the group has no loader: a cache that only sets and removes is of the same
   * application
   */
  begin (group: string, load: ((...args: never[]) => unknown) | undefined): void {
    if (load === undefined) this.#loaders.delete(group)
    else this.#loaders.set(group, Function.prototype.toString.call(load))
    if (here.has(this.#id)) this.#tell(group)
  }

  /** Whether a member is a cache of this process with a different loader for the group. */
  isOther (member: string, group: string): boolean {
    const [mine, other] = [this.#loaders.get(group), here.get(member)?.loaders.get(group)]
    return mine !== undefined && other !== undefined && mine !== other
  }

  #differs (group: string): boolean {
    return [...here.keys()].some(id => this.isOther(id, group))
  }

  /** Has every cache of this process, this one included, compare its loader for the group. */
  #tell (group: string): void {
    for (const { onChange } of [...here.values()]) onChange(group)
  }
}
