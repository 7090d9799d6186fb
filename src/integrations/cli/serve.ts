// `serve` runs a member with a side door, for programs in any language. `store` runs such a member that keeps values of
// all groups. Both take options from flags, else from the environment, else from a JSON file.

import { CliError, faultOfToken, readText, secretsIn } from './command.js'
import { bootstrap } from '../../cluster/discovery/bootstrap.js'
import { dns } from '../../cluster/discovery/dns.js'
import { host, mdns } from '../../cluster/discovery/mdns.js'
import { DURATION_UNITS, SIZE_UNITS, parseQuantity } from '../../util/units.js'
import { defined, portOption } from '../../api/validation.js'
import type { Command, Flag, Parsed, Shell } from './command.js'
import type { Discovery, GroupcacheOptions } from '../../api/types/groupcache.js'
import type { SideDoorGroup, SideDoorOptions } from '../http-server/options.js'
import type { Units } from '../../util/units.js'

export const SERVE_FLAGS: Readonly<Record<string, Flag>> = {
  config: { type: 'string', short: 'c', value: 'FILE', help: 'JSON with these options, by their names here' },
  cluster: { type: 'string', value: 'NAME', help: 'only members of the same one meet; default "default"' },
  name: {
    type: 'string',
    value: 'NAME',
    help: "this member's place on the ring; default its peer id, shown as host and pid"
  },
  zone: {
    type: 'string',
    value: 'NAME',
    help: 'where it runs, such as eu-1a: second copies of values go to another zone'
  },
  listen: {
    type: 'string',
    multiple: true,
    value: 'ADDR',
    help: 'HOST:PORT or multiaddr for the other members; default 0.0.0.0:0, or this machine only where discovery is host or none'
  },
  announce: { type: 'string', multiple: true, value: 'ADDR', help: 'address to tell the others instead' },
  discovery: {
    type: 'string',
    multiple: true,
    value: 'HOW',
    help: 'mdns (default), host, none, dns:NAME:PORT, dns:SRV-NAME, HOST:PORT or a multiaddr'
  },
  'secret-file': { type: 'string', value: 'FILE', help: "holds the cluster's secret; or GROUPCACHE_SECRET" },
  folder: {
    type: 'string',
    value: 'PATH',
    help: 'where values outlive a restart of everything; all members have to share it'
  },
  'http-host': {
    type: 'string',
    value: 'ADDR',
    help: 'where the side door listens; default 127.0.0.1; beyond loopback it wants a token'
  },
  'http-port': { type: 'string', short: 'p', value: 'PORT', help: 'default 4580; 0 = any' },
  'token-file': { type: 'string', value: 'FILE', help: "holds the side door's token; or GROUPCACHE_TOKEN" },
  'allowed-host': {
    type: 'string',
    multiple: true,
    value: 'NAME',
    help: "a host name that requests may be for, beside loopback's and, beyond loopback, addresses"
  },
  origin: {
    type: 'string',
    short: 'o',
    value: 'URL',
    help: 'where the values of group "default" come from, with {key} in it, or {+key}, whose slashes stay'
  },
  group: {
    type: 'string',
    multiple: true,
    short: 'g',
    value: 'NAME[=URL]',
    help: 'a group, and where its values come from; default: "default"'
  },
  ttl: {
    type: 'string',
    value: 'TIME',
    help: 'of answers that do not say how long they live, such as 30s; default a tenth of the time since their Last-Modified, or 2s without one'
  },
  'negative-ttl': { type: 'string', value: 'TIME', help: 'the same, of 404 and 410' },
  'stale-while-revalidate': { type: 'string', value: 'TIME', help: 'of answers that do not say so; default 0' },
  'stale-if-error': { type: 'string', value: 'TIME', help: 'of answers that do not say so; default 0' },
  timeout: { type: 'string', value: 'TIME', help: 'that an origin may be silent, and a request wait; default 60s' },
  'keep-alive-timeout': {
    type: 'string',
    value: 'TIME',
    help: "that a client's connection stays open with nothing asked; longer than a load balancer in front keeps it; default 75s"
  },
  'max-bytes': { type: 'string', value: 'SIZE', help: 'of memory for each group, such as 64MB; default 64MiB' },
  'max-body-bytes': {
    type: 'string',
    value: 'SIZE',
    help: 'of a body that is kept; larger ones of an origin are passed on; default 16MiB'
  },
  'show-values': { type: 'boolean', help: 'the page shows the beginning of a value that is looked up' },
  'rate-limit': { type: 'string', value: 'N', help: 'requests a second of one client; default 10000' }
}

