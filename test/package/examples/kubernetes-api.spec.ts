// The commands of the Kubernetes example, as its README prints them, with a real API server on the loopback interface.
// No pod runs: there is no node.

import { expect } from 'chai'
import { spawn } from 'node:child_process'
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { codeBlocks, readDocument } from '../../support/documents.ts'
import { freePort } from '../../../examples/free-ports.ts'
import { needPrograms } from '../../support/leave-out.ts'
import { runInShell } from '../../support/shell.ts'
import { until } from '../../support/until.ts'
import type { ChildProcess } from 'node:child_process'
import type { Run } from '../../support/shell.ts'

/** Commands that need a container engine, or a pod that runs. */
const WITH_CONTAINERS = /^(?:npm|docker|kubectl rollout status|kubectl get --raw) /
const PEM = { type: 'pkcs1', format: 'pem' } as const
const MADE = [
  'deployment.apps/shop',
  'service/shop',
  'service/shop-cache',
  'poddisruptionbudget.policy/shop',
  'networkpolicy.networking.k8s.io/shop'
]

function commandsOf (heading: string): string {
  const { code = '' } =
    codeBlocks(readDocument('examples/kubernetes/README.md')).find(block => block.heading === heading) ?? {}
  return code.split('\n').filter(line => !WITH_CONTAINERS.test(line)).join('\n')
}

describe('the Kubernetes example at an empty API server', function () {
  this.timeout(300_000)
  const servers: ChildProcess[] = []
  let folder: string
  const run = (commands: string): Promise<Run> =>
    runInShell(`export KUBECONFIG='${folder}/config' KUBECACHEDIR='${folder}/cache'\n${commands}`, { timeout: 120_000 })

  async function succeeds (commands: string): Promise<string[]> {
    const { code, stdout, stderr } = await run(commands)
    expect([code, stderr], stdout).to.deep.equal([0, ''])
    return stdout.trim().split('\n')
  }
  const made = (): Promise<string[]> =>
    succeeds('kubectl get deployments,services,poddisruptionbudgets,networkpolicies --namespace shop --output name')

  before(function () { needPrograms(this, 'etcd', 'kube-apiserver', 'kubectl') })
  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'groupcache-'))
    const [etcd, peer, port] = [
      `http://127.0.0.1:${await freePort()}`,
      `http://127.0.0.1:${await freePort()}`,
      await freePort()
    ]
    const token = randomUUID()
    await writeFile(
      join(folder, 'key'),
      generateKeyPairSync('rsa', { modulusLength: 2048, publicKeyEncoding: PEM, privateKeyEncoding: PEM }).privateKey
    )
    await writeFile(join(folder, 'tokens'), `${token},tester,1,system:masters\n`)
    await writeFile(join(folder, 'config'), JSON.stringify({
      apiVersion: 'v1',
      kind: 'Config',
      clusters: [
        {
          name: 'test',
          cluster: { server: `https://127.0.0.1:${port}`, 'certificate-authority': join(folder, 'apiserver.crt') }
        }
      ],
      users: [{ name: 'test', user: { token } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
      'current-context': 'test'
    }), { mode: 0o600 })
    const start = (program: string, flags: Record<string, string | number>): void => {
      servers.push(
        spawn(
          program,
          Object.entries(flags).map(([name, value]) => `--${name}=${value}`),
          { cwd: folder, stdio: 'ignore' }
        )
      )
    }
    start('etcd', { 'listen-client-urls': etcd, 'advertise-client-urls': etcd, 'listen-peer-urls': peer })
    start('kube-apiserver', {
      'etcd-servers': etcd,
      'bind-address': '127.0.0.1',
      'advertise-address': '127.0.0.1',
      // the others refuse a loopback address
      'endpoint-reconciler-type': 'none',
      'secure-port': port,
      'cert-dir': folder,
      'token-auth-file': 'tokens',
      'service-account-key-file': 'key',
      'service-account-signing-key-file': 'key',
      'service-account-issuer': 'https://127.0.0.1',
      'service-cluster-ip-range': '10.96.0.0/24'
    })
    await until(async () => (await run('kubectl get --raw /readyz')).code === 0, {
      what: 'the API server is ready',
      timeout: 200_000
    })
  })
  afterEach(async () => {
    await Promise.all(servers.splice(0).map(async server => { if (server.kill('SIGKILL')) await once(server, 'exit') }))
    await rm(folder, { recursive: true })
  })

  it('is installed by kubectl, and its stores too', async () => {
    await succeeds(commandsOf('In a cluster'))
    expect(await made()).to.have.members(MADE)
    await succeeds('kubectl apply --filename examples/kubernetes/stores.yaml')
  })
})
