// The option `classes` restores the instances of the classes that it lists.

import { Long, ObjectId, UUID } from 'bson'
import { expect } from 'chai'
import { Decimal } from 'decimal.js'
import assert from 'node:assert/strict'
import { deflateSync, inflateSync } from 'node:zlib'
import { CodecError, json, type Codec } from '../../src/index.ts'
import { rejection } from '../support/thrown.ts'
import { sharedCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { sleep } from '../support/virtual-time.ts'
import { warningsOf } from '../support/warnings.ts'

class User {
  passwordHash = 'hash'
  joined = new Date(5)
  posts = Posts.of({ author: this })
  toJSON (): object { return { joined: this.joined } }
}
class Posts extends Array<object> {}
class Token {
  readonly #text: string
  constructor (text: string) { this.#text = text }
  get text (): string { return this.#text }
}
class PortableToken extends Token {
  static fromJSON ({ text }: Token): Token { return new this(text) }
  toJSON (): object { return { text: this.text } }
}

describe('the option classes', () => {
  useVirtualTime()

  it('gives each caller on each member its own instances, also nested and circular ones, from one load', async () => {
    const cluster = await sharedCluster('a', 'b')
    const classes = [User, Posts, Decimal, ObjectId, UUID, Long, PortableToken]
    const ids = new Map([[new ObjectId(), [new UUID(), Long.MAX_VALUE]]])
    const value = { user: new User(), price: new Decimal('0.1'), token: new PortableToken('t'), ids }
    const { a, b } = await cluster.group(name => ({
      classes: name === 'a' ? classes : classes.toReversed(), load: () => value
    }))
    for (const group of [a, b, a, b]) {
      const got = await group.get('k')
      assert.deepEqual(got, value)
      expect([got.price.plus('0.2').toString(), got.token.text]).to.deep.equal(['0.3', 't'])
      got.user.passwordHash = 'changed'
    }
    expect(a.stats().loads + b.stats().loads).to.equal(1)
  })

  it('keeps members with and without a class from reading each other\'s values', async () => {
    const cluster = await sharedCluster('a', 'b')
    const { a, b } = await cluster.group(name => ({
      classes: name === 'a' ? [User, Posts] : [Posts], load: () => new User()
    }))
    for (const key of [cluster.key('a'), cluster.key('b')]) {
      for (const setter of [undefined, a, b]) {
        await setter?.set(key, new User())
        assert.deepEqual([await a.get(key), await b.get(key)], [new User(), new User().toJSON()])
      }
    }
  })

  it('keeps builds whose minifier has swapped two names from reading each other\'s values', async () => {
    const named = (name: string): new () => object => Object.defineProperty(class { id = 1 }, 'name', { value: name })
    const builds = { a: [named('e'), named('t')], b: [named('t'), named('e')] } as const
    const cluster = await sharedCluster('a', 'b')
    const groups = await cluster.group(name => ({ classes: builds[name], load: () => new builds[name][0]() }))
    const key = cluster.key('a')
    for (const name of ['a', 'b'] as const) expect(await groups[name].get(key)).to.be.instanceOf(builds[name][0])
  })

  it('returns the JSON of an instance that would not work with its data alone, and warns', async () => {
    class Entity {
      metadata = { serialize: () => ({ id: 1 }) }
      toJSON (): object { return this.metadata.serialize() }
    }
    const { a } = await (await sharedCluster('a', 'b')).group({ classes: [Entity], load: () => new Entity() })
    const warnings = await warningsOf('GROUPCACHE_CLASS_INSTANCE', async () => {
      assert.deepEqual(await a.get('k'), { id: 1 })
    })
    expect(warnings.join()).to.match(/cannot be restored.*Return a plain object/)
  })

  it('is not needed to remove values, and a get without it names the option but no arguments', async () => {
    const cluster = await sharedCluster('a', 'b')
    const warnings = await warningsOf('GROUPCACHE_SETTINGS_DIFFER', async () => {
      const user = cluster.member('a').memoize('user', (_name: string) => new User(), { classes: [User, Posts] })
      const group = cluster.member('b').group('user')
      await sleep(2_000)
      await user('hunter')
      expect((await rejection(group.get('"hunter"'))).message).to.include('`classes`').and.not.include('hunter')
      await group.remove('"hunter"')
      expect(user.group.peek('"hunter"')).to.equal(undefined)
    })
    expect(warnings).to.deep.equal([])
  })

  it('refuses an instance whose private fields would be lost', async () => {
    const { a } = await (await sharedCluster('a', 'b')).group<object>({ classes: [Token] })
    const err = await rejection(a.set('k', { token: Object.assign(new Token('t'), { id: 1 }) }))
    expect(err).to.be.instanceOf(CodecError).with.property('message').that.matches(/value\.token .* fromJSON/)
  })

  it('keeps instances through a codec that wraps the default one, and shares them only by class', async () => {
    class Price { cents = 500 }
    const codec = (inner: Codec<Price>): Codec<Price> => ({
      format: 'deflate',
      encode: value => deflateSync(inner.encode(value)),
      decode: bytes => inner.decode(inflateSync(bytes))
    })
    const cluster = await sharedCluster('a', 'b', 'c')
    let loads = 0
    const load = (): Price => { loads++; return new Price() }
    const { a, b, c } = await cluster.group<Price>(name => ({ load, codec, classes: name === 'c' ? [] : [Price] }))
    const key = cluster.key('b')
    for (const group of [a, b]) expect(await group.get(key)).to.be.instanceOf(Price).and.not.be.frozen
    expect(loads).to.equal(1)
    expect([await c.get(key), loads]).to.deep.equal([{ cents: 500 }, 2])
    expect(() => cluster.member('a').group('g', { codec: json })).to.throw('codec: expected the result of json()')
    const withStaticMethods = Object.assign(function Codec () {}, json())
    expect(() => cluster.member('a').group('g', { codec: withStaticMethods })).to.throw('codec: expected an object, or')
    expect(() => cluster.member('a').group('g', { codec: inner => inner })).to.throw('codec.format: expected')
  })

  it('takes only classes with different names, and only with the default codec', async () => {
    const cache = (await sharedCluster('a', 'b')).member('a')
    // @ts-expect-error -- not a list
    expect(() => cache.group('g', { classes: User })).to.throw('classes: expected an array')
    // @ts-expect-error -- not a class
    expect(() => cache.group('g', { classes: [() => new User()] })).to.throw('classes: expected only classes')
    expect(() => cache.group('g', { classes: [Decimal, Decimal.clone()] })).to.throw('a different name')
    expect(() => cache.group('g', { classes: [User], codec: json() })).to.throw('codec: expected the default')
  })
})
