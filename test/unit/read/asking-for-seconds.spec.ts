import { expect } from 'chai'
import { BUSY_FOR } from '../../../src/util/constants.js'
import { Cancellation } from '../../../src/util/abort-signal.js'
import { FormerOwners } from '../../../src/read/former-owners.js'
import { FakeClock } from '../../support/fake-clock.js'
import { fakeLog } from '../../support/fake-log.js'
import type { FormerOwnersInit } from '../../../src/read/former-owners.js'
import type { FetchOptions, Other } from '../../../src/rpc/port.js'

/** @param silence - milliseconds since the owner and the next in line were heard @returns by member that is asked, how long it may be silent */
async function asked (silence: number): Promise<Record<string, FetchOptions['waits']>> {
  const clock = new FakeClock()
  const waits: Record<string, FetchOptions['waits']> = {}
  const peer = (id: string): Partial<Other> => ({
    lastContact: clock.now() - silence,
    fetch: async (_group, _key, _ask, options) => {
      waits[id] = options?.waits
      return undefined
    }
  })
  const peers = { self: 'me', members: ['me', 'owner', 'next'], owner: () => 'owner', second: () => 'next', formerOwners: () => [], takeOverCheck: () => () => true, network: { peer } }
  const former = new FormerOwners({ name: 'g', clock, peers, settings: { copies: 2 }, log: fakeLog() } as unknown as FormerOwnersInit)
  await former.fetchSecond('k', new Cancellation())
  return waits
}

describe('a member that looks for a second copy, and has no lease of the owner,', () => {
  it('waits for members that were heard lately, the owner too: it may have inherited the value', async () => {
    expect(await asked(BUSY_FOR - 1)).to.deep.equal({ owner: 'long', next: 'long' })
  })

  it('leaves out an owner that has been silent for long, and waits only briefly for such a next in line', async () => {
    expect(await asked(BUSY_FOR)).to.deep.equal({ next: 'briefly' })
  })
})
