// A seeded sample of the generated programs. `npm run simulate -- programs` runs more.

import { expect } from 'chai'
import { loadBuild } from '../support/programs/build.ts'
import { RACES, SEARCHES, searchFaults, showFailure, type Failure, type Run } from '../support/programs/search.ts'
import { OPTIONS } from '../support/programs/setup.ts'
import { runProgram } from '../support/programs/world.ts'
import { SEED } from '../support/seeds.ts'
import type { Program } from '../support/programs/program.ts'

const SHORT_PROGRAMS = 100
const LONG_PROGRAMS = 6
const BLOCKED_PROGRAMS = 12
const SLOW_STARTS = 20
/** Of the faults of one race, every so many are tried. */
const FAULT_STRIDE = 17

const SETUP = { hasTags: true, copies: 2, isHot: true, isEndless: false } as const
/** Programs that only one seed in hundreds leads to. */
const RARE: Record<string, Omit<Program, 'members'> & Partial<Program>> = {
  'a write ends the back-off of a function that has read a value with too many tags': {
    limits: { MAX_TAGS: 8 },
    setup: { ...SETUP, kind: 'getOrSet' },
    seed: 2047186886,
    lines: [['a', 'polled(), 5 times'], ['a', 'removeByTag(7)']]
  },
  "a script's set of a call outlasts an earlier clear that it hears of late": {
    limits: {},
    setup: { ...SETUP, kind: 'memoize', hasTags: false, copies: 1 },
    seed: 9950,
    lines: [['a', 'clear()'], ['script', "set('7')"]]
  },
  'a result that is made right after a block outlasts the late copy of a mailed removal': {
    setup: { ...SETUP, kind: 'load', hasTags: false, copies: 1 },
    members: 2,
    seed: 1,
    lines: [
      ['b', 'page()'], ['b', 'block'], ['a', 'remove(7)'], ['a', 'wait 5 ms'], ['a', 'wait 5 ms'], ['b', 'page()']
    ]
  },
  "a new client's clear of a scope spares other values, although it has only heard of a member": {
    limits: {},
    setup: { ...SETUP, kind: 'memoize', hasTags: false, copies: 2, isHot: false },
    seed: 1161926961,
    lines: [['script', 'age 10 s'], ['a', 'set(7, 5 s)'], ['client', 'clear({ scope: acme })']]
  },
  "a client's clear of a scope keeps to maxWriteWait beside a blocked member": {
    limits: {},
    setup: { ...SETUP, kind: 'memoize', copies: 1, options: { maxWriteWait: 12 } },
    members: 2,
    seed: 528531240,
    lines: [['a', 'block'], ['client', 'invoices.clear({ scope: acme })']]
  },
  'a process reads its own overdue removal of more tags than a frame has': {
    limits: { MAX_BATCH_KEYS: 2 },
    setup: { ...SETUP, kind: 'loadMany', options: { maxWriteWait: 12 } },
    members: 2,
    seed: 1663647249,
    lines: [['a', 'row(7)'], ['a', 'block'], ['a', 'removeByTag(0..11)'], ['a', 'row(7)']]
  },
  "a newcomer's overdue set outlasts a later set only until the two members have met": {
    limits: {},
    setup: { ...SETUP, kind: 'load', hasTags: false, copies: 1, isEndless: true, options: { maxWriteWait: 12 } },
    members: 1,
    seed: 340679354,
    lines: [['newcomer', 'set(7, 5 s)'], ['a', 'set(7, 5 s)']]
  },
  'a write removes a key that a failed inner write has set': {
    limits: {},
    setup: { ...SETUP, kind: 'memoize', hasTags: false },
    seed: 1429223242,
    lines: [['a', 'begin'], ['a', 'begin'], ['a', 'set(7)'], ['a', 'rollback'], ['b', 'set(7)']]
  },
  'a process caches nothing until a blocked member has answered its handshake': {
    setup: { ...SETUP, kind: 'load', hasTags: false },
    seed: 1,
    lines: [['a', 'block'], ['c', 'row(7)'], ['client', 'row(7)'], ['a', 'remove(7)'], ['c', 'row(7)']]
  },
  'the set of a new process outlasts the repeated removal of its other spelling': {
    setup: { ...SETUP, kind: 'memoize' },
    members: 2,
    seed: 22,
    lines: [['a', "set('7')"], ['c', 'page()'], ['c', "set('7')", '&'], ['c', 'removeByTag(other)']]
  },
  "a new script's expiry leaves a stale value": {
    setup: { ...SETUP, kind: 'load', options: { staleWhileRevalidate: OPTIONS.staleWhileRevalidate } },
    members: 2,
    seed: 1,
    lines: [['a', 'row(7)'], ['script', 'expire(7)']]
  },
  'a page keeps its ttl if it has waited for the renewal of its row': {
    setup: { ...SETUP, kind: 'getOrSet', options: { staleWhileRevalidate: OPTIONS.staleWhileRevalidate } },
    seed: 1,
    lines: [['a', 'row(7)'], ['a', 'age 2 min'], ['a', 'page()'], ['a', 'wait 2 s']]
  },
  'a write ends after maxWriteWait, although the owner of a key that it has set is blocked': {
    setup: { ...SETUP, kind: 'claim', copies: 1, isHot: false, options: { maxWriteWait: OPTIONS.maxWriteWait } },
    members: 2,
    seed: 1,
    lines: [['a', 'row(8)'], ['a', 'begin'], ['a', 'set(7)'], ['b', 'block'], ['a', 'commit']]
  },
  'a write removes the row that a joining process has loaded between its set and its commit': {
    limits: {},
    setup: { ...SETUP, kind: 'load', hasTags: false, isEndless: true },
    seed: 99851723,
    lines: [
      ['a', 'agenda()'], ['c', 'begin'], ['a', 'search() of acme', '&'], ['a', 'entity()'],
      ['a', 'set(7, 100 days)'], ['a', 'entity()', '&'], ['c', 'set(7, 100 days)'], ['a', 'search() of acme'],
      ['c', 'wait 2 s'], ['c', 'agenda()', '&'], ['a2', 'entity()', '&'], ['c', 'search() of acme'],
      ['c', 'entity()', '&'], ['a', 'begin'], ['a', 'guarded()', '&'], ['a', 'stop'], ['a2', 'search() of acme'],
      ['c', 'agenda()'], ['a', 'guarded()']
    ]
  }
}

