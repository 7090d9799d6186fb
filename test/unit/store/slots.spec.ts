import { expect } from 'chai'
import { Slots } from '../../../src/store/entry-store.js'

describe('a slot that is freed', () => {
  it('holds nothing of what was in it', () => {
    const slots = new Slots<object>()
    const slot = slots.take()
    slots.tags[slot] = ['t']
    slots.reader[slot] = {}
    slots.buffer[slot] = new Uint8Array(1)
    slots.free(slot)
    expect([slots.tags[slot], slots.reader[slot], slots.buffer[slot], slots.lease[slot]]).to.deep.equal([undefined, undefined, undefined, undefined])
  })
})

describe('the columns of many slots', () => {
  it('become longer one at a time, before any is full, and keep what is in them', () => {
    const slots = new Slots<object>()
    const columns = (): ArrayLike<number>[] => [slots.address, slots.length, slots.freshUntil, slots.since, slots.usedAt, slots.place, slots.demandCount, slots.demandWhen, slots.cost, slots.reads, slots.serial]
    let before = columns()
    for (let i = 0; i < 50_000; i++) {
      const slot = slots.take()
      const now = columns()
      const renewed = now.filter((column, at) => column !== before[at]).length
      if (i > 1_000 && renewed > 1) expect(renewed, `at slot ${slot}`).to.equal(1)
      if (now.some(column => column.length <= slot)) expect.fail(`no room for slot ${slot}`)
      slots.place[slot] = slot
      before = now
    }
    expect(slots.place.subarray(0, 50_000).every((place, slot) => place === slot)).to.equal(true)
  })
})
