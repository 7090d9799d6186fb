// Peers that follow the protocol until they do not, each a process against a member in a process, while an honest
// member gets keys of that one. By hand, with speeds: npm run hostile.

import { expect } from 'chai'
import { Arena } from '../stress/hostile/arena.ts'
import { attacks } from '../stress/hostile/attacks/index.ts'

/** Milliseconds. What takes longer is made by hand; its rule has unit tests. */
const MAX_ATTACK = 4_000

describe('a hostile peer', function () {
  this.timeout(180_000)
  let arena: Arena

  before(async () => { arena = await Arena.open() })
  after(() => arena.close())

  for (const attack of attacks) {
    if ((attack.ms ?? 0) > MAX_ATTACK) continue
    it(`neither exhausts a member's memory nor fails other gets with: ${attack.name}`, async () => {
      const { grown, wrong, lines } = await arena.meet(attack)
      expect(wrong.slice(0, 3), wrong[0]).to.deep.equal([])
      expect(grown, `bytes; ${attack.mayHold.because}`).to.be.at.most(attack.mayHold.bytes)
      if (attack.isLogged !== undefined) {
        expect(lines.filter(line => attack.isLogged?.test(line))).to.have.length.above(0)
      }
      expect(await arena.isWell()).to.equal(true)
    })
  }
})
