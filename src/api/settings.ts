// The options of a node, checked, with their defaults.

import { InvalidParametersError } from '@libp2p/interface'
import { homedir } from 'node:os'
import {
  DEFAULT_CLUSTER,
  DEFAULT_HAND_OVER_BYTES,
  DEFAULT_HAND_OVER_TIMEOUT,
  DEFAULT_RPC_TIMEOUT,
  MAX_STANDSTILL
} from '../util/constants.js'
import { bootstrap } from '../cluster/discovery/bootstrap.js'
import { dns } from '../cluster/discovery/dns.js'
import { host, mdns } from '../cluster/discovery/mdns.js'
import { pull } from '../cluster/discovery/pull.js'
import { warningOf } from './errors.js'
import { MAX_WEIGHT, MIN_WEIGHT } from '../cluster/membership/member-record.js'
import { TIMINGS } from '../cluster/membership/detector.js'
import {
  booleanOption,
  durationOption,
  nameOption,
  numberOption,
  oneOf,
  optionsObject,
  refuse,
  sizeOption
} from './validation.js'
import type {
  Discovery,
  GroupcacheInit,
  GroupcacheLog,
  MembershipInit,
  RpcInit,
  HandOverInit,
  Timing,
  TimingPreset
} from './types/groupcache.js'

export interface Settings {
  cluster: string
  /** Whether the user named the cluster. */
  isNamed: boolean
  /** undefined = the peer id */
  name: string | undefined
  weight: number
  /** undefined = the user did not name one */
  zone: string | undefined
  store: boolean
  discovery: readonly Discovery[]
  membership: 'manual' | Timing
  rpcTimeout: number
  handOver: { timeout: number, maxBytes: number }
  /** undefined = derived from the memory available to the process */
  maxBytes: number | undefined
  /** Where values outlive their process; undefined = nowhere. */
  folder: string | undefined
  /** undefined = warnings of Node */
  log: GroupcacheLog | false | undefined
}

export const INIT_OPTIONS = [
  'cluster',
  'name',
  'weight',
  'zone',
  'store',
  'discovery',
  'membership',
  'rpc',
  'handOver',
  'maxBytes',
  'folder',
  'log'
] as const satisfies ReadonlyArray<keyof GroupcacheInit>

const PRESETS = Object.keys(TIMINGS) as TimingPreset[]
const TIMING_OPTIONS = Object.keys(TIMINGS.lan) as Array<keyof Timing>
/** Milliseconds: the minimum of each duration in the option `membership`. */
const MIN_DURATION = 20
/**
 * Shortest time until a silent member is declared dead: a member frozen for MAX_STANDSTILL asks what it missed, and
 * needs a moment to notice that it was frozen.
 */
const MIN_DEATH = MAX_STANDSTILL + 500