export const STORE_FLAGS: typeof SERVE_FLAGS = {
  ...SERVE_FLAGS,
  weight: {
    type: 'string',
    value: 'N',
    help: "this store's share of the keys, relative to the others', from 0.1 to 10; default 1"
  },
  'max-bytes': {
    type: 'string',
    value: 'SIZE',
    help: 'of memory for all values, such as 4GB; default half of what the process may take'
  }
}

const THOUSANDS = /^\s*\d{1,3}([.,]\d{3})+\s*$/

export interface ServeOptions {
  node: GroupcacheOptions
  door: Omit<SideDoorOptions, 'cache'>
  /** The memory limit of each group; for a store, of all groups together. */
  maxBytes: number | undefined
}

/**
 * The places where an option may stand, in the order in which they count. A number may be text, because flags and the
 * environment have only text.
 */
class Layers {
  readonly #layers: ReadonlyArray<Readonly<Record<string, unknown>>>

  constructor (...layers: ReadonlyArray<Readonly<Record<string, unknown>>>) {
    this.#layers = layers
  }

  text (name: string): string | undefined {
    const value = this.#find(name)
    if (value === undefined || typeof value === 'string') return value
    throw new CliError(`${name}: expected text, got ${JSON.stringify(value)}`)
  }

  /** @param units - the factor of each unit; a number without a unit has the factor 1 */
  number (name: string, units: Units = {}): number | undefined {
    const value = this.#find(name)
    if (value === undefined) return undefined
    const quantity = typeof value === 'string' ? parseQuantity(value, units) : undefined
    if (quantity !== undefined) return quantity
    // some countries write one as 1.000, and others a thousand
    const number = typeof value === 'string' && value.trim() !== '' && !THOUSANDS.test(value) ? Number(value) : value
    if (typeof number === 'number' && !Number.isNaN(number)) return number
    const examples =
      units === DURATION_UNITS
        ? ' of milliseconds, or such as 30s'
        : units === SIZE_UNITS
          ? ' of bytes, or such as 64MB'
          : ''
    throw new CliError(`${name}: expected a number${examples}, got ${JSON.stringify(value)}`)
  }

  flag (name: string): boolean | undefined {
    const value = this.#find(name)
    if (value === undefined || typeof value === 'boolean') return value
    if (typeof value === 'string' && /^(true|false)$/i.test(value)) return value.toLowerCase() === 'true'
    throw new CliError(`${name}: expected true or false, got ${JSON.stringify(value)}`)
  }

  /** @param divide - divides a text into the items of the list */
  list (name: string, divide = (text: string) => text.split(',')): string[] | undefined {
    const value = this.#find(name)
    const list = typeof value === 'string' ? divide(value).map(each => each.trim()).filter(each => each !== '') : value
    if (list === undefined) return undefined
    if (!Array.isArray(list) || !list.every(each => typeof each === 'string')) {
      throw new CliError(`${name}: expected a list of texts, got ${JSON.stringify(value)}`)
    }
    return list
  }

  #find (name: string): unknown {
    // in JSON, null leaves an option open
    return this.#layers.find(layer => layer[name] !== undefined && layer[name] !== null)?.[name]
  }
}

/**
 * @param known - the command's flags
 * @throws CliError
 * @throws InvalidParametersError for an address or a name that discovery refuses
 */
export async function serveOptions (parsed: Parsed, shell: Shell, known = SERVE_FLAGS): Promise<ServeOptions> {
  const file = await inFile(parsed.flags.config ?? (shell.env.GROUPCACHE_CONFIG || undefined), known)
  const layers = new Layers(parsed.flags, inEnvironment(shell.env, known), file)
  const isStore = known === STORE_FLAGS
  const secrets = await secretsIn('secret', parsed, shell, new Layers(file).text('secret-file'))
  const [token] = await secretsIn('token', parsed, shell, new Layers(file).text('token-file'))
  const discovery = layers.list('discovery') ?? ['mdns']
  // no member on another machine is looked for
  const isLocal = discovery.every(word => word === 'host' || word === 'none')
  return {
    maxBytes: layers.number('max-bytes', SIZE_UNITS),
    node: defined({
      cluster: layers.text('cluster'),
      name: layers.text('name'),
      zone: layers.text('zone'),
      listen: layers.list('listen') ?? (isLocal ? ['/ip4/127.0.0.1/tcp/0'] : undefined),
      announce: layers.list('announce'),
      discovery: discoveryOf(discovery),
      folder: layers.text('folder'),
      secret: secrets.length > 1 ? secrets : secrets[0],
      ...(isStore
        ? { store: true, weight: layers.number('weight'), maxBytes: layers.number('max-bytes', SIZE_UNITS) }
        : {})
    }),
    door: defined({
      host: layers.text('http-host'),
      port: layers.number('http-port'),
      token: token?.trim(),
      allowedHosts: layers.list('allowed-host'),
      maxBodyBytes: layers.number('max-body-bytes', SIZE_UNITS),
      rateLimit: layers.number('rate-limit'),
      timeout: layers.number('timeout', DURATION_UNITS),
      keepAliveTimeout: layers.number('keep-alive-timeout', DURATION_UNITS),
      showValues: layers.flag('show-values'),
      groups: groupsOf(layers, isStore)
    })
  }
}

