import { expect } from 'chai'
import { Recipient } from '../../../src/transfer/recipient.js'
import { FakeClock } from '../../support/fake-clock.js'
import { fakeLog } from '../../support/fake-log.js'
import type { RecipientInit } from '../../../src/transfer/recipient.js'
import type { Copied, Copies } from '../../../src/rpc/messages/transfer.js'

describe('a member that is sent values', () => {
  for (const callback of ['onCopied', 'onReturned', 'onLost'] as const) {
    it(`is told the number of its bond again after ${callback} has thrown`, async () => {
      const bonds: number[] = []
      const call = async (_message: unknown, { bond }: Copies): Promise<Copied> => {
        const isFirst = bonds.push(bond) === 1
        return { bond: 7, isKept: !isFirst || callback !== 'onReturned', hasOthers: !isFirst, refused: [] }
      }
      let calls = 0
      const recipient = new Recipient('b', {
        groups: new Map(),
        network: { peer: () => ({ call }) },
        coherence: { fence: { isOpen: () => true }, takeOverCheck: {} },
        onCopied: () => {},
        onReturned: () => {},
        onLost: () => {},
        [callback]: () => { if (++calls === 1) throw new Error('broken') },
        clock: new FakeClock(),
        log: fakeLog()
      } as unknown as RecipientInit)
      recipient.hasCopies = true
      for (let i = 0; i < 3; i++) await recipient.send()
      expect(bonds).to.deep.equal([0, 0, 7])
    })
  }
})
