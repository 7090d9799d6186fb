// What users have stored opens in every later release. The folders in test/support/vectors/ were written by the first
// release of their format, and are never written again: a new format gets a new folder beside them.

import { gossipsub } from '@libp2p/gossipsub'
import { identify } from '@libp2p/identify'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { expect } from 'chai'
import { createLibp2p } from 'libp2p'
import { cp, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { bytes, clusterSecurity, gossipsubSettings, groupcache, json } from '../../src/index.ts'
import { startNode, stopNodes } from '../support/nodes.ts'
import { until } from '../support/until.ts'
import { warningsOf } from '../support/warnings.ts'
import type { GroupOptions, GroupcacheOptions } from '../../src/index.ts'

const SECRET = 'the secret of a test vector'
const WRITTEN_BY = Date.UTC(2026, 11, 25, 22, 30)
const CENTURY = 100 * 365 * 24 * 3_600_000
/** By key. `tagged` has the tag "tag", and `timed` had a ttl of a century. */
const KINDS: Record<string, unknown> = {
  row: { id: 7, name: 'Zoë', price: 1.5, at: new Date(0), parts: [1, null, true] },
  map: new Map([[1, new Set(['a'])]]),
  big: 2n ** 70n,
  buffer: Buffer.from('bytes'),
  nothing: null,
  'ключ with a blank\n': '',
  tagged: 'tagged',
  timed: 'timed'
}
/** It lies in two parts of its file. */
const LONG = Uint8Array.from({ length: 270_000 }, (_, i) => i % 251)

describe('a folder of format 1', () => {
  let folder: string
  beforeEach(async () => { folder = await mkdtemp(join(tmpdir(), 'groupcache-format-')) })
  afterEach(async () => {
    await stopNodes()
    await rm(folder, { recursive: true })
  })

  const copy = (name: string): Promise<void> =>
    cp(fileURLToPath(new URL(`../support/vectors/${name}`, import.meta.url)), folder, { recursive: true })

  for (const [name, options] of [['folder-1', {}], ['folder-1-secret', { secret: SECRET }]] as const) {
    it(`restores its values, tags, ttls and ages: ${name}`, async () => {
      await copy(name)
      const node = await startNode({ cluster: 'vector', folder, ...options })
      const kinds = node.group('kinds')
      const texts = node.group('in/JSON', { codec: json() })
      await until(() => kinds.stats().items === Object.keys(KINDS).length && texts.stats().items === 1, {
        what: 'all values are taken up'
      })
      expect(await kinds.getMany(Object.keys(KINDS))).to.deep.equal(Object.values(KINDS))
      expect(await texts.get('list')).to.deep.equal([1, { a: 'b' }])
      expect((await kinds.getEntry('timed'))?.ttl).to.be.within(CENTURY / 2, CENTURY)
      expect((await kinds.getEntry('row'))?.age).to.be.above(Date.now() - WRITTEN_BY)
      await kinds.removeByTag('tag')
      expect(await kinds.getMany(['tagged', 'timed'])).to.deep.equal([undefined, 'timed'])
    })
  }

  const unusable: Record<string, [name: string, options: GroupcacheOptions, GroupOptions<unknown>, RegExp]> = {
    'another codec': [
      'folder-1',
      {},
      { codec: bytes() },
      /cannot restore all values of group .*: they were written by another codec, whose format is/
    ],
    'another secret': [
      'folder-1-secret',
      { secret: 'not the secret of a test vector' },
      {},
      /restores no values: it was written with another secret/
    ]
  }
  for (const [what, [name, options, ofGroups, expected]] of Object.entries(unusable)) {
    it(`restores nothing with ${what}, and causes one warning`, async () => {
      await copy(name)
      const warnings = await warningsOf('GROUPCACHE_FOLDER', async () => {
        const node = await startNode({ cluster: 'vector', folder, handOver: { timeout: 60_000 }, ...options })
        const groups = ['kinds', 'in/JSON'].map(group => node.group(group, ofGroups))
        await node.ready({ members: 1 })
        expect(groups.map(group => group.stats().items)).to.deep.equal([0, 0])
        // it waits for what is being read
        await node.stop()
      })
      expect(warnings).to.have.length(1)
      expect(warnings[0]).to.match(expected)
    })
  }

  it('restores a group that is opened by name before it gets its codec', async () => {
    await copy('folder-1')
    const warnings = await warningsOf('GROUPCACHE_FOLDER', async () => {
      const node = await startNode({ cluster: 'vector', folder })
      node.group('in/JSON')
      await node.ready({ members: 1 })
      const texts = node.group('in/JSON', { codec: json() })
      await until(() => texts.stats().items === 1, { what: 'the value is taken up' })
    })
    expect(warnings).to.deep.equal([])
  })

  it('is opened by the secret of an application\'s own libp2p node', async () => {
    await copy('folder-1-secret')
    const node = await createLibp2p({
      ...await clusterSecurity({ cluster: 'vector', secret: SECRET }),
      addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
      transports: [tcp()],
      streamMuxers: [yamux()],
      services: {
        identify: identify(),
        pubsub: gossipsub(gossipsubSettings),
        cache: groupcache({ cluster: 'vector', folder, discovery: [] })
      }
    })
    try {
      const kinds = node.services.cache.group('kinds')
      await until(() => kinds.stats().items === Object.keys(KINDS).length, { what: 'all values are taken up' })
      expect(await kinds.get('tagged')).to.equal('tagged')
    } finally {
      await node.stop()
    }
  })

  it('keeps its values through a process that stops at once', async () => {
    await copy('folder-1')
    const brief = await startNode({ cluster: 'vector', folder, handOver: { timeout: 60_000 } })
    brief.group('kinds')
    await brief.stop()
    const kinds = (await startNode({ cluster: 'vector', folder })).group('kinds')
    await until(() => kinds.stats().items === Object.keys(KINDS).length, { what: 'all values are taken up' })
    expect(await kinds.getMany(Object.keys(KINDS))).to.deep.equal(Object.values(KINDS))
  })

  it('restores a value that is longer than one chunk of its file', async () => {
    await copy('folder-1')
    const long = (await startNode({ cluster: 'vector', folder })).group('long', { codec: bytes() })
    await until(() => long.stats().items === 1, { what: 'the value is taken up' })
    expect(Buffer.compare(await long.get('long') ?? new Uint8Array(), LONG)).to.equal(0)
  })
})
