// Hosts that are network namespaces, wired to switches that are bridges in namespaces of their own:
// nothing touches this machine's interfaces. Needs root.

import { execFileSync } from 'node:child_process'

const TAG = `gc${process.pid % 10_000}`

function ip (...args: string[]): void {
  execFileSync('ip', args, { stdio: 'pipe' })
}

/** Why this machine cannot make namespaces, or undefined when it can. */
export function obstacle (): string | undefined {
  if (process.platform !== 'linux') return 'network namespaces exist on Linux only'
  if (process.getuid?.() !== 0) return 'making network namespaces needs root; CI runs this as root'
  try {
    ip('netns', 'add', `${TAG}try`)
    ip('netns', 'delete', `${TAG}try`)
    return undefined
  } catch (err) {
    return `ip netns does not work here: ${String((err as Error).message)}`
  }
}

/** Why there can be no firewalls in them, or undefined. */
export function firewallObstacle (): string | undefined {
  try {
    execFileSync('nft', ['--version'], { stdio: 'pipe' })
    return undefined
  } catch {
    return 'firewalls need nft, of the package nftables'
  }
}

export interface Host { namespace: string, address: string }

export class Lan {
  readonly #namespaces: string[] = []
  readonly #switches: string[] = []
  readonly #prefix: string
  #hosts = 0

  /**
   * @param prefix - the first three numbers of its addresses; or, with a colon at its end, what those of an IPv6
   * network begin with
   */
  constructor (prefix: string) {
    this.#prefix = prefix
  }

  /** A switch; from the second one on it has a cable to the one before. */
  addSwitch (): number {
    const namespace = this.#namespace(`sw${this.#switches.length}`)
    ip('-n', namespace, 'link', 'add', 'br0', 'type', 'bridge')
    ip('-n', namespace, 'link', 'set', 'br0', 'up')
    const before = this.#switches.at(-1)
    this.#switches.push(namespace)
    if (before !== undefined) {
      ip('-n', before, 'link', 'add', 'down0', 'type', 'veth', 'peer', 'name', 'up0', 'netns', namespace)
      ip('-n', before, 'link', 'set', 'down0', 'master', 'br0', 'up')
      ip('-n', namespace, 'link', 'set', 'up0', 'master', 'br0', 'up')
    }
    return this.#switches.length - 1
  }

