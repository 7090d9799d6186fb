// In virtual time: a member finds the removal of a tag in a log, and its BAR comes late.

import { expect } from 'chai'
import { CalmCluster, KEYS, SETTLED } from '../support/sim/calm-cluster.ts'
import type { Versioned } from '../support/sim/origin.ts'
import type { SimNode } from '../support/sim/sim-node.ts'

const TAGGED = { tags: ['all'] }

const valueOf = (key: string): Versioned => ({ key, version: 1, source: 0 })

async function started (copies: 1 | 2): Promise<CalmCluster> {
  const cluster = new CalmCluster(1, { copies }, 'callers', false, undefined, false, 'lan', true)
  cluster.start(...cluster.nodes.slice(0, 4))
  await cluster.run(SETTLED)
  return cluster
}

/**
 * The first member removes the tag, and only `finder` learns of that, as from a catch-up.
 * @returns lets the BAR through, and resolves with the removal
 */
async function beginRemoval (cluster: CalmCluster, finder: SimNode): Promise<() => Promise<void>> {
  const [remover, ...others] = cluster.nodes
  const heal = cluster.cut([remover], others)
  const removing = remover.group.removeByTag('all')
  await cluster.run(2)
  const found = remover.core.coherence.removalLog.all().removals.filter(({ removal }) => removal.kind === 'tag')
  expect(found).to.have.length(1)
  for (const announced of found) finder.core.coherence.removalLog.add(announced, 'missed')
  return () => {
    heal()
    return cluster.done(removing)
  }
}

describe('the late BAR of a tag that a member has found in a log', () => {
  it('drops what a claim has built from an outdated value, although the claimant has left', async () => {
    const cluster = await started(1)
    const [, source, finder, claimant] = cluster.nodes
    const ring = source.core.view.ringOf('g')
    const keyOf = ({ id }: SimNode): string => KEYS.find(key => ring.owner(key) === id) as string
    const [row, page] = [keyOf(source), keyOf(finder)]
    await cluster.done(source.group.set(row, valueOf(row), TAGGED))
    const first = await cluster.done(claimant.group.claim('first'))
    if (!('value' in first)) first.release()
    await cluster.run(3_000)
    const end = await beginRemoval(cluster, finder)
    const claim = await cluster.done(claimant.group.claim(page))
    if ('value' in claim) throw new Error('the page has a value')
    expect(await cluster.done(claimant.group.get(row))).to.deep.equal(valueOf(row))
    await cluster.done(claim.set(valueOf(page), TAGGED))
    await cluster.done(claimant.leave())
    await cluster.run(20)
    await end()
    expect(await cluster.done(source.group.get(page))).to.equal(undefined)
  })

  it('leaves no replica of a value that it has dropped at the owner', async () => {
    const cluster = await started(2)
    const [reader, owner, finder] = cluster.nodes
    const keys = KEYS.filter(key => owner.core.view.ringOf('g').owners(key, 2).join() === [owner.id, finder.id].join())
    expect(keys).to.not.have.length(0)
    const end = await beginRemoval(cluster, finder)
    const sets = Promise.all(keys.map(key => owner.group.set(key, valueOf(key), { ...TAGGED, wait: 'owner' })))
    await cluster.run(30)
    await end()
    await cluster.done(sets)
    await cluster.run(1_000)
    const read = (): Promise<unknown> => cluster.done(reader.group.getMany(keys))
    expect(await read()).to.deep.equal(keys.map(() => undefined))
    owner.crash()
    await cluster.run(SETTLED)
    expect(await read()).to.deep.equal(keys.map(() => undefined))
  })
})
