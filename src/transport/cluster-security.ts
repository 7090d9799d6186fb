// Decides who may connect to a cluster's libp2p node: holders of its secret, and the peers of an allow list. The secret
// is checked, stretched and never shown.

import { InvalidParametersError, serviceCapabilities } from '@libp2p/interface'
import { noise } from '@libp2p/noise'
import { hkdfSync, scrypt } from 'node:crypto'
import { isUint8Array } from 'node:util/types'
import { systemClock } from '../util/clock.js'
import {
  DEFAULT_CLUSTER,
  MAX_SECRETS,
  MIN_SECRET_BYTES,
  FLEETING_BURST,
  FLEETING_PER_SECOND,
  FLEETING_TIME,
  MAX_FLEETING_HOSTS,
  MAX_LOGGED_REFUSALS,
  MAX_PENDING_PER_HOST,
  REFUSAL_LOG_INTERVAL
} from '../util/constants.js'
import { LeanEncrypter, noiseCrypto } from './noise.js'
import { hostIn, isPeerId, parsePeerId } from '../rpc/addresses.js'
import { nameOption, optionsObject, refuse } from '../api/validation.js'
import { LeakyCount, putLast } from '../util/limits.js'
import { limitHandshake } from './early-limits.js'
import type { FolderKey } from '../transfer/folder/sealed-file.js'
import type { Secret } from '../api/types/groupcache.js'
import type {
  ConnectionEncrypter,
  ConnectionGater,
  MessageStream,
  PeerId,
  SecureConnectionOptions,
  SecuredConnection,
  Logger,
  MultiaddrConnection,
  Upgrader
} from '@libp2p/interface'
import type { ComponentLogger, Metrics, PrivateKey } from '@libp2p/interface'
import type { NoiseComponents, NoiseInit } from '@libp2p/noise'
import type { Clock } from '../util/clock.js'

export interface ClusterSecurityInit {
  /** As given to `groupcache`. @default 'default' */
  cluster?: string | undefined
  /** See GroupcacheOptions. */
  secret?: Secret | readonly Secret[] | undefined
  /** See GroupcacheOptions. */
  allow?: ReadonlyArray<string | PeerId> | undefined
}

/** Spread this into the options of one libp2p node. */
export interface ClusterSecurity {
  /** Only Noise: one encrypter for each secret, the first preferred. */
  connectionEncrypters: Array<(components: {
    peerId: PeerId
    privateKey: PrivateKey
    logger: ComponentLogger
    upgrader: Upgrader
    metrics?: Metrics
  }) => ConnectionEncrypter>
  /** Admits the peers that `allow` lists. */
  connectionGater: ConnectionGater
}

const folderKeys = new WeakMap<ConnectionEncrypter, FolderKey>()

/**
 * The keys that open a node's folder: one for each secret that its connections have. The first key encrypts what is
 * written.
 */
export function folderKeysOf (upgrader: Pick<Upgrader, 'getConnectionEncrypters'>): FolderKey[] {
  return [...upgrader.getConnectionEncrypters().values()].flatMap(encrypter => folderKeys.get(encrypter) ?? [])
}

/** See index.ts. */
export async function clusterSecurity (init: ClusterSecurityInit = {}): Promise<ClusterSecurity> {
  const { connectionEncrypters, connectionGater } = await secureCluster(init)
  return { connectionEncrypters, connectionGater }
}

