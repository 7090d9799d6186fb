import { expect } from 'chai'
import { Reachability } from '../../../src/membership/reachability.js'
import { FakeClock } from '../../support/fake-clock.js'
import { seeded } from '../../support/seeds.js'

type Said = 'answers' | 'silent' | 'gone' | 'unheard'

interface Started { clock: FakeClock, reach: Reachability, asked: string[], told: string[], connected: Set<string> }

/**
 * What this node knows of 'x', with other members that say this of it. `connects`: how a dial to each of these ends,
 * where it is not connected. `ofEachOther`: what they say of those.
 */
function start (
  says: Record<string, Said>,
  connects: Record<string, 'refused' | 'failed'> = {},
  ofEachOther: Said = 'gone',
  isCrowded = false
): Started {
  const clock = new FakeClock()
  const asked: string[] = []
  const told: string[] = []
  const connected = new Set(Object.keys(says).filter(id => connects[id] === undefined))
  const reach = new Reachability({
    clock,
    random: seeded(1),
    others: () => [...Object.keys(says), 'x'],
    onApart: (id, via) => { told.push(`${id} by ${via}`) },
    transport: {
      isConnected: id => connected.has(id),
      isCrowded: () => isCrowded,
      connect: async id => connects[id] ?? 'connected',
      pingBy: async (via, id) => {
        if (id !== 'x') return ofEachOther
        asked.push(via)
        return says[via] as Said
      }
    }
  })
  return { clock, reach, asked, told, connected }
}

describe('a member that refuses a connection', () => {
  it('counts as silent only if all other members were asked, and none hears it', async () => {
    const silent = { a: 'gone', b: 'gone', c: 'gone', d: 'gone', e: 'gone' } as const
    expect(await start({ ...silent, e: 'answers' }).reach.unreached('x')).to.equal('heard')
    const { reach, asked } = start(silent)
    expect(await reach.unreached('x')).to.equal('silent')
    expect(asked.sort()).to.deep.equal(['a', 'b', 'c', 'd', 'e'])
    expect(await start({}).reach.unreached('x'), 'with nobody else there').to.equal('silent')
  })

  it('may be healthy if this process is overloaded, and has asked three of many', async () => {
    const { reach, asked } = start(
      Object.fromEntries(Array.from({ length: 20 }, (_, i) => [`m${i}`, 'gone'])),
      {},
      'gone',
      true
    )
    expect([await reach.unreached('x'), asked.length]).to.deep.equal(['unknown', 3])
  })

  it('is pinged by six of many members at most, once its death cannot be certain', async () => {
    const { reach, asked } = start(Object.fromEntries(Array.from({ length: 20 }, (_, i) => [`m${i}`, 'silent'])))
    expect([await reach.unreached('x'), asked.length]).to.deep.equal(['unknown', 6])
  })

  it('is not searched for again at once among many members, if their answers were late', async () => {
    const says: Record<string, Said> = Object.fromEntries(Array.from({ length: 20 }, (_, i) => [`m${i}`, 'unheard']))
    const { clock, reach, asked } = start(says)
    expect([await reach.unreached('x'), await reach.unreached('x'), asked.length])
      .to.deep.equal(['unknown', 'unknown', 6])
    for (const id of Object.keys(says)) says[id] = 'gone'
    clock.jump(3_000)
    expect(await reach.unreached('x')).to.equal('silent')
  })

  it('may be healthy if another member gets neither an answer nor a refusal from it', async () => {
    expect(await start({ a: 'gone', b: 'silent' }).reach.unreached('x')).to.equal('unknown')
  })

  it('may be healthy if a helper does not respond, unless that helper is gone too', async () => {
    expect(await start({ a: 'gone', b: 'unheard' }).reach.unreached('x')).to.equal('unknown')
    expect(await start({ a: 'gone', b: 'unheard' }, { b: 'failed' }).reach.unreached('x')).to.equal('unknown')
    expect(await start({ a: 'gone', b: 'unheard' }, { b: 'refused' }).reach.unreached('x')).to.equal('silent')
  })

  it('may be healthy if a helper that also refuses is heard by others', async () => {
    for (const said of ['answers', 'silent', 'unheard'] as const) {
      expect(await start({ a: 'gone', b: 'answers' }, { b: 'refused' }, said).reach.unreached('x')).to.equal(
        'unknown'
      )
    }
    const many = { b: 'answers', c: 'answers', d: 'answers', e: 'answers' } as const
    expect(
      await start(
        { a: 'gone', ...many },
        { b: 'refused', c: 'refused', d: 'refused', e: 'refused' },
        'answers'
      ).reach.unreached('x'),
      'where a whole machine is lost'
    ).to.equal('silent')
  })
})

describe('a member that only others reach', () => {
  it('is reported, and has a relay until the two are connected', async () => {
    const { reach, told } = start({ a: 'answers' })
    await reach.unreached('x')
    expect([told, reach.relayOf('x')]).to.deep.equal([['x by a'], 'a'])
    reach.delete('x')
    expect(reach.relayOf('x')).to.equal(undefined)
    await reach.unreached('x')
    expect(told).to.deep.equal(['x by a', 'x by a'])
  })

  it('is first probed through its last relay', async () => {
    const { reach, asked } = start({ a: 'answers', b: 'answers', c: 'answers', d: 'answers' })
    reach.setRelay('x', 'd')
    await reach.unreached('x')
    expect(asked).to.deep.equal(['d'])
  })
})
