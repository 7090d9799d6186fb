// Loaders of two processes that wait for each other.

import { expect } from 'chai'
import { fileURLToPath } from 'node:url'
import { systemClock } from '../../src/util/clock.js'
import { Child, endChildren } from '../support/child.js'
import { addressOf, startNode, stopNodes } from '../support/nodes.js'
import { rejection } from '../support/thrown.js'
import type { Group } from '../../src/index.js'
import type { CircleMember } from '../support/circle-member.js'

describe('a circle of loaders over two processes', () => {
  afterEach(async () => { await Promise.all([stopNodes(), endChildren()]) })

  it('is found out long before loadTimeout, and named', async () => {
    const cluster = `circle-${process.pid}`
    const node = await startNode({ cluster })
    const partnerOf = (key: string): string => key.startsWith('a') ? key.replace('a', 'b') : key.replace('b', 'a')
    const group: Group<string> = node.group<string>('circle', { load: async key => { await Promise.resolve(); return group.get(partnerOf(key)) } })
    const script = fileURLToPath(new URL('../support/circle-member.ts', import.meta.url))
    const other = new Child<CircleMember>({ name: 'other', script, args: [cluster, addressOf(node)] })
    await Promise.all([other.call('ready'), node.ready({ members: 2, signal: AbortSignal.timeout(60_000) })])
    const key = Array.from({ length: 1_000 }, (_, i) => `a${i}`).find(key => group.owner(key).self && !group.owner(partnerOf(key)).self) as string
    const begin = systemClock.now()
    const errors = await Promise.all([rejection(group.get(key)), rejection(other.call('get', partnerOf(key)))])
    for (const err of errors) expect(err).to.have.property('message').that.includes('wait for each other in a cycle')
    expect(systemClock.now() - begin).to.be.below(15_000)
  })
})
