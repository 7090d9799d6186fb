import { expect } from 'chai'
import { Lease } from '../../../src/store/lease.js'
import { Keeper } from '../../../src/transfer/keeper.js'
import { Replicator } from '../../../src/transfer/replicator.js'
import { BUSY_FOR, COPY_DELAY, LEASE, MAX_STANDSTILL, MISSED_MARGIN } from '../../../src/util/constants.js'
import { RemovalLog } from '../../../src/invalidation/removal-log.js'
import { TakeOverCheck } from '../../../src/transfer/take-over-check.js'
import { FakeClock, settled } from '../../support/fake-clock.js'
import { fakeLog } from '../../support/fake-log.js'
import { FakeNetwork, announced, keys } from '../invalidation/fake-network.js'
import { FrameWriter } from '../../../src/rpc/wire/frame-writer.js'
import { LENGTH_BYTES } from '../../../src/rpc/wire/frames.js'
import { COPY } from '../../../src/rpc/messages/transfer.js'
import { readFrame, writeFrame } from '../../../src/rpc/messages/message.js'
import type { ReplicaLease } from '../../../src/store/lease.js'
import type { KeeperInit } from '../../../src/transfer/keeper.js'
import type { ReplicatorInit } from '../../../src/transfer/replicator.js'
import type { Peer } from '../../../src/rpc/peer.js'
import type { Copied, Copies } from '../../../src/rpc/messages/transfer.js'
import type { Announced, Ticket } from '../../../src/rpc/wire/removal.js'

const KEY = 'k'

/** Has second copies of what member b owns. */
class Successor {
  readonly clock = new FakeClock()
  readonly network = new FakeNetwork('b', 'me')
  /** Keys whose copies it keeps, in their order. */
  readonly kept: string[] = []
  readonly #recent = new RemovalLog(this.clock)
  readonly #known = new Set<Ticket>()
  readonly #keeper: Keeper
  /** As b knows it. */
  #bond = 0
  /** What the copies are kept under. */
  readonly bonds: ReplicaLease[] = []
  /** Whom it has asked what was removed, and in how many milliseconds. */
  readonly asked: Array<[id: string, elapsed: number]> = []
  /** How often it has dropped all that it had. */
  drops = 0
  /** Whether they remember. */
  doTell = true
  /** Until then they do not say it. */
  busy: Promise<void> | undefined
  /** When member c was last heard. */
  heardAt = 0
  /** Whether member c leaves a ping unanswered. */
  isSilent = false
  /** Members that were cut off. */
  readonly cut: string[] = []
  #lease: Lease
  #members = ['me', 'b', 'c']