/** What files of environment variables and editors leave in a value, and nobody means. The first that fits is named. */
const LEFTOVERS: ReadonlyArray<readonly [RegExp, string]> = [
  [/\r$/, 'ends with a carriage return, as lines of a file from Windows do'],
  [/\n$/, 'ends with a line break'],
  [/^\ufeff/, 'begins with a byte order mark'],
  [/^[\s\p{Cc}\p{Cf}]|[\s\p{Cc}\p{Cf}]$/u, 'begins or ends with a blank or an invisible character'],
  [/^["'\p{Pi}\p{Pf}„‚].*["'\p{Pi}\p{Pf}]$/u, 'has quotes around it']
]
/** What such a value costs, by option. */
const EFFECTS = {
  cluster: 'members that have the name without that are another cluster, and never meet this one',
  zone: 'members that have the name without that count as another zone, so both copies of a value may be in one place',
  folder: 'members that have the path without that use another folder'
}
/** The options of one node are checked several times. */
const warned = new Set<string>()

/**
 * Warns of leftovers in a value, and leaves them there: members of earlier releases do, so trimming would split a
 * cluster during an upgrade.
 */
function asWritten (option: keyof typeof EFFECTS, value: string): string {
  // plain names skip the patterns, which load tables of Unicode
  if (/^[\w./-]*$/.test(value)) return value
  const cause = LEFTOVERS.find(([pattern]) => pattern.test(value))?.[1]
  if (cause === undefined) return value
  const shown = JSON.stringify(value).replaceAll(
    /(?! )[\s\p{Cc}\p{Cf}]/gu,
    letter => `\\u{${(letter.codePointAt(0) as number).toString(16)}}`
  )
  const message = `${option} ${shown} ${cause}, and is taken as it is: ${EFFECTS[option]}. Correct it where it is set, for all members that have it so`
  if (!warned.has(message)) process.emitWarning(message, warningOf('GROUPCACHE_ENCODING'))
  warned.add(message)
  return value
}

function zoneOf (zone: unknown): string | undefined {
  const { GROUPCACHE_ZONE = '' } = process.env
  if (zone !== undefined) return asWritten('zone', nameOption('zone', zone))
  return GROUPCACHE_ZONE === '' ? undefined : asWritten('zone', nameOption('GROUPCACHE_ZONE', GROUPCACHE_ZONE))
}

/** @throws InvalidParametersError naming the option, what was expected and what came */
export function settingsOf (init: GroupcacheInit): Settings {
  const known = optionsObject<GroupcacheInit>('options', init, INIT_OPTIONS)
  const rpc = optionsObject<RpcInit>('rpc', known.rpc, ['timeout'])
  const store = booleanOption('store', known.store, false)
  if (store && known.weight === 0) {
    throw new InvalidParametersError(
      'weight: expected more than 0 with store: true, which keeps values, got 0, which only asks'
    )
  }
  return {
    cluster: known.cluster === undefined ? DEFAULT_CLUSTER : asWritten('cluster', nameOption('cluster', known.cluster)),
    isNamed: known.cluster !== undefined,
    name: known.name === undefined ? undefined : nameOption('name', known.name),
    weight: weightOption(known.weight),
    zone: zoneOf(known.zone),
    store,
    discovery: discoveryOf(known.discovery),
    membership: membershipOf(known.membership),
    handOver: handOverOf(known.handOver),
    maxBytes:
      known.maxBytes === undefined ? undefined : sizeOption('maxBytes', known.maxBytes, { fallback: 0, min: 1024 }),
    rpcTimeout: durationOption('rpc.timeout', rpc.timeout, DEFAULT_RPC_TIMEOUT, 10),
    folder: folderOption(known.folder),
    log: logOption(known.log)
  }
}

function folderOption (folder: unknown): string | undefined {
  if (folder !== undefined && (typeof folder !== 'string' || folder === '' || folder.includes('\0'))) {
    refuse('folder', 'the path of a folder, such as /var/cache/shop', folder)
  }
  // expands `~`, because no shell does that for a path from code or from a settings file
  return folder === undefined ? undefined : asWritten('folder', folder).replace(/^~(?=$|[/\\])/, () => homedir())
}

function weightOption (weight: number | undefined): number {
  const isFitting =
    weight === undefined ||
    weight === 0 ||
    (typeof weight === 'number' && weight >= MIN_WEIGHT && weight <= MAX_WEIGHT)
  if (!isFitting) refuse('weight', `0, which only asks, or a number from ${MIN_WEIGHT} to ${MAX_WEIGHT}`, weight)
  return weight ?? 1
}

function logOption (log: GroupcacheInit['log']): Settings['log'] {
  const isLog =
    log === undefined ||
    log === false ||
    (['info', 'warn'] as const).every(name => typeof (log as Partial<GroupcacheLog> | null)?.[name] === 'function')
  if (!isLog) refuse('log', 'an object with the methods info and warn, such as console, or false', log)
  return log
}

function handOverOf (handOver: HandOverInit | undefined): Settings['handOver'] {
  const { timeout, maxBytes } = optionsObject<HandOverInit>('handOver', handOver, ['timeout', 'maxBytes'])
  return {
    timeout: durationOption('handOver.timeout', timeout, DEFAULT_HAND_OVER_TIMEOUT, 0),
    maxBytes: sizeOption('handOver.maxBytes', maxBytes, { fallback: DEFAULT_HAND_OVER_BYTES, min: 0, integer: false })
  }
}

/**
 * The factories of discovery sources. They and their results are both functions, so a forgotten call needs a check of
 * its own.
 */
const MAKERS: readonly unknown[] = [mdns, host, bootstrap, dns, pull]

function discoveryOf (discovery: Discovery[] | undefined): readonly Discovery[] {
  if (discovery === undefined) return [mdns()]
  if (!Array.isArray(discovery) || ![...discovery].every(source => typeof source === 'function')) {
    refuse('discovery', 'an array of sources such as mdns(), host(), bootstrap([…]), dns({…}) or pull(fn)', discovery)
  }
  const uncalled = discovery.find(source => MAKERS.includes(source))
  if (uncalled !== undefined) {
    throw new InvalidParametersError(
      `discovery: expected a source, which is what ${uncalled.name}(…) returns, got the function ${uncalled.name} itself`
    )
  }
  return discovery
}

function membershipOf (membership: GroupcacheInit['membership']): Settings['membership'] {
  if (typeof membership === 'string' && oneOf('membership', membership, ['gossip', 'manual'], 'gossip') === 'manual') {
    return 'manual'
  }
  const { preset, ...known } = optionsObject<MembershipInit>(
    'membership',
    typeof membership === 'string' ? undefined : membership,
    ['preset', ...TIMING_OPTIONS]
  )
  const timing = { ...TIMINGS[oneOf('membership.preset', preset, PRESETS, 'lan')] }
  for (const name of TIMING_OPTIONS) {
    const what = `membership.${name}`
    timing[name] =
      name === 'indirectProbes'
        ? numberOption(what, known[name], { fallback: timing[name], min: 0, max: 16, integer: true })
        : durationOption(what, known[name], timing[name], MIN_DURATION)
  }
  const { probeTimeout, suspicionMin, suspicionMax } = timing
  if (suspicionMax < suspicionMin) {
    throw new InvalidParametersError(
      `membership.suspicionMax: expected at least suspicionMin, ${suspicionMin}, got ${suspicionMax}`
    )
  }
  if (2 * probeTimeout + suspicionMin < MIN_DEATH) {
    throw new InvalidParametersError(
      `membership: expected 2 · probeTimeout + suspicionMin of at least ${MIN_DEATH} ms, got 2 · ${probeTimeout} + ${suspicionMin}: who freezes for less keeps its keys`
    )
  }
  return timing
}
