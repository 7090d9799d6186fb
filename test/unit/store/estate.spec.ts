import { expect } from 'chai'
import { PackedValues } from '../../../src/rpc/wire/packed-values.js'
import { COPY, copyOfPacked } from '../../../src/rpc/messages/transfer.js'
import { readFrame, writeFrame } from '../../../src/rpc/messages/message.js'
import { FrameWriter } from '../../../src/rpc/wire/frame-writer.js'
import { LENGTH_BYTES } from '../../../src/rpc/wire/frames.js'
import { content, KEEP, start } from './cache-fixture.js'
import type { GroupMemory, SentValue } from '../../../src/store/group-memory.js'

const HEAD = { bond: 5, group: 'g', format: 'json', heard: [7, 8] }

/** What the heir reads of the next values. */
function sent (values: PackedValues): SentValue[] {
  const frames = new FrameWriter()
  writeFrame(frames, 1, copyOfPacked(HEAD, values), { ...HEAD, values: [] })
  const { values: read, ...head } = readFrame(COPY, Buffer.from(frames.take().subarray().subarray(LENGTH_BYTES)))
  expect(head).to.deep.equal(HEAD)
  return [...read]
}

const keys = (cache: GroupMemory<unknown>, heir?: string): string[] => [...cache.keys(false, heir)].map(({ key }) => key)

describe('all that a member has, for the one that is to have its place', () => {
  it('goes many at a time, what was used last first, as if each had been sent by itself', () => {
    const { cache, clock } = start()
    cache.storeOwned('old', content(300, { ttl: 1_000, tags: ['one', 'zwölf'] }), KEEP)
    cache.storeOwned('too old', content(10, { ttl: 300 }), KEEP)
    clock.jump(400)
    cache.storeOwned('new', content(7), KEEP)
    const values = new PackedValues()
    const estate = cache.estate()
    expect([estate.size, estate.fill(clock.now(), values).length]).to.deep.equal([2, 2])
    const found = sent(values)
    for (const value of found) expect(new Uint8Array(value.bytes)).to.deep.equal(cache.toSend(value.key)?.bytes)
    expect(found.map(({ bytes: _bytes, ...rest }) => rest)).to.deep.equal([{ key: 'new', ttl: Infinity, age: 0, tags: [] }, { key: 'old', ttl: 600, age: 400, tags: ['one', 'zwölf'] }])
    expect(estate.fill(clock.now(), new PackedValues())).to.deep.equal([])
  })

  it('leaves to others what is large, has a key of other letters, or is old, and what has been replaced since', () => {
    const { cache, clock } = start()
    cache.storeOwned('large', content(20_000), KEEP)
    cache.storeOwned('schlüssel', content(), KEEP)
    cache.storeOwned('short', content(10, { ttl: 5 }), KEEP)
    cache.storeOwned('replaced', content(), KEEP)
    cache.storeOwned('k', content(), KEEP)
    const estate = cache.estate()
    cache.storeOwned('replaced', content(11), KEEP)
    clock.jump(5)
    const values = new PackedValues()
    estate.given(estate.fill(clock.now(), values), [])
    expect(sent(values).map(({ key }) => key)).to.deep.equal(['k'])
    expect(keys(cache, 'heir').sort()).to.deep.equal(['large', 'replaced', 'schlüssel'])
  })

  it('is sent again where it was not kept, and is left out from then on where it was, but for what was refused', () => {
    const { cache, clock } = start()
    for (const key of ['a', 'b', 'c']) cache.storeOwned(key, content(), KEEP)
    const estate = cache.estate()
    estate.takeBack(estate.fill(clock.now(), new PackedValues()))
    const places = estate.fill(clock.now(), new PackedValues())
    expect(estate.given(places, [1])).to.deep.equal({ count: 2, bytes: 2 * (cache.bytes / 3) })
    expect([keys(cache, 'heir'), keys(cache)]).to.deep.equal([['b'], ['c', 'b', 'a']])
    cache.storeOwned('c', content(12), KEEP)
    expect(keys(cache, 'heir'), 'a new value is not there').to.deep.equal(['c', 'b'])
    cache.disinherit()
    expect(keys(cache, 'heir')).to.deep.equal(['c', 'b', 'a'])
  })

  it('fills one frame after the other, to the last value', () => {
    const { cache, clock } = start({ maxBytes: 1e7 })
    const all = Array.from({ length: 500 }, (_, i) => `key ${i}`)
    for (const key of all) cache.storeOwned(key, content(1_000), KEEP)
    const estate = cache.estate()
    const found: string[] = []
    for (let values = new PackedValues(); estate.fill(clock.now(), values).length > 0; values = new PackedValues()) found.push(...sent(values).map(({ key }) => key))
    expect(found).to.deep.equal(all.reverse())
  })
})