/** Like {@link clusterSecurity}, plus `mayJoin`: whether a peer may be a member at all. */
export async function secureCluster (
  init: ClusterSecurityInit
): Promise<ClusterSecurity & { mayJoin: (id: string) => boolean }> {
  const known = optionsObject<ClusterSecurityInit>('options', init, ['cluster', 'secret', 'allow'])
  const cluster = known.cluster === undefined ? DEFAULT_CLUSTER : nameOption('cluster', known.cluster)
  const secrets = secretsOption(known.secret)
  const gate = new Gate(allowOption(known.allow), systemClock)
  const keys: SecretKey[] = []
  // one after the other: each takes memory while it lasts
  for (const secret of secrets) keys.push(await stretch(secret, cluster))
  const noiseOptions = { crypto: noiseCrypto() }
  const encrypters = keys.length === 0
    ? [noise(noiseOptions)]
    : keys.map(key => (components: NoiseComponents) => new KeyedNoise(components, key, noiseOptions))
  return {
    connectionEncrypters: encrypters.map((encrypter, i) => components => {
      gate.log ??= components.logger.forComponent('groupcache:security')
      const made = new LeanEncrypter(encrypter(components))
      const key = keys[i]
      if (key !== undefined) folderKeys.set(made, { id: key.id, material: key.prologue })
      return made
    }),
    connectionGater: gate.connectionGater,
    mayJoin: id => gate.allows(id)
  }
}

/**
 * The ids of an `allow` option; undefined = every peer is allowed.
 *
 * @throws InvalidParametersError if the value is not a list of peer ids
 */
export function allowOption (value: unknown): ReadonlySet<string> | undefined {
  if (value === undefined) return undefined
  if (!Array.isArray(value)) refuse('allow', 'an array of peer ids', value)
  return new Set(Array.from(value, idOf))
}

function idOf (peer: unknown): string {
  // spelled as libp2p spells it: an id can be written in several ways
  const id = isPeerId(peer) ? peer : typeof peer === 'string' ? parsePeerId(peer) : undefined
  if (id === undefined) refuse('allow', 'peer ids such as 12D3KooW…', peer)
  return id.toString()
}

/**
 * A Noise handshake that succeeds only between two holders of one secret. Multistream agrees on the secret, by its
 * public id; the prologue proves that both have it.
 * @internal
 */
export class KeyedNoise implements ConnectionEncrypter {
  readonly [Symbol.toStringTag] = 'groupcache/noise'
  readonly [serviceCapabilities] = ['@libp2p/connection-encryption']
  readonly protocol: string
  // private at run time, too: it holds the prologue, and util.inspect shows fields that are not private
  readonly #noise: ConnectionEncrypter

  constructor (components: NoiseComponents, { id, prologue }: SecretKey, options: NoiseInit) {
    this.protocol = `/groupcache/noise/1.0.0/${id}`
    this.#noise = noise({ ...options, prologueBytes: prologue })(components)
  }

  secureOutbound (connection: MessageStream, options?: SecureConnectionOptions): Promise<SecuredConnection> {
    return this.#noise.secureOutbound(connection, options)
  }

  secureInbound (connection: MessageStream, options?: SecureConnectionOptions): Promise<SecuredConnection> {
    return this.#noise.secureInbound(connection, options)
  }
}

/**
 * What a guess costs: about a quarter of a second and 32 MiB, as OWASP's password storage cheat sheet asks
 * for. All nodes have to agree on these numbers: they are part of the protocol.
 */
const STRETCHING = { N: 2 ** 15, r: 8, p: 3, maxmem: 64 * 1024 * 1024 } as const
const KEY_BYTES = 32
/** The id only tells the few secrets in use apart. The prologue keeps strangers out. */
const ID_BYTES = 8

/** A stretched secret. It opens the cluster as well as the secret does, so it is never shown either. */
export interface SecretKey {
  /** A public id, by which two nodes find which secret they have in common. Hexadecimal. */
  id: string
  /** Both ends of a handshake need the same prologue. */
  prologue: Uint8Array
}

/**
 * Returns a copy of each secret's bytes; none if the option is undefined.
 *
 * @throws InvalidParametersError whose message shows the value's type and length, never its content
 */
export function secretsOption (value: unknown): Uint8Array[] {
  if (value === undefined) return []
  if (!Array.isArray(value)) return [secretOption('secret', value)]
  if (value.length === 0 || value.length > MAX_SECRETS) {
    throw new InvalidParametersError(
      `secret: expected 1 to ${MAX_SECRETS} secrets in the array, got an array of ${value.length}`
    )
  }
  return Array.from(value, (each, i) => secretOption(`secret ${i + 1} of ${value.length}`, each))
}

