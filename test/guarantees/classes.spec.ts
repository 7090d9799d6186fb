// The option `classes` restores the instances of the classes that it lists.

import { Long, ObjectId, UUID } from 'bson'
import { expect } from 'chai'
import { Decimal } from 'decimal.js'
import assert from 'node:assert/strict'
import { inspect } from 'node:util'
import { deflateSync, inflateSync } from 'node:zlib'
import { CodecError, json, type Codec } from '../../src/index.ts'
import { rejection } from '../support/thrown.ts'
import { sharedCluster, startCluster, useVirtualTime } from '../support/virtual-cluster.ts'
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

class Price { cents = 500 }
class Coupon { percent = 5 }

const deflating = (inner: Codec<unknown>): Codec<unknown> => ({
  format: 'deflate',
  encode: value => deflateSync(inner.encode(value)),
  decode: bytes => inner.decode(inflateSync(bytes))
})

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

  for (const [way, codec] of [['the default codec', undefined], ['a wrapper of it', deflating]] as const) {
    for (const level of ['cache', 'group'] as const) {
      it(`of the ${level} shares each value whose classes both members list, with ${way}`, async () => {
        const lists = { a: [Price, Coupon], b: [Coupon, Price, User], c: [Price] }
        const cluster = await startCluster(['a', 'b', 'c'], name => level === 'cache' ? { classes: lists[name] } : {})
        const { a, b, c } = await cluster.group<unknown>(name =>
          ({ load: undefined, codec, classes: level === 'group' ? lists[name] : undefined }))
        for (const key of [cluster.key('a'), cluster.key('c')]) {
          for (const value of [{ id: 1 }, [new Price()], Temporal.PlainDate.from('2027-01-08')]) {
            await b.set(key, value)
            for (const group of [a, b, c]) expect(inspect(await group.get(key))).to.equal(inspect(value))
          }
        }
        // the owner needs no class of the cache
        const key = cluster.key(level === 'cache' ? 'c' : 'a')
        await b.set(key, new Coupon())
        assert.deepEqual([await a.get(key), await c.get(key), c.peek(key)], [new Coupon(), undefined, undefined])
        const claim = await c.claim(key)
        expect(claim).not.to.have.property('value')
        if ('release' in claim) claim.release()
      })
    }
  }

  it('lets a member that lacks a class of a value load its own, once', async () => {
    const cluster = await startCluster(['a', 'b'], name => ({ classes: name === 'a' ? [Price] : [] }))
    let loads = 0
    const { a, b } = await cluster.group<object>(name =>
      ({ load: () => { loads++; return name === 'a' ? new Price() : { cents: 1 } } }))
    const key = cluster.key('a')
    for (let i = 0; i < 3; i++) assert.deepEqual([await a.get(key), await b.get(key)], [new Price(), { cents: 1 }])
    expect(loads).to.equal(2)
    await a.remove(key)
    await Promise.all([a.get(key), b.get(key)])
    expect(loads).to.equal(4)
  })

  it('of the cache reaches a group through a store, and leaves other codecs alone', async () => {
    const cluster = await startCluster(['store', 'a', 'b'], name =>
      name === 'store' ? { store: true } : { weight: 0, classes: [Price] })
    let runs = 0
    const [a, b] = (['a', 'b'] as const)
      .map(name => cluster.member(name).memoize('price', () => { runs++; return new Price() }))
    await sleep(2_000)
    assert.deepEqual([await a?.(), await b?.(), runs], [new Price(), new Price(), 1])
    const asJson = cluster.member('a').memoize('json', () => new Price(), { codec: json() })
    assert.deepEqual(await asJson(), { cents: 500 })
  })

  for (const level of ['cache', 'group'] as const) {
    it(`of the ${level} keeps apart builds whose minifier has swapped two names`, async () => {
      const named = (name: string): new () => object => Object.defineProperty(class { id = 1 }, 'name', { value: name })
      const builds = { a: [named('e'), named('t')], b: [named('t'), named('e')] } as const
      const cluster = await startCluster(['a', 'b'], name => level === 'cache' ? { classes: builds[name] } : {})
      const groups = await cluster.group(name =>
        ({ classes: level === 'group' ? builds[name] : undefined, load: () => new builds[name][0]() }))
      const key = cluster.key('a')
      for (const name of ['a', 'b'] as const) expect(await groups[name].get(key)).to.be.instanceOf(builds[name][0])
    })
  }

  it('shares no instance that would not work afterwards', async () => {
    const secrets = new WeakMap<object, string>()
    const secretOf = (object: object): unknown => secrets.get(object)
    const known = new (class Known { id = 1; toJSON (): unknown { return [secretOf(this)] } })()
    secrets.set(known, 'secret')
    const instances = [
      new (class Arrow { id = 1; greet = (): number => this.id })(),
      new (class Entity { metadata = { serialize: () => 1 } })(),
      new (class Hidden { constructor () { Object.defineProperty(this, 'id', { value: 1 }) } })(),
      new (class Mapped { id = 1; get secret (): unknown { return secrets.get(this) } })(),
      new (class Aliased {
        id = 1
        // eslint-disable-next-line @typescript-eslint/no-this-alias -- the alias is what is tested
        get secret (): unknown { const self = this; return secrets.get(self) }
      })(),
      new (class Indirect {
        id = 1
        constructor () { secrets.set(this, 'secret') }
        get secret (): unknown { return secretOf(this) }
      })(),
      known,
      new (class Money {
        #cents: number
        #unit: string
        constructor (cents = 5, unit = 'USD') { this.#cents = cents; this.#unit = unit }
        format (): string { return this.#unit }
        toJSON (): number { return this.#cents }
      })(5, 'EUR'),
      new (class Session {
        id: string
        #role: string
        constructor (id: string, role = 'admin') { this.id = id; this.#role = role }
        mayDelete (): boolean { return this.#role === 'admin' }
        toJSON (): string { return this.id }
      })('s1', 'guest'),
      new (class Account {
        #id: string
        #isLocked: boolean
        constructor (id: string, isLocked = false) { this.#id = id; this.#isLocked = isLocked }
        get id (): string { return this.#id }
        mayLogIn (): boolean { return !this.#isLocked }
        toJSON (): string { return this.id }
      })('a1', true),
      new Token('t'),
      new Intl.NumberFormat('de'),
      await crypto.subtle.generateKey({ name: 'HMAC', hash: 'SHA-256' }, true, ['sign'])
    ]
    const cluster = await sharedCluster('a', 'b')
    for (const instance of instances) {
      const { a } = await cluster.group({ classes: [instance.constructor as new () => object], load: () => instance })
      await warningsOf('GROUPCACHE_CLASS_INSTANCE', async () => {
        for (let i = 0; i < 2; i++) expect(await a.get(cluster.key('a'))).to.equal(instance)
      })
    }
  })

  it('restores private fields that toJSON reads through other members', async () => {
    class Amount {
      #cents: string | undefined
      #unit: string | undefined
      constructor (text: string) { [this.#cents, this.#unit] = text.split(' ') }
      get unit (): string | undefined { return this.#unit }
      format (): string { return `${this.#cents} ${this.unit}` }
      toJSON (): string { return this.format() }
    }
    const { a, b } = await (await sharedCluster('a', 'b')).group<Amount>({ classes: [Amount] })
    await a.set('price', new Amount('5 EUR'))
    expect((await b.get('price'))?.format()).to.equal('5 EUR')
  })

  it('restores what a string leaves out, and a subclass of Error', async () => {
    class Day {
      start: Temporal.ZonedDateTime
      constructor (date: string, zone = 'UTC') { this.start = Temporal.PlainDate.from(date).toZonedDateTime(zone) }
      toJSON (): string { return this.start.toPlainDate().toString() }
    }
    class NotFound extends Error { override name = 'NotFound'; status = 404 }
    const value = [new Day('2027-01-08', 'Asia/Tokyo'), new NotFound('gone')] as const
    const { a, b } = await (await sharedCluster('a', 'b')).group<typeof value>({ classes: [Day, NotFound] })
    await a.set('k', value)
    const got = await b.get('k')
    assert.deepEqual([got, got?.[0].start.timeZoneId], [value, 'Asia/Tokyo'])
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

  it('takes only a function that wraps the default codec', async () => {
    const cluster = await sharedCluster('a', 'b')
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
