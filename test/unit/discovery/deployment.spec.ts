import { peerIdFromString } from '@libp2p/peer-id'
import { expect } from 'chai'
import { Deployments, type DeploymentInit } from '../../../src/discovery/deployment.ts'

const id = peerIdFromString('12D3KooWPwGgQfBHDxjxqw3Hq4jSusLQ23EbJchZZiRHcCPt33Jg')
const PRODUCTION = { env: { NODE_ENV: 'production' } }
const SECRET = { isConfigured: true }
const JEST = { NODE_ENV: 'test', JEST_WORKER_ID: '1' }
const BOB = { user: () => 'bob' }

type Init = Partial<DeploymentInit>

function started (init: Init): Deployments {
  return new Deployments({ cluster: 'shop', env: {}, user: () => 'ada', ...init })
}

function decided (init: Init): Deployments {
  const deployments = started(init)
  deployments.decide()
  return deployments
}

function dials (from: Deployments, { announcement }: Pick<Deployments, 'announcement'>, isLocal = false): unknown {
  return from.hear({ id, address: '10.0.0.7:4001', isLocal, announcement }, true)
}

describe('multicast discovery', () => {
  const pairs: Array<[string, Init, Init, onAnotherMachine: boolean, onThisMachine: boolean]> = [
    ['production, whoever the users are', PRODUCTION, { ...PRODUCTION, ...BOB }, true, true],
    ['production and development', PRODUCTION, { env: { NODE_ENV: 'development' } }, false, true],
    ['production and no NODE_ENV', PRODUCTION, {}, false, true],
    ['one user outside production', {}, { env: { NODE_ENV: 'development' } }, true, true],
    ['two users outside production', {}, BOB, false, true],
    ['a user and an unknown one', {}, { user: () => undefined }, true, true],
    ['production and an unknown user outside it', PRODUCTION, { user: () => undefined }, false, true],
    ['two deployments with a secret', { ...PRODUCTION, ...SECRET }, { ...BOB, ...SECRET }, true, true],
    ['production and a store', PRODUCTION, { ...BOB, isStore: true }, true, true],
    ['a test and a command', { env: { VITEST: 'true' } }, { ...PRODUCTION, isCommand: true }, true, true],
    ['a server and a store that a test has created', {}, { env: { VITEST: 'true' }, isStore: true }, false, false],
    ['a test and its server', { env: JEST }, { env: { ...JEST, ...PRODUCTION.env } }, false, true],
    ...[{ NODE_ENV: 'test' }, { JEST_WORKER_ID: '1' }, { VITEST: 'true' }, { NODE_TEST_CONTEXT: 'child' }].map(
      (env): typeof pairs[number] =>
        [`a server and a test with ${Object.keys(env)[0]}`, SECRET, { env, ...SECRET }, false, false]
    )
  ]
  for (const [name, a, b, ...expected] of pairs) {
    it(`decides alike on both sides for ${name}`, () => {
      for (const [from, to] of [[a, b], [b, a]] as const) {
        expect([false, true].map(isLocal => dials(decided(from), decided(to), isLocal))).to.deep.equal(expected)
      }
    })
  }

  it('dials a process that announces no deployment', () => {
    for (const init of [PRODUCTION, {}, { env: { NODE_ENV: 'test' } }]) {
      expect(dials(decided(init), { announcement: undefined })).to.equal(true)
    }
  })

  it('lets a process without NODE_ENV look on its machine first, and take over the environment there', () => {
    const [job, laptop, server] = [started({}), decided({}), decided(PRODUCTION)]
    expect([dials(job, laptop), dials(laptop, job)]).to.deep.equal([undefined, undefined])
    dials(job, server, true)
    expect([dials(job, laptop), dials(laptop, job), dials(job, server)]).to.deep.equal([false, false, true])
  })

  it('lets it follow a production server that starts later on its machine', () => {
    const [worker, server] = [decided({}), decided(PRODUCTION)]
    dials(worker, server, true)
    expect(dials(worker, server)).to.equal(true)
  })

  it('does not announce the name of the user', () => {
    expect(decided({ user: () => 'lovelace' }).announcement).to.match(/^deployment=app,other,[\da-f]{12}$/)
  })
})