function secretOption (what: string, value: unknown): Uint8Array {
  // all lone surrogates become the same bytes
  const bytes =
    typeof value === 'string' && value.isWellFormed()
      ? Buffer.from(value)
      : isUint8Array(value)
        ? Uint8Array.from(value)
        : undefined
  if (bytes === undefined || bytes.length < MIN_SECRET_BYTES) {
    throw new InvalidParametersError(
      `${what}: expected a well-formed string or a Uint8Array of at least ${MIN_SECRET_BYTES} bytes, got ${kindOf(value)}${bytes === undefined ? '' : ` of ${bytes.length} bytes`}`
    )
  }
  return bytes
}

/** Describes the type of a value, which is all that may be shown of a value that was meant to be a secret. */
function kindOf (value: unknown): string {
  if (typeof value === 'string') return value.isWellFormed() ? 'a string' : 'a string with lone surrogates'
  if (value === null) return 'null'
  if (Array.isArray(value)) return 'an array'
  if (isUint8Array(value)) return 'a Uint8Array'
  return value === undefined ? 'undefined' : `a value of type ${typeof value}`
}

/**
 * Makes guessing expensive, by scrypt with the cluster's name as salt: nodes of another cluster do not get in with
 * the same secret, and a search for one cluster's secret does not serve for others. Takes a quarter of a second, in
 * another thread.
 */
export async function stretch (secret: Uint8Array, cluster: string): Promise<SecretKey> {
  const key = await new Promise<Buffer>((resolve, reject) => {
    scrypt(secret, `groupcache secret 1\0${cluster}`, KEY_BYTES, STRETCHING, (err, derived) => {
      // Bun says undefined where Node says null
      if (err instanceof Error) reject(err)
      else resolve(derived)
    })
  })
  const derive = (purpose: string, bytes: number): Uint8Array =>
    new Uint8Array(hkdfSync('sha256', key, '', `groupcache ${purpose} 1`, bytes))
  return { id: Buffer.from(derive('key id', ID_BYTES)).toString('hex'), prologue: derive('noise prologue', KEY_BYTES) }
}

/**
 * Admits the peers that `allow` lists, logs the others, and makes a host wait if its connections keep failing or ending
 * at once.
 */
export class Gate {
  /** libp2p hands out loggers only when it is being built. */
  log: Logger | undefined
  readonly connectionGater: ConnectionGater
  readonly #allowed: ReadonlySet<string> | undefined
  readonly #clock: Clock
  readonly #refusals: RefusalLog
  readonly #fleeting: Fleeting
  /** Inbound connections whose peers have proved who they are, and when they did. */
  readonly #admitted = new WeakMap<MultiaddrConnection, number>()
  /** The clean-up to run at the end of each handshake under way. */
  readonly #handshakes = new Map<MultiaddrConnection, () => void>()
  /** Handshakes under way, by host. */
  readonly #pending = new Map<string, number>()

  /** @param allowed - peer ids; undefined = everybody */
  constructor (allowed: ReadonlySet<string> | undefined, clock: Clock) {
    this.#allowed = allowed
    this.#clock = clock
    this.#fleeting = new Fleeting(clock)
    this.#refusals = new RefusalLog(clock)
    this.connectionGater = {
      denyDialPeer: peer => !this.allows(peer.toString()),
      // an address need not name its peer, which is known only now
      denyOutboundEncryptedConnection: peer => !this.allows(peer.toString()),
      denyInboundConnection: connection => !this.#begin(connection),
      denyInboundEncryptedConnection: (peer, connection) => !this.#admit(peer, connection)
    }
  }

  allows (id: string): boolean {
    return this.#allowed?.has(id) ?? true
  }

