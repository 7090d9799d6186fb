import { expect } from 'chai'
import { TagDirectory, UNLISTED } from '../../../../src/cache/memory/tag-directory.ts'
import { hashOfTag } from '../../../../src/cache/model/packed-tags.ts'
import { SEED, seeded } from '../../../support/seeds.ts'
import { content, start } from './memory-fixture.ts'

const KEYS = 200
const TAGS = Array.from({ length: 400 }, (_, i) => `product:${i}`)
/** The share of steps that store a value, in turn, so that the directory grows and shrinks. */
const PHASES = [0.9, 0.02, 0.6, 0.02, 0.9]

describe('the directory of tags', () => {
  it(`names exactly the groups whose values have a tag, while they come and go (seed ${SEED})`, () => {
    const random = seeded(SEED)
    const pick = <T> (from: readonly T[]): T => from[Math.floor(random() * from.length)] as T
    const directory = new TagDirectory<string>()
    const groups = ['a', 'b', 'c'].map(name =>
      ({ name, tagsByKey: new Map<string, string[]>(), ...start({ tagListing: directory.open(name) }) }))
    const step = (storedShare: number): void => {
      const { memory, putOwned, tagsByKey } = pick(groups)
      const key = String(Math.floor(random() * KEYS))
      if (random() < 0.002) {
        memory.clear()
        tagsByKey.clear()
      } else if (random() < storedShare) {
        const tags = [pick(TAGS), pick(TAGS), pick(TAGS.slice(0, 3))]
        putOwned(key, content(1, { tags }))
        tagsByKey.set(key, tags)
      } else {
        memory.remove(key)
        tagsByKey.delete(key)
      }
    }
    for (const storedShare of PHASES.flatMap(share => Array<number>(4).fill(share))) {
      for (let i = 0; i < 500; i++) step(storedShare)
      const held = groups.map(({ name, tagsByKey }) => ({ name, tags: new Set([...tagsByKey.values()].flat()) }))
      const expected = TAGS.map(tag => held.filter(({ tags }) => tags.has(tag)).map(({ name }) => name))
      expect(TAGS.map(tag => directory.groupsWith([tag]).toSorted())).to.deep.equal(expected)
      expect(directory.size).to.equal(expected.flat().length)
    }
  })

  it(`lets a removal by tag find a group's values before, while and after it is unlisted (seed ${SEED})`, () => {
    const random = seeded(SEED)
    const pick = <T> (from: readonly T[]): T => from[Math.floor(random() * from.length)] as T
    const directory = new TagDirectory<string>()
    const listing = directory.open('a')
    const { memory, putOwned } = start({ tagListing: listing, maxBytes: 1e8 })
    const tagsByKey = new Map<string, string[]>()
    const put = (key: string, tags: string[]): void => {
      putOwned(key, content(1, { tags }))
      tagsByKey.set(key, tags)
    }
    const removeByTag = (tag: string): void => {
      if (directory.groupsWith([tag]).includes('a')) memory.invalidate({ kind: 'tag', tag })
      for (const [key, tags] of tagsByKey) {
        if (!tags.includes(tag)) continue
        expect(memory.roleOf(key), `${key} after the removal of ${tag}`).to.equal(undefined)
        tagsByKey.delete(key)
      }
      expect(memory.size).to.equal(tagsByKey.size)
    }
    const heldTags = (): Set<string> => new Set([...tagsByKey.values()].flat())
    const expectListed = (isListed: boolean): void => {
      expect(listing.isActive()).to.equal(isListed)
      expect(directory.groupsWith(['other'])).to.deep.equal(isListed ? [] : ['a'])
      expect(directory.size).to.equal(isListed ? heldTags().size : 0)
    }
    const storeAndRemove = (isListed: boolean): void => {
      for (let i = 0; i < 500; i++) {
        if (random() < 0.7) put(String(Math.floor(random() * KEYS)), [pick(TAGS), pick(TAGS)])
        else removeByTag(pick(TAGS))
        expectListed(isListed)
      }
    }
    for (let round = 0; round < 2; round++) {
      storeAndRemove(true)
      for (let i = heldTags().size + 1; i < UNLISTED.from; i++) put(`row ${i}`, [`row:${i}`])
      expectListed(true)
      // the group is unlisted between the two tags of this value
      put('last', ['first', 'second'])
      expectListed(false)
      removeByTag(round === 0 ? 'first' : 'second')
      for (const tag of heldTags().difference(new Set(TAGS))) removeByTag(tag)
      storeAndRemove(false)
      memory.clear()
      tagsByKey.clear()
      expectListed(true)
    }
  })

  it('names a few large groups for every tag until they are cleared, and further ones for their own tags', () => {
    const directory = new TagDirectory<number>()
    const groups = Array.from({ length: UNLISTED.groups + 1 }, (_, i) => i)
    const listings = groups.map(group => directory.open(group))
    for (const listing of listings) for (let i = 0; i <= UNLISTED.from; i++) listing.add(hashOfTag(`row:${i}`))
    for (const tag of ['row:0', `row:${UNLISTED.from}`]) expect(directory.groupsWith([tag])).to.have.members(groups)
    expect(directory.groupsWith(['other'])).to.have.members(groups.slice(0, -1))
    expect(groups.filter(group => listings[group]?.isActive())).to.deep.equal([UNLISTED.groups])
    listings[0]?.clear()
    expect(groups.filter(group => listings[group]?.isActive())).to.deep.equal([0, UNLISTED.groups])
    listings[0]?.add(hashOfTag('new'))
    expect(directory.groupsWith(['other'])).to.have.members(groups.slice(1, -1))
    expect(directory.groupsWith(['new'])).to.have.members(groups.slice(0, -1))
  })

  it('names a group that matches all tags until it closes, even if it is cleared', () => {
    const directory = new TagDirectory<string>()
    const listing = directory.open('a')
    listing.matchAll()
    listing.clear()
    expect(directory.groupsWith(['any'])).to.deep.equal(['a'])
    listing.close()
    expect(directory.groupsWith(['any'])).to.deep.equal([])
  })
})
