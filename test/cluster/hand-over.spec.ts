// Values on their way to new owners, between real nodes.

import { expect } from 'chai'
import { bootstrap } from '../../src/index.ts'
import { addressOf, startCluster, startNode, stopNodes } from '../support/nodes.ts'
import { until } from '../support/until.ts'
import { rejection } from '../support/thrown.ts'
import type { Group, GroupOptions, StandaloneGroupcache } from '../../src/index.ts'

const KEYS = Array.from({ length: 600 }, (_, i) => `key-${i}`)
let loaded: string[] = []

function groupAt (node: StandaloneGroupcache, options: Partial<GroupOptions<string>> = {}): Group<string> {
  return node.group<string>('g', {
    load: (key, { setTags }) => {
      loaded.push(key)
      setTags([`tag ${key.at(-1)}`])
      return `${key} from ${node.name}`
    },
    ...options
  })
}

const soon = (): AbortSignal => AbortSignal.timeout(60_000)

describe('a name', () => {
  beforeEach(() => { loaded = [] })
  afterEach(stopNodes)

  it('stays with the older of two members; the newer gets an error, owns no keys, and can read', async () => {
    const [older, another] = await startCluster(2) as [StandaloneGroupcache, StandaloneGroupcache]
    const newer = await startNode({ name: 'n0', discovery: [bootstrap([addressOf(another)])] })
    const [group, there] = [groupAt(newer), groupAt(older)]
    // the other one is enough, and known first
    const err = await rejection(newer.ready({ members: 2, signal: soon() }))
    expect(err).to.include({ name: 'NameTakenError', taken: 'n0' })
    expect(err.message).to.include(`"n0" is taken by ${older.peerId.toString()}`)
    expect(await rejection(newer.ready({ members: 1 }))).to.equal(err)
    for (const each of [group, there]) {
      expect(KEYS.filter(key => each.owner(key).peerId.equals(newer.peerId))).to.deep.equal([])
    }
    expect(await group.get('key-1')).to.equal(await there.get('key-1'))
    await older.stop()
    await until(() => KEYS.some(key => group.owner(key).self), { what: 'the newer one to be on the ring' })
    await newer.ready({ members: 2, signal: soon() })
  })
})
