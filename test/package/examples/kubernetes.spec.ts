// The manifests of the Kubernetes example are valid, and fit together. The app itself runs in examples.spec.ts.

import { expect } from 'chai'
import { readdirSync } from 'node:fs'
import { parseAllDocuments } from 'yaml'
import { ROOT, readDocument } from '../../support/documents.ts'
import { usePackages } from '../../support/installed.ts'
import { typeErrors } from '../../support/type-errors.ts'

interface Manifest { apiVersion: string, kind: string, metadata: { name: string, namespace?: string }, spec: object }

const read = (file: string): string => readDocument(`examples/kubernetes/${file}`)
const parse = (file: string): Manifest[] => parseAllDocuments(read(file)).map(each => each.toJS() as Manifest)

/** The values of all fields with this name, at any depth. */
function all<T = object> (tree: unknown, field: string): T[] {
  if (typeof tree !== 'object' || tree === null) return []
  return Object.entries(tree).flatMap(([key, value]) => key === field ? value as T : all<T>(value, field))
}

type Models = Record<string, new (data: object) => { validate (): void }>

describe('the manifests of the Kubernetes example', function () {
  this.timeout(300_000)
  const { path } = usePackages('kubernetes-models@5')
  const app = readdirSync(`${ROOT}examples/kubernetes/manifests`).flatMap(file => parse(`manifests/${file}`))
  const [secret, stores, services, policy] = ['secret', 'stores', 'manifests/services', 'manifests/network']
    .map(name => parse(`${name}.yaml`)) as [Manifest[], Manifest[], Manifest[], Manifest[]]
  const pod = all(app, 'template')
  const env = Object.fromEntries(all<{ name: string, value: string }>(pod, 'env').map(each => [each.name, each.value]))
  const source = read('server.ts')

  it('match the schemas of Kubernetes, have no unknown field, and share one namespace', async () => {
    const literals = await Promise.all([...app, ...secret, ...stores].map(async (manifest, i) => {
      const { apiVersion, kind, metadata } = manifest
      const module = `kubernetes-models/${apiVersion}/${kind}`
      const { [kind]: Model } = await import(`${path()}/node_modules/${module}.js`) as Models
      new Model!(manifest).validate()
      expect(kind === 'Namespace' ? metadata.name : metadata.namespace).to.equal('shop')
      return `export const m${i}: import('${module}').I${kind} = ${JSON.stringify(manifest)}`
    }))
    // the schemas allow unknown fields, but a literal of their types does not
    expect(typeErrors(new Map([[`${path()}/manifests.ts`, literals.join('\n')]]))).to.deep.equal([])
  })

  it('select the pods of the app, and let them reach the stores, which get none of their traffic', () => {
    const [ofApp, ofStore] = all([pod, all(stores, 'template')], 'labels')
    const selectors = (tree: unknown) => all(tree, 'matchLabels').filter(each => /"app\./.test(JSON.stringify(each)))
    for (const selector of [...selectors(app), ...all(services, 'selector')]) expect(ofApp).to.include(selector)
    for (const selector of [...selectors([policy, stores]), ...all(stores[0], 'selector')]) {
      expect(ofStore).to.include(selector)
    }
    for (const selector of all(services, 'selector')) expect(ofStore).to.not.include(selector)
  })

  it('use only ports, variables, paths and a secret that exist', () => {
    const named = [...all(app, 'port'), ...all(app, 'targetPort')].filter(port => typeof port === 'string')
    expect(all(all(pod, 'ports'), 'name')).to.include.members(named)
    expect(all(pod, 'containerPort').map(Number)).to.deep.equal([env.PORT, env.CACHE_PORT].map(Number))
    for (const name of [...Object.keys(env), ...all<string>(pod, 'path')]) expect(source).to.include(name)
    const [key] = all(secret, 'stringData').flatMap(Object.keys)
    expect(all(pod, 'secretKeyRef')).to.deep.equal([{ name: secret[0]?.metadata.name, key }])
  })

  it('let pods find each other through a headless service before they are ready', () => {
    const service = services.find(({ metadata }) => env.CACHE_HOSTNAME === `${metadata.name}.shop.svc.cluster.local`)
    expect(service?.spec).to.include({ clusterIP: 'None', publishNotReadyAddresses: true })
  })

  it('replace pods with unnamed ones, and leave time, CPU and a receiver for the hand-over', () => {
    expect(/createGroupcache\(\{.*?^\}\)/ms.exec(source)?.[0]).to.include('cluster:').and.not.match(/\bname:/)
    expect(all([app, stores], 'cpu')).to.deep.equal(['500m', '1'])
    for (const manifests of [app, stores]) expect(all(manifests, 'kind')).to.include('PodDisruptionBudget')
    const [, preStopSeconds] = all(pod, 'command')
    expect(all(pod, 'terminationGracePeriodSeconds')[0]).to.be.at.least(Number(preStopSeconds) + 20)
    expect(all(stores, 'minReadySeconds')[0]).to.be.at.least(10)
  })

  it('run an image that installs the tarball, which is all that the app imports', () => {
    const tarball = 'groupcache-*.tgz'
    expect(read('Dockerfile')).to.include(`COPY ${tarball} `).and.include(` ./${tarball}`)
    expect(source.match(/(?<=from ')(?!node:)[^']+/g)).to.deep.equal(['groupcache'])
  })
})