function discoveryOf (words: readonly string[]): Discovery[] {
  const seeds = words.filter(word => /^[/[]|^[^:]+:\d+$/.test(word))
  const others = words.filter(word => !seeds.includes(word) && word !== 'none').map(word => {
    if (word === 'mdns') return mdns()
    if (word === 'host') return host()
    const [how, hostname, port] = word.split(':')
    if (how === 'dns' && hostname !== undefined) {
      return dns({ hostname, port: port === undefined ? undefined : portOption('dns port', Number(port) || port) })
    }
    throw new CliError(`discovery: expected mdns, host, none, dns:NAME:PORT, dns:SRV-NAME, HOST:PORT or a multiaddr, got ${JSON.stringify(word)}`)
  })
  return seeds.length === 0 ? others : [...others, bootstrap(seeds)]
}

/**
 * @param isStore - a store has one limit for all groups, and gets no default group here: the applications define the
 * groups
 */
function groupsOf (layers: Layers, isStore: boolean): Record<string, SideDoorGroup> {
  const shared: SideDoorGroup = defined({
    ttl: layers.number('ttl', DURATION_UNITS) ?? 'heuristic',
    negativeTtl: layers.number('negative-ttl', DURATION_UNITS) ?? 'heuristic',
    staleWhileRevalidate: layers.number('stale-while-revalidate', DURATION_UNITS),
    staleIfError: layers.number('stale-if-error', DURATION_UNITS),
    timeout: layers.number('timeout', DURATION_UNITS),
    maxBytes: isStore ? undefined : layers.number('max-bytes', SIZE_UNITS)
  })
  const origin = layers.text('origin')
  const groups: Record<string, SideDoorGroup> = {}
  for (const text of [
    ...(layers.list('group', groupsIn) ?? []),
    ...(origin === undefined ? [] : [`default=${origin}`])
  ]) {
    const [, name = text, url] = /^([^=]*)=([\s\S]*)$/.exec(text) ?? []
    if (Object.hasOwn(groups, name)) {
      throw new CliError(
        `group: expected each once, got ${JSON.stringify(name)} twice${name === 'default' && origin !== undefined ? ', for --origin is for the group default' : ''}`
      )
    }
    groups[name] = url === undefined ? shared : { ...shared, origin: url.trim() }
  }
  return Object.keys(groups).length === 0 && !isStore ? { default: shared } : groups
}

/**
 * Splits a list such as `one,two=http://…`. A comma may belong to a URL: before its {key}, and from its query on,
 * unless another group with a URL follows.
 */
function groupsIn (text: string): string[] {
  const groups: string[] = []
  for (const part of text.split(',')) {
    const last = groups.at(-1) ?? ''
    const isOpen = /=https?:/.test(last) && (!/\{\+?key\}/.test(last) || last.includes('?'))
    if (isOpen && !/^[^=]*=https?:/.test(part)) groups[groups.length - 1] = `${last},${part}`
    else groups.push(part)
  }
  return groups
}

/**
 * `GROUPCACHE_HTTP_PORT` is `http-port`. Kubernetes sets that variable too, to `tcp://10.0.0.7:4580` for a service
 * `groupcache-http`; such a value is ignored.
 */
function inEnvironment (env: Shell['env'], known: typeof SERVE_FLAGS): Record<string, unknown> {
  return Object.fromEntries(Object.keys(known).map(name => {
    const value = env[`GROUPCACHE_${name.toUpperCase().replaceAll('-', '_')}`]
    return [name, value === '' || (name === 'http-port' && /^(tcp|udp|sctp):/.test(value ?? '')) ? undefined : value]
  }))
}

async function inFile (file: unknown, known: typeof SERVE_FLAGS): Promise<Record<string, unknown>> {
  if (typeof file !== 'string') return {}
  const text = await readText(file, 'config')
  if (text.trim() === '') throw new CliError(`--config: ${file} is empty`)
  let options: unknown
  try {
    options = JSON.parse(withoutExtras(text))
  } catch (err) {
    throw new CliError(`--config: ${file} is not JSON: ${(err as Error).message}`)
  }
  if (options === null || typeof options !== 'object' || Array.isArray(options)) {
    throw new CliError('--config: expected a JSON object')
  }
  const unknown = Object.keys(options).filter(name => !Object.hasOwn(known, name) || name === 'config')
  if (unknown.length > 0) {
    throw new CliError(
      `--config: unknown ${unknown.map(name => JSON.stringify(name)).join(', ')}; known are ${Object.keys(known)
        .filter(name => name !== 'config')
        .join(', ')}`
    )
  }
  return options as Record<string, unknown>
}

/**
 * Blanks out comments and trailing commas, which people know from other programs' configurations. Positions in error
 * messages stay right.
 */
function withoutExtras (json: string): string {
  const blank = (text: string, string?: string): string => string ?? text.replaceAll(/\S/g, ' ')
  return json
    .replaceAll(/("(?:[^"\\]|\\.)*")|\/\/.*|\/\*[\s\S]*?\*\//g, blank)
    .replaceAll(/("(?:[^"\\]|\\.)*")|,(?=\s*[}\]])/g, blank)
}

const WHERE =
  'Each option may also stand in the environment (--http-port: GROUPCACHE_HTTP_PORT; lists with commas) or in the file of --config. Flags go first, the environment next.'

export const serve: Command = {
  name: 'serve',
  args: [],
  summary: 'Runs a member of the cluster with an HTTP side door: values come from an HTTP origin, or are put there.',
  details: WHERE,
  flags: SERVE_FLAGS,
  run: (parsed, shell) => runMember(parsed, shell, SERVE_FLAGS)
}

export const store: Command = {
  name: 'store',
  args: [],
  summary:
    'Runs a member that keeps values of every group of the cluster. Applications with `weight: 0` keep none of their own then.',
  details: `It needs no code for any group, and has a side door as \`serve\`. ${WHERE}`,
  flags: STORE_FLAGS,
  run: (parsed, shell) => runMember(parsed, shell, STORE_FLAGS)
}

async function runMember (parsed: Parsed, shell: Shell, known: typeof SERVE_FLAGS): Promise<void> {
  const { node, door } = await serveOptions(parsed, shell, known)
  const fault = faultOfToken(door.token ?? '')
  if (fault !== undefined) throw new CliError(`token: ${fault}`)
  // loaded here, so that the other commands are quick
  const [{ createGroupcache }, { createSideDoor }, { prometheusMetrics }, { register }] = await Promise.all([
    import('../../api/standalone-node.js'),
    import('../http-server/index.js'),
    import('@libp2p/prometheus-metrics'),
    import('prom-client')
  ])
  const cache = await createGroupcache({ ...node, metrics: prometheusMetrics() })
  try {
    // an application may have a group of this name, and write it in its own way
    const groups = Object.keys(door.groups ?? {}).length === 0 ? { default: cache.group('default') } : door.groups
    const open = await createSideDoor({ ...door, groups, cache, metrics: () => register.metrics() }).catch(
      (err: NodeJS.ErrnoException) => {
        throw err.code === 'EADDRINUSE'
          ? new CliError(`${err.message}: choose another port by --http-port, 0 for any that is free`, 1)
          : err
      }
    )
    // the member takes up the values of its folder, for two seconds at the most, before it announces that it is up
    if (node.folder !== undefined) await cache.ready({ members: 1 })
    shell.print(`member ${cache.displayName} of cluster ${cache.cluster} at ${cache.multiaddrs.join(' ')}`)
    shell.print(
      `side door at ${open.url}, groups ${Object.keys(groups ?? {})
        .map(name => JSON.stringify(name))
        .join(', ')}`
    )
    await new Promise<void>(resolve => {
      if (shell.signal.aborted) resolve()
      else shell.signal.addEventListener('abort', () => { resolve() })
    })
    await open.close()
  } finally {
    await cache.stop()
  }
}
