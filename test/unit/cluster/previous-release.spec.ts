import { expect } from 'chai'
import { PreviousRelease } from '../../../src/cluster/previous-release.ts'
import { OLDEST_VERSION, VERSION } from '../../../src/rpc/wire/versions.ts'
import type { CacheGroup } from '../../../src/group/cache-group.ts'
import type { MemberRecord } from '../../../src/membership/member-record.ts'

const OWNER: MemberRecord = { id: 'a', name: 'a', weight: 1, state: 'alive', incarnation: 0, since: 0, addresses: [] }

describe('the switch for the previous release', () => {
  for (const [who, fields, isPresent] of [
    ['an owner of that release', { protocol: OLDEST_VERSION }, true],
    ['its client without a lease', { protocol: OLDEST_VERSION, weight: 0, lease: 'none' }, true],
    ['an owner that has not named its version', {}, true],
    ['a newcomer that has not named its version', { weight: 0, lease: 'none' }, false],
    ['an owner of this release', { protocol: VERSION }, false]
  ] as const) {
    it(`is ${isPresent ? 'on' : 'off'} next to ${who}`, () => {
      const release = new PreviousRelease(new Map())
      release.update('a', { ...OWNER, ...fields })
      expect(release.isPresent).to.equal(isPresent)
      expect(release.isMet).to.equal(isPresent && 'protocol' in fields)
    })
  }

  it('tells the groups when the first such member comes, and when the last one goes', () => {
    const changes: boolean[] = []
    const record = (): void => { changes.push(peers.hasPreviousRelease) }
    const peers = { hasPreviousRelease: false, onPreviousRelease: [record] }
    const group = { peers, discardUnknownToPrevious () {} }
    const release = new PreviousRelease(new Map([['g', group as unknown as CacheGroup<unknown>]]))
    for (const id of ['a', 'b']) release.update(id, { ...OWNER, id, protocol: OLDEST_VERSION })
    release.update('a')
    expect(changes).to.deep.equal([true])
    release.update('b')
    expect(changes).to.deep.equal([true, false])
  })
})