  constructor () {
    const { clock, network } = this
    const drops = (): number => this.drops
    this.#lease = new Lease('b', clock.now() + LEASE)
    const coherence = {
      fence: { isOpen: () => true, suspendFor: (work: () => Promise<void>) => work() },
      takeOverCheck: new TakeOverCheck({ network, recent: this.#recent, clock, log: fakeLog() }),
      catchUp: { onTakeOver: () => {}, get drops () { return drops() } },
      log: { has: (ticket: Ticket) => this.#known.has(ticket) },
      pull: async (id: string, elapsed: number) => {
        this.asked.push([id, elapsed])
        await this.busy
        return this.doTell
      }
    }
    Object.assign(coherence.catchUp, { pull: coherence.pull })
    const group = {
      memory: { secondItems: 1 },
      doubtSince: Infinity,
      keepSecond: ({ key }: { key: string }, _format: string, bond: ReplicaLease) => {
        this.kept.push(key)
        this.bonds.push(bond)
      },
      inherit: () => {}
    }
    const heardAt = (): number => this.heardAt
    const members = (): string[] => this.#members
    const peer = (id: string): Partial<Peer> => ({ get lastContact () { return heardAt() }, isSilent: this.isSilent, touch: async () => this.#lease, call: async <A>() => undefined as A, avoid: () => { this.cut.push(id) } })
    this.#keeper = new Keeper({
      self: 'me',
      view: { get: (id: string) => members().find(member => member === id), get ids () { return members() } },
      groups: new Map([['g', group]]),
      network: { peer },
      coherence,
      inheritsFrom: () => false,
      clock,
      random: () => 0.5,
      log: fakeLog()
    } as unknown as KeeperInit)
  }

  /** Loses contact with b until its lease is long over, and has it again. */
  loseTouch (): void {
    this.clock.jump(2 * LEASE)
    this.#lease = new Lease('b', this.clock.now() + LEASE)
  }

  /** b is off the ring. */
  async loseOwner (): Promise<void> {
    this.#members = ['me', 'c']
    this.#keeper.ringChanged()
    await settled()
  }

  hear (...removals: Announced[]): void {
    for (const { ticket, removal } of removals) {
      this.#known.add(ticket)
      this.#recent.add({ ticket, removal })
    }
  }

  /** b sends the value of the key until it is kept, or refused. @returns how often */
  async take (...heard: Announced[]): Promise<number> {
    for (let times = 1; ; times++) {
      if (times > 5) throw new Error('it asks for the value again and again')
      const { bond, isKept } = await this.takeLate(this.#bond, ...heard)
      this.#bond = bond
      if (isKept) return times
    }
  }

  async takeLate (bond: number, ...heard: Announced[]): Promise<Copied> {
    return this.#keeper.take('b', { bond, group: 'g', format: '', heard: heard.map(({ ticket }) => ticket), values: [{ key: KEY, bytes: new Uint8Array(1), ttl: 1_000, age: 0, tags: [] }] }, false)
  }

  get bond (): number {
    return this.#bond
  }
}

const removals = (count: number): Announced[] => Array.from({ length: count }, () => announced(keys(KEY)))

describe('the second copy of a value', () => {
  it('is not kept where its owner has not heard of a removal, however many older ones are heard of after it', async () => {
    const successor = new Successor()
    const older = removals(30)
    successor.hear(announced({ kind: 'all', group: 'g' }), announced(keys(KEY)), ...older)
    await successor.take(...older)
    expect(successor.kept).to.deep.equal([])
  })

  it('is kept where its owner has heard of more removals than it tells: it is asked once, and what it has told counts for what it sends next', async () => {
    const successor = new Successor()
    const [first, next] = [removals(100), removals(100)]
    successor.hear(...first)
    successor.network.onCatchUp = async () => first
    await successor.take(...first.slice(-32))
    for (const removal of next) {
      successor.hear(removal)
      expect(await successor.take(removal)).to.equal(1)
    }
    expect(successor.kept).to.have.length(1 + next.length)
    expect(successor.network.done).to.have.length(1)
  })

  it('costs its owner one question a second at most, however many frames tell of removals from before this node was there', async () => {
    const successor = new Successor()
    await successor.take()
    for (let i = 0; i < 200; i++) await successor.take(...removals(3))
    expect(successor.asked).to.have.length(1)
    expect(successor.kept).to.have.length(201)
  })

  it('is not kept when it comes after one that was sent later', async () => {
    const successor = new Successor()
    await successor.take()
    const { bond } = successor
    const removal = announced(keys(KEY))
    successor.hear(removal)
    await successor.take(removal)
    expect((await successor.takeLate(bond)).isKept).to.equal(false)
    expect(successor.kept).to.have.length(2)
  })

  it('counts on after contact with its owner was lost, when that has told what was removed meanwhile', async () => {
    for (const doTell of [true, false]) {
      const successor = new Successor()
      await successor.take()
      successor.loseTouch()
      successor.doTell = doTell
      await successor.take()
      const [before, after] = successor.bonds as [ReplicaLease, ReplicaLease]
      expect(successor.asked).to.deep.equal([['b', 2 * LEASE]])
      expect([before === after, before.notifiedUntil > successor.clock.now()]).to.deep.equal([doTell, doTell])
    }
  })

  it('counts when its owner has died: at once where there was contact, else when all others have told what was removed since', async () => {
    for (const [wasInTouch, doTell, asked, counts] of [[true, false, [], true], [false, true, ['c'], true], [false, false, ['c'], false]] as const) {
      const successor = new Successor()
      await successor.take()
      if (!wasInTouch) successor.loseTouch()
      successor.doTell = doTell
      await successor.loseOwner()
      expect(successor.asked.map(([id]) => id)).to.deep.equal(asked)
      expect((successor.bonds[0] as ReplicaLease).notifiedUntil > successor.clock.now()).to.equal(counts)
    }
  })

  it('counts when its owner has died though another member takes long to say what was removed, which is cut off only when it is not heard either', async () => {
    for (const isHeard of [true, false]) {
      const successor = new Successor()
      await successor.take()
      successor.loseTouch()
      const { promise, resolve } = Promise.withResolvers<void>()
      successor.busy = promise
      await successor.loseOwner()
      await successor.clock.advance(MAX_STANDSTILL - 1)
      if (isHeard) successor.heardAt = successor.clock.now()
      await successor.clock.advance(MAX_STANDSTILL - 1)
      expect(successor.cut).to.deep.equal(isHeard ? [] : ['c'])
      resolve()
      await settled()
      expect((successor.bonds[0] as ReplicaLease).notifiedUntil).to.equal(Infinity)
    }
  })

  it('counts when its owner has died while another member is silent, which is asked and not cut off if it was heard lately', async () => {
    for (const [silence, isBusy] of [[BUSY_FOR - 1, true], [BUSY_FOR, false]] as const) {
      const successor = new Successor()
      await successor.take()
      successor.loseTouch()
      successor.isSilent = true
      successor.heardAt = successor.clock.now() - silence
      await successor.loseOwner()
      expect([successor.asked.map(([id]) => id), successor.cut]).to.deep.equal(isBusy ? [['c'], []] : [[], ['c']])
      expect((successor.bonds[0] as ReplicaLease).notifiedUntil).to.equal(Infinity)
    }
  })

  it('is kept when this node has heard of the removals, too, that its owner had: heard of later, they would take it away', async () => {
    const successor = new Successor()
    await successor.take(announced(keys(KEY)))
    expect([successor.asked, successor.kept]).to.deep.equal([[['b', MISSED_MARGIN]], [KEY]])
  })

  it('is sent anew, with all others, when this node has dropped what it had', async () => {
    const successor = new Successor()
    await successor.take()
    expect(await successor.takeLate(successor.bond)).to.include({ isKept: true, hasOthers: true })
    successor.drops++
    expect(await successor.takeLate(successor.bond + 1)).to.include({ isKept: false, hasOthers: false })
  })

  it('is sent anew, with all others, also when the answer is lost which says that they are gone', async () => {
    const successor = new Successor()
    await successor.take()
    successor.drops++
    await successor.takeLate(successor.bond)
    const { bond, hasOthers } = await successor.takeLate(successor.bond)
    expect(hasOthers).to.equal(false)
    expect((await successor.takeLate(bond)).isKept).to.equal(true)
    expect(await successor.takeLate(0)).to.include({ isKept: false, hasOthers: true })
  })

  /** This node owns the key, and member b answers each frame in this way. @returns what happens, in order */
  function owner (answer: (frames: number) => Partial<Copied> | Promise<never>, fence = { isOpen: (): boolean => true, resync: async () => {} }, own = [KEY, 'other']): { copier: Replicator, sent: string[], clock: FakeClock, change: (successor: string) => void } {
    const sent: string[] = []
    const clock = new FakeClock()
    let successor = 'b'
    const rings = (): unknown => {
      const then = successor
      return { of: () => ({ owners: () => ['me', then], get: () => undefined }) }
    }
    let count = 0
    // as in a cache, where another value may lie there a moment later
    const place = new Uint8Array(1)
    const call = async (message: typeof COPY, question: Copies): Promise<Copied> => {
      place.fill(0)
      const frames = new FrameWriter()
      writeFrame(frames, 1, message, question)
      const { values } = readFrame(COPY, Buffer.from(frames.take().subarray(LENGTH_BYTES)))
      sent.push(...values.map(({ key, bytes }) => bytes[0] === 1 ? key : `another value than that of ${key}`))
      return { bond: 1, isKept: true, hasOthers: true, refused: [], ...await answer(++count) }
    }
    const copier = new Replicator({
      self: 'me',
      view: { rings, ownerCount: 2, ringOf: () => ({ placement: () => ['me', successor] }), get: (id: string) => id === successor ? {} : undefined },
      groups: new Map([['g', { format: '', hasCopies: true, memory: { inTouch: () => {}, isMoved: () => false, keys: (isMoved: boolean) => (isMoved ? [] : own).map(key => ({ key }))[Symbol.iterator](), toSend: (key: string) => ({ key, bytes: place.fill(1), ttl: 1_000, age: 0, tags: [] }) } }]]),
      network: { peer: () => ({ call }) },
      coherence: { fence, takeOverCheck: { outlived: () => [] } },
      clock,
      log: fakeLog()
    } as unknown as ReplicatorInit)
    copier.start()
    return { copier, sent, clock, change: id => { successor = id; copier.ringChanged() } }
  }

  it('is sent by an owner that was frozen only when that knows what was removed meanwhile', async () => {
    const { promise, resolve } = Promise.withResolvers<void>()
    const { copier, sent } = owner(() => ({}), { isOpen: () => false, resync: () => promise })
    const copied = copier.copied('g', KEY)
    await settled()
    expect(sent).to.deep.equal([])
    resolve()
    await copied
    expect(sent).to.deep.equal([KEY])
    copier.stop()
  })

  it('is sent with all others to a member that has none of them', async () => {
    const { copier, sent } = owner(frames => ({ hasOthers: frames > 1 }))
    await copier.copied('g', KEY)
    await settled()
    expect(new Set(sent)).to.deep.equal(new Set([KEY, 'other']))
    copier.stop()
  })

  it('is sent to the next in line when its member goes before it has left', async () => {
    const { promise, resolve } = Promise.withResolvers<void>()
    const { copier, sent, clock, change } = owner(() => ({}), { isOpen: () => false, resync: () => promise })
    change('c')
    copier.stored('g', 'new')
    await clock.advance(COPY_DELAY)
    change('b')
    resolve()
    await clock.advance(COPY_DELAY)
    expect(sent).to.include('new')
    copier.stop()
  })

  it('is sent once more when a change of the ring is undone before all have left that it concerned', async () => {
    const many = Array.from({ length: 2_000 }, (_, i) => `key ${i}`)
    const { copier, sent, clock, change } = owner(() => ({}), undefined, many)
    change('c')
    await clock.advance(0)
    sent.length = 0
    change('b')
    await clock.advance(10_000)
    expect(new Set(sent)).to.deep.equal(new Set(many))
    copier.stop()
  })

  it('is sent to a member that was silent for so long that no more waited for it', async () => {
    const { copier, sent, clock } = owner(frames => frames === 1 ? Promise.reject(new Error('no answer')) : {})
    await copier.copied('g', KEY)
    for (let i = 0; i < 10_000; i++) copier.stored('g', `new ${i}`)
    sent.length = 0
    await clock.advance(10_000)
    expect(sent).to.include.members([KEY, 'other'])
    copier.stop()
  })

  it('leaves no timer behind when the node stops while one is under way', async () => {
    const { promise, reject } = Promise.withResolvers<never>()
    const { copier, clock } = owner(frames => frames === 1 ? {} : promise)
    copier.stored('g', KEY)
    await clock.advance(COPY_DELAY)
    copier.stop()
    reject(new Error('the node was stopped'))
    await settled()
    expect(clock.timers).to.equal(0)
  })
})

describe('an owner that has gone after its lease had ended', () => {
  it('makes the holder ask the others what was removed only if it had copies there: any other bond may be hours old', async () => {
    const askedAfter = async (hasCopies: boolean): Promise<string[]> => {
      const holder = new Successor()
      // the first frame only makes the bond
      await (hasCopies ? holder.take() : holder.takeLate(0))
      holder.clock.jump(2 * LEASE)
      await holder.loseOwner()
      return holder.asked.map(([id]) => id)
    }
    expect([await askedAfter(true), await askedAfter(false)]).to.deep.equal([['c'], []])
  })
})
