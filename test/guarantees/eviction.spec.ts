// What a full cache keeps, and that readers never see its memory being reused.

import { expect } from 'chai'
import { bytes } from '../../src/index.ts'
import { thrownBy } from '../support/thrown.ts'
import { sharedCluster, startCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { sleep } from '../support/virtual-time.ts'
import type { Group } from '../../src/index.ts'
import type { TestGroupOptions } from '../support/virtual-cluster.ts'

/** Keys of equal length, so that all entries have the same size. */
const keys = (count: number, from: number): string[] =>
  Array.from({ length: count }, (_, i) => `key ${10_000 + from + i}`)

async function readAll (group: Group<string>, wanted: readonly string[]): Promise<void> {
  for (const key of wanted) await group.get(key)
}

/** Peeks, which may count as uses: call it last. */
const keptOf = (group: Group<string>, wanted: readonly string[]): number =>
  wanted.filter(key => group.peek(key) !== undefined).length

describe('a full cache', () => {
  useVirtualTime()
  let entryBytes: number

  const alone = async <V = string>(options: TestGroupOptions<V>): Promise<Group<V>> =>
    (await (await sharedCluster('a')).group(options)).a
  const withRoomFor = (count: number, options: TestGroupOptions = {}): Promise<Group<string>> =>
    alone({ maxBytes: count * entryBytes, ...options })

  before(async () => {
    const group = await alone({})
    const [key] = keys(1, 0) as [string]
    // not a get: with room to spare, its decoded value would be kept and counted
    await group.set(key, `${key} from a`)
    entryBytes = group.stats().bytes
  })

  it('keeps what was read again through a scan, also when the scan reads each key several times in a row', async () => {
    for (const repeats of [0, 2]) {
      const group = await withRoomFor(100)
      const popular = keys(50, 0)
      await readAll(group, [...popular, ...keys(50, 100), ...popular])
      const scan = keys(700, 200)
      await readAll(group, scan.flatMap((key, i) => [key, ...scan.slice(Math.max(0, i - repeats), i)]))
      expect(keptOf(group, popular), `${repeats} repeats`).to.be.at.least(45)
    }
  })

  it('evicts what was popular once, in favour of what is popular now', async () => {
    const group = await withRoomFor(100)
    const [before, now] = [keys(50, 0), keys(90, 200)]
    await readAll(group, [...before, ...keys(50, 100), ...before])
    for (let round = 0; round < 10; round++) await readAll(group, now)
    expect(keptOf(group, now)).to.be.at.least(70)
    expect(keptOf(group, before)).to.be.at.most(20)
  })

  it('evicts expired values first, unless they may still be served', async () => {
    for (const staleIfError of [0, 1_000]) {
      const group = await withRoomFor(100, { staleIfError })
      const fresh = keys(50, 100)
      for (const [i, key] of keys(50, 0).entries()) {
        await group.set(key, `${key} from a`, { ttl: 10 })
        await group.get(fresh[i] as string)
      }
      await sleep(20)
      await readAll(group, keys(30, 200))
      expect(keptOf(group, fresh) === 50, `staleIfError: ${staleIfError}`).to.equal(staleIfError === 0)
    }
  })

  it('keeps a value that took long to load, unless all do', async () => {
    for (const usual of [1, 200]) {
      const [report] = keys(1, 0) as [string]
      const group = await withRoomFor(100, {
        load: key => sleep(key === report ? 200 : usual).then(() => `${key} from a`)
      })
      for (const wanted of [keys(100, 100), [report], keys(300, 200)]) await group.getMany(wanted)
      expect(keptOf(group, [report]), `others take ${usual} ms`).to.equal(usual === 1 ? 1 : 0)
    }
  })

  it('keeps a key that is wanted again after it was evicted, removed or replaced', async () => {
    const wanted = keys(20, 0)
    const ways: Array<(group: Group<string>) => Promise<void>> = [
      group => readAll(group, keys(20, 200)),
      group => group.removeMany(wanted),
      group => group.setMany(wanted.map(key => [key, `${key} from a`]))
    ]
    for (const lose of ways) {
      const group = await withRoomFor(100)
      await readAll(group, [...wanted, ...keys(80, 100)])
      await lose(group)
      await readAll(group, [...wanted, ...keys(300, 400)])
      expect(keptOf(group, wanted), String(lose)).to.be.at.least(16)
    }
  })

  it('drops decoded values before it evicts a value, which would have to be loaded again', async () => {
    const rows = Array.from({ length: 300 }, (_, id) => ({ id, name: `user ${id}` }))
    const group = await alone({ maxBytes: 400_000, load: () => rows })
    for (let round = 0; round < 10; round++) {
      for (const key of keys(10, 0)) expect(await group.get(key)).to.have.length(300)
      expect(group.stats().bytes).to.be.at.most(400_000)
    }
    expect(group.stats()).to.include({ loads: 10, evictions: 0 })
  })

  it('does not change bytes that readers hold when it reuses their memory', async () => {
    for (const size of [10, 1_000, 20_000]) {
      const group = await alone({
        codec: bytes(),
        maxBytes: 100_000,
        load: key => new Uint8Array(size).fill(key === 'held' ? 1 : 255)
      })
      const held: Uint8Array[] = []
      for (let i = 0; i < 10; i++) held.push(await group.get('held'))
      await group.remove('held')
      await group.getMany(keys(20, 0))
      for (const value of held) expect(Buffer.from(value).equals(Buffer.alloc(size, 1)), `${size} bytes`).to.equal(true)
    }
  })

  it('never answers with empty bytes after a reader has transferred their buffer', async () => {
    for (const size of [0, 10, 100_000]) {
      const group = await alone({ codec: bytes(), load: () => new Uint8Array(size) })
      for (const [reads, key] of keys(6, 0).entries()) {
        for (let i = 0; i < reads; i++) await group.get(key)
        const value = await group.get(key) as Uint8Array<ArrayBuffer>
        // Node.js refuses the transfer
        thrownBy(() => new ReadableStream({ type: 'bytes', start: stream => { stream.enqueue(value) } }))
        expect(await group.get(key), `${size} bytes, ${reads} reads`).to.have.length(size)
      }
    }
  })

  it('takes the hottest values of a member that stops, and evicts the coldest of them first', async () => {
    const cluster = await startCluster(['a', 'b'])
    const { a, b } = await cluster.group({ maxBytes: 100 * entryBytes, clone: true })
    const [ofA, ofB] = [cluster.keys(140, 'a'), cluster.keys(120, 'b')]
    for (let round = 0; round < 3; round++) await readAll(a, ofA.slice(0, 120))
    await readAll(b, ofB)
    await cluster.stop('b')
    await readAll(a, ofA.slice(120))
    expect(keptOf(a, ofB.slice(-20))).to.equal(20)
  })

  it('shares the maxBytes of the process among groups: ' +
    'a scan in one does not evict what is popular in another', async () => {
    const cluster = await startCluster(['a'], { maxBytes: 100 * entryBytes })
    const [{ a: used }, { a: scanned }] = [await cluster.group(), await cluster.group()]
    await readAll(used, keys(75, 0))
    await readAll(scanned, keys(25, 0))
    await readAll(used, keys(75, 0))
    await readAll(scanned, keys(700, 200))
    // the history of evictions takes the room of two entries
    expect([used.stats().items, scanned.stats().items]).to.deep.equal([75, 23])
  })
})