  addHost (atSwitch: number): Host {
    const number = ++this.#hosts
    const host = {
      namespace: this.#namespace(`h${number}`),
      address: `${this.#prefix}${this.#isIPv6 ? '' : '.'}${number}`
    }
    const bridge = this.#switches[atSwitch] as string
    ip('-n', bridge, 'link', 'add', `port${number}`, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', host.namespace)
    ip('-n', bridge, 'link', 'set', `port${number}`, 'master', 'br0', 'up')
    ip('-n', host.namespace, 'link', 'set', 'lo', 'up')
    ip(
      '-n',
      host.namespace,
      'address',
      'add',
      ...this.#isIPv6 ? [`${host.address}/64`, 'nodad'] : [`${host.address}/24`],
      'dev',
      'eth0'
    )
    ip('-n', host.namespace, 'link', 'set', 'eth0', 'up')
    if (!this.#isIPv6) ip('-n', host.namespace, 'route', 'add', '224.0.0.0/4', 'dev', 'eth0')
    return host
  }

  get #isIPv6 (): boolean {
    return this.#prefix.endsWith(':')
  }

  /** Two hosts do not take connections of each other any more. @param verdict - in nftables' words */
  separate (one: Host, other: Host, port: number, verdict: string): void {
    for (const [at, from] of [[one, other], [other, one]] as const) {
      const rules = 'table ip t {\n chain i {\n type filter hook input priority 0;\n' +
        ` ip saddr ${from.address} tcp dport ${port} ${verdict}\n }\n}\n`
      execFileSync('ip', ['netns', 'exec', at.namespace, 'nft', '-f', '-'], {
        input: rules,
        stdio: ['pipe', 'pipe', 'pipe']
      })
    }
  }

  /** From now on all that two hosts send each other vanishes, on connections there are as well. */
  separateWholly (one: Host, other: Host): void {
    const rules = `table ip t {\n chain i {\n type filter hook input priority 0;\n ip saddr ${other.address} drop\n` +
      ` }\n chain o {\n type filter hook output priority 0;\n ip daddr ${other.address} drop\n }\n}\n`
    execFileSync('ip', ['netns', 'exec', one.namespace, 'nft', '-f', '-'], {
      input: rules,
      stdio: ['pipe', 'pipe', 'pipe']
    })
  }

  /**
   * Puts a firewall between two sets of hosts, which also hits their open connections.
   * @param verdict - in nftables' words
   * @returns a function that removes it
   */
  split (some: readonly Host[], others: readonly Host[], verdict: string): () => void {
    const nft = ({ namespace }: Host, input: string): void => {
      execFileSync('ip', ['netns', 'exec', namespace, 'nft', '-f', '-'], { input, stdio: 'pipe' })
    }
    for (const [side, opposite] of [[some, others], [others, some]] as const) {
      // the resets of the other side's firewall have to pass
      const rule = `ip saddr { ${opposite.map(({ address }) => address).join()} } tcp flags & rst == 0 ${verdict}`
      const table = `table ip split {\n chain i {\n type filter hook input priority 0;\n ${rule}\n }\n}\n`
      for (const host of side) nft(host, table)
    }
    return () => { for (const host of [...some, ...others]) nft(host, 'delete table ip split\n') }
  }

  /**
   * From now on packets of more than so many bytes are lost on the way from and to a host, and nobody is told: as
   * behind an overlay whose MTU is set too large.
   *
   * @param other - the only one that it concerns. @default all
   */
  loseLarge (host: Host, bytes: number, other?: Host): void {
    // as they are on a wire, and not several as one
    for (const name of this.#namespaces.filter(name => !this.#switches.includes(name))) {
      ip('-n', name, 'link', 'set', 'eth0', 'gso_max_segs', '1')
    }
    const rules = ['input', 'output']
      .map(
        hook =>
          `table ip ${hook} {\n chain c {\n type filter hook ${hook} priority 0;\n` +
            ` ${hook === 'input' ? 'iifname' : 'oifname'} "eth0" ` +
            `${other === undefined ? '' : `ip ${hook === 'input' ? 'saddr' : 'daddr'} ${other.address} `}meta length ` +
            `> ${bytes} drop\n }\n}\n`
      )
      .join('')
    execFileSync('ip', ['netns', 'exec', host.namespace, 'nft', '-f', '-'], {
      input: rules,
      stdio: ['pipe', 'pipe', 'pipe']
    })
  }

  /**
   * A firewall before a host forgets the connections there are, as one does with those that are idle: what is sent on
   * them vanishes. New ones work.
   */
  forgetConnections (host: Host): void {
    const run = (command: string[], input = ''): void => {
      execFileSync('ip', ['netns', 'exec', host.namespace, ...command], { input, stdio: ['pipe', 'pipe', 'pipe'] })
    }
    // else what comes in the middle of a connection passes for a new one
    run(['sh', '-c', 'echo 0 > /proc/sys/net/netfilter/nf_conntrack_tcp_loose'])
    const chains = ['input', 'output'].map(
      hook => `chain ${hook} {\n type filter hook ${hook} priority 0;\n ct state invalid drop\n }\n`
    )
    run(['nft', '-f', '-'], `table ip state {\n ${chains.join(' ')}}\n`)
  }

  /** The TCP connections that a host takes for open, by their addresses and ports. */
  connections (host: Host): string[] {
    const sockets = execFileSync('ip', ['netns', 'exec', host.namespace, 'cat', '/proc/net/tcp'], { stdio: 'pipe' })
      .toString()
      .split('\n')
      .slice(1)
    return sockets
      .map(line => line.trim().split(/\s+/))
      .filter(([, , , state]) => state === '01')
      .map(([, local, remote]) => `${local} ${remote}`)
  }

  /** Pulls the cable between a switch and the one before it: what is sent is lost, and nobody is told. */
  cut (atSwitch: number): void {
    ip('-n', this.#switches[atSwitch] as string, 'link', 'set', 'up0', 'down')
  }

  heal (atSwitch: number): void {
    ip('-n', this.#switches[atSwitch] as string, 'link', 'set', 'up0', 'up')
  }

  remove (): void {
    for (const namespace of this.#namespaces.splice(0)) ip('netns', 'delete', namespace)
  }

  #namespace (name: string): string {
    const namespace = `${TAG}${name}`
    ip('netns', 'add', namespace)
    this.#namespaces.push(namespace)
    return namespace
  }
}
