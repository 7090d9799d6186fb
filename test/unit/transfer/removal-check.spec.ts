import { expect } from 'chai'
import { RemovalLog } from '../../../src/invalidation/removal-log.js'
import { RemovalCheck } from '../../../src/transfer/removal-check.js'
import { MISSED_MARGIN } from '../../../src/util/time-windows.js'
import { FakeClock } from '../../support/fake-clock.js'
import type { IsCurrent } from '../../../src/transfer/removal-check.js'

describe('the check of values from another member', () => {
  let clock: FakeClock, log: RemovalLog, check: RemovalCheck
  beforeEach(() => {
    clock = new FakeClock()
    log = new RemovalLog(clock, () => true)
    check = new RemovalCheck(log, clock)
  })

  const remove = (ticket: number, key: string): void => {
    log.add({ ticket, removal: { kind: 'keys', group: 'g', keys: [key] } })
  }
  const refused = (isCurrent: IsCurrent | undefined, movedAt = clock.now()): string[] =>
    ['a', 'b', 'c'].filter(key => isCurrent?.({ key, tags: [] }, movedAt) === false)

  it('refuses a removed value, and asks about its removal, only until the sender acknowledges that removal', () => {
    remove(1, 'a')
    remove(2, 'b')
    const first = check.begin()
    expect(refused(check.of(first, 'g', check.confirm([1, 2], [2])))).to.deep.equal(['b'])
    const second = check.begin()
    expect([...second.unconfirmed.keys()]).to.deep.equal([2])
    expect(check.of(second, 'g', check.confirm([2], []))).to.equal(undefined)
  })

  it('refuses a value that was removed after the request, unless the sender names that removal', () => {
    const request = check.begin()
    remove(1, 'a')
    remove(2, 'b')
    expect(refused(check.of(request, 'g', [2]))).to.deep.equal(['a'])
  })

  it('does not apply a confirmation to values that were requested before it', () => {
    remove(1, 'a')
    const request = check.begin()
    check.begin()
    check.confirm([1], [])
    expect(refused(check.of(request, 'g'))).to.deep.equal(['a'])
  })

  it('covers removals from just before the key changed owner, however late the value arrives', () => {
    remove(1, 'a')
    const movedAt = clock.now() + MISSED_MARGIN / 2
    clock.jump(3 * MISSED_MARGIN)
    const request = check.begin()
    expect([movedAt, clock.now()].map(at => refused(check.of(request, 'g'), at))).to.deep.equal([['a'], []])
  })

  it('refuses everything while this member does not know what it has missed', () => {
    log.markIncomplete()
    expect(refused(check.of(check.begin(), 'g'))).to.deep.equal(['a', 'b', 'c'])
    const movedAt = clock.now()
    clock.jump(MISSED_MARGIN + 1)
    const isCurrent = check.of(check.begin(), 'g')
    expect([refused(isCurrent, movedAt), refused(isCurrent)]).to.deep.equal([['a', 'b', 'c'], []])
  })
})