describe('generated programs', function () {
  this.timeout(300_000)
  let run: Run

  before(async () => {
    const build = await loadBuild()
    run = program => runProgram(build, program)
  })

  function expectNone (failure: Failure | undefined): void {
    if (failure !== undefined) expect.fail(showFailure(failure))
  }

  it('get only allowed results, and run no needless query, in two steps', async () => {
    for (let i = 0; i < SHORT_PROGRAMS; i++) expectNone(await SEARCHES.short(run, SEED * SHORT_PROGRAMS + i))
  })

  it('get only allowed results, and run no needless query, in many steps', async () => {
    for (let i = 0; i < LONG_PROGRAMS; i++) expectNone(await SEARCHES.seeds(run, SEED * LONG_PROGRAMS + i))
  })

  for (const [rule, program] of Object.entries(RARE)) {
    it(`show that ${rule}`, async () => {
      expect((await run({ members: 1, ...program })).fault).to.equal(undefined)
    })
  }

  it('get only allowed results in the first step after a block', async () => {
    for (let i = 0; i < BLOCKED_PROGRAMS; i++) expectNone(await SEARCHES.blocks(run, SEED * BLOCKED_PROGRAMS + i))
  })

  it('load no key twice after ready(), although handshakes are slow', async () => {
    for (let i = 0; i < SLOW_STARTS; i++) expectNone(await SEARCHES.starts(run, SEED * SLOW_STARTS + i))
  })

  it('get only allowed results when a message is held back, or a member crashes at it', async () => {
    expectNone(await searchFaults(run, RACES.at(SEED), FAULT_STRIDE))
  })
})