  /**
   * Keeps one host from taking all the places for handshakes.
   * @returns whether the connection may begin its handshake
   */
  #begin (connection: MultiaddrConnection): boolean {
    const host = hostIn(connection.remoteAddr)
    const pending = this.#pending.get(host) ?? 0
    if (pending >= MAX_PENDING_PER_HOST) {
      this.#refused(connection, `${pending} of its handshakes are under way`)
      return false
    }
    if (!this.#fleeting.mayTry(host)) {
      this.#refused(connection, 'too many of its connections came to nothing, or ended as they began')
      return false
    }
    this.#pending.set(host, pending + 1)
    const limit = limitHandshake(connection)
    this.#handshakes.set(connection, () => {
      this.#handshakes.delete(connection)
      limit.end()
      const left = (this.#pending.get(host) ?? 1) - 1
      if (left === 0) this.#pending.delete(host)
      else this.#pending.set(host, left)
    })
    connection.addEventListener('close', () => {
      const admittedAt = this.#admitted.get(connection)
      const isFleeting = admittedAt === undefined || this.#clock.now() < admittedAt + FLEETING_TIME
      if (isFleeting && !limit.isSilent) this.#fleeting.note(host)
      this.#closed(connection)
    }, { once: true })
    return true
  }

  #admit (peer: PeerId, connection: MultiaddrConnection): boolean {
    const isAllowed = this.allows(peer.toString())
    // set for a refused peer, too: the log names it below, and not as a handshake that failed
    this.#admitted.set(connection, this.#clock.now())
    this.#handshakes.get(connection)?.()
    if (!isAllowed) this.#refused(connection, `it is ${peer.toString()}, which \`allow\` does not list`)
    return isAllowed
  }

  #closed (connection: MultiaddrConnection): void {
    this.#handshakes.get(connection)?.()
    if (this.#admitted.has(connection)) return
    this.#refused(connection, 'it did not finish the handshake: it has another `secret` or `cluster`, or it is no node')
  }

  #refused (connection: MultiaddrConnection, reason: string): void {
    const address = hostIn(connection.remoteAddr)
    const count = this.#refusals.refused(address)
    if (count > 0) this.log?.('refused %d connections from %s: %s', count, address, reason)
  }
}

/**
 * Limits each host's wasted connections: those that do not finish their handshake, and those that end
 * right after it, as when the peer is refused for misbehaving. Each costs a handshake before its peer is known.
 */
export class Fleeting {
  readonly #clock: Clock
  /** Counts each host's wasted connections. The host whose last one is the oldest comes first. */
  readonly #spent = new Map<string, LeakyCount>()

  constructor (clock: Clock) {
    this.#clock = clock
  }

  /**
   * Whether the host may try one more connection. Handshakes under way do not count, because most come from members.
   */
  mayTry (host: string): boolean {
    return (this.#spent.get(host)?.left(this.#clock.now()) ?? 0) <= FLEETING_BURST - 1
  }

  /** Counts a wasted connection of the host. */
  note (host: string): void {
    const spent = this.#spent.get(host) ?? new LeakyCount(FLEETING_PER_SECOND)
    spent.add(1, this.#clock.now(), FLEETING_BURST)
    putLast(this.#spent, host, spent, MAX_FLEETING_HOSTS)
  }
}

/**
 * Decides when the log tells of a refusal: once in a while for each address, so that an attacker does not fill the
 * disk.
 */
export class RefusalLog {
  readonly #clock: Clock
  /** When each address was last logged, the oldest first, and how often it was refused since. */
  readonly #lately = new Map<string, { at: number, unsaid: number }>()

  constructor (clock: Clock) {
    this.#clock = clock
  }

  /** @returns the number of refusals not logged yet, this one included; 0 = log nothing now */
  refused (address: string): number {
    const now = this.#clock.now()
    const entry = this.#lately.get(address)
    if (entry !== undefined && now - entry.at < REFUSAL_LOG_INTERVAL) {
      entry.unsaid++
      return 0
    }
    this.#lately.delete(address)
    for (const [old, { at }] of this.#lately) {
      if (this.#lately.size < MAX_LOGGED_REFUSALS || now - at < REFUSAL_LOG_INTERVAL) break
      this.#lately.delete(old)
    }
    if (this.#lately.size >= MAX_LOGGED_REFUSALS) return 0
    this.#lately.set(address, { at: now, unsaid: 0 })
    return (entry?.unsaid ?? 0) + 1
  }
}
