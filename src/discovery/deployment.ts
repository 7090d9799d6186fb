// Decides which processes multicast DNS may dial: those of the same deployment. Each process announces its deployment
// with its addresses. Nobody is refused for it, so an address that the user lists always leads into the cluster.

import { hash } from 'node:crypto'
import { MAX_MEMBERS } from '../util/constants.ts'
import { putLast } from '../util/limits.ts'
import { userName } from '../util/system-facts.ts'
import { warnOnce } from '../util/warnings.ts'
import type { PeerId } from '@libp2p/interface'

/** What a process announces. A member that belongs to every deployment announces none. */
interface Deployment {
  readonly isTest: boolean
  /** 'undecided' = it has no NODE_ENV, and is still looking for a member on its machine. */
  readonly environment: string
  /** A hash of the user's name; '' = the name is unknown. */
  readonly user: string
}

/** A process that has answered a query. */
export interface Announcer {
  readonly id: PeerId
  /** For messages. */
  readonly address: string
  /** It runs on this machine. */
  readonly isLocal: boolean
  /** See {@link Deployments.announcement}. */
  readonly announcement: string | undefined
}

export interface DeploymentInit {
  readonly cluster: string
  /** The user has set `secret`, `allow` or `discovery`, so only tests are kept apart. */
  readonly isConfigured?: boolean
  /** A store serves whoever finds it, unless a test has created it. */
  readonly isStore?: boolean
  /** `groupcache store` or `serve`. */
  readonly isCommand?: boolean
  readonly env?: NodeJS.ProcessEnv
  readonly user?: () => string | undefined
}

const ANNOUNCEMENT = /^deployment=(test|app),(\w+),(\w*)/
const TEST_VARIABLES = ['JEST_WORKER_ID', 'VITEST', 'NODE_TEST_CONTEXT']
const USER_HASH_LENGTH = 12
const HOW_TO_JOIN = {
  test: 'To join them, list its address with bootstrap()',
  other: 'To join them, give both NODE_ENV=production, or the same `secret`'
}

export class Deployments {
  #own: Deployment | undefined
  readonly #isConfigured: boolean
  /** Without NODE_ENV, this process takes over the environment of a member on its machine. */
  readonly #mayAdopt: boolean
  /** The latest announcement of each process. At most MAX_MEMBERS. */
  readonly #heard = new Map<string, Announcer & Deployment>()

  constructor (init: DeploymentInit) {
    const { cluster, isConfigured = false, isStore, isCommand, env = process.env, user = userName } = init
    const { NODE_ENV = '' } = env
    const isTest = NODE_ENV === 'test' || TEST_VARIABLES.some(name => (env[name] ?? '') !== '')
    const name = user()
    this.#isConfigured = isConfigured
    this.#mayAdopt = NODE_ENV === '' && !isConfigured
    if (isCommand === true || (isStore === true && !isTest)) return
    this.#own = {
      isTest,
      environment: NODE_ENV === 'production' ? NODE_ENV : this.#mayAdopt ? 'undecided' : 'other',
      user: name === undefined ? '' : hash('sha256', `${cluster} ${name}`).slice(0, USER_HASH_LENGTH)
    }
  }

  /** The TXT string that describes this process. */
  get announcement (): string | undefined {
    return this.#own && textOf(this.#own)
  }

  get isUndecided (): boolean {
    return this.#own?.environment === 'undecided'
  }

  get isProduction (): boolean {
    return this.#own?.environment === 'production'
  }

  /** Call this if no member on this machine has answered in time. */
  decide (): void {
    if (this.#own?.environment === 'undecided') this.#own = { ...this.#own, environment: 'other' }
  }

  /**
   * Takes in a process's answer, which may change this process's {@link announcement}.
   * @returns whether to dial it; undefined = one of the two is undecided
   */
  hear (peer: Announcer, isMember: boolean): boolean | undefined {
    const [, kind, environment = '', user = ''] = ANNOUNCEMENT.exec(peer.announcement ?? '') ?? []
    if (kind === undefined) return true
    const other = { isTest: kind === 'test', environment, user }
    putLast(this.#heard, peer.id.toString(), { ...peer, ...other }, MAX_MEMBERS)
    const own = this.#own
    if (own === undefined) return true
    if (own.isTest === other.isTest) {
      // a worker may have started before the server of its machine
      const isModel = environment === 'production' || (this.isUndecided && environment !== 'undecided')
      if (peer.isLocal && this.#mayAdopt && isModel) this.#own = other
      if (peer.isLocal || this.#isConfigured) return true
      if (this.isUndecided || environment === 'undecided') return undefined
    }
    const difference = differenceOf(own, other)
    if (difference !== undefined && !isMember) {
      warnOnce(
        'GROUPCACHE_OTHER_DEPLOYMENT',
        `this process has passed over the one at ${peer.address}, and shares no values or writes with it: ` +
          `${difference}. ${own.isTest === other.isTest ? HOW_TO_JOIN.other : HOW_TO_JOIN.test}`
      )
    }
    return difference === undefined
  }

  /** Warns if the cluster has members that would not have dialled each other, because some process connects them. */
  checkMembers (isMember: (id: PeerId) => boolean): void {
    const members = [...this.#heard.values()].filter(({ id }) => isMember(id))
    const all = [...this.#own === undefined ? [] : [{ ...this.#own, address: 'this one', isLocal: true }], ...members]
      .filter(({ environment }) => environment !== 'undecided')
    // one of each kind is enough, so the pairs stay few
    const kinds = [...new Map(all.map(each => [`${each.isLocal} ${textOf(each)}`, each])).values()]
    for (const a of kinds) {
      const b = kinds.find(b => a.isTest !== b.isTest ||
        (!this.#isConfigured && !(a.isLocal && b.isLocal) && differenceOf(a, b) !== undefined))
      if (b === undefined) continue
      warnOnce(
        'GROUPCACHE_MIXED_DEPLOYMENTS',
        `two members, ${a.address} and ${b.address}, share their values although ${differenceOf(a, b)}. ` +
          'If their databases differ, give each deployment its own `cluster` name'
      )
      return
    }
  }
}

function textOf ({ isTest, environment, user }: Deployment): string {
  return `deployment=${isTest ? 'test' : 'app'},${environment},${user}`
}

/** Why two processes on different machines belong to different deployments; undefined = they do not. */
function differenceOf (a: Deployment, b: Deployment): string | undefined {
  if (a.isTest !== b.isTest) return 'only one of them is a test'
  if (a.environment !== b.environment) return 'only one of them has NODE_ENV=production'
  const isSameUser = a.user === b.user || a.user === '' || b.user === ''
  return a.environment === 'production' || isSameUser ? undefined : 'they run as different users'
}
