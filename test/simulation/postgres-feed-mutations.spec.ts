// The simulation of a PostgreSQL feed has to notice when a safeguard is taken out.

import { expect } from 'chai'
import { CommitBacklog } from '../../src/adapters/postgres/feed/backlog.ts'
import { Changes } from '../../src/adapters/postgres/feed/changes.ts'
import { Follower } from '../../src/adapters/postgres/feed/follower.ts'
import { Listener } from '../../src/adapters/postgres/feed/listener.ts'
import { ListenerHost } from '../../src/adapters/postgres/feed/listener-host.ts'
import { Roles } from '../../src/adapters/postgres/feed/roles.ts'
import { Connection } from '../support/feed-sim/connection.ts'
import { SimProcess } from '../support/feed-sim/process.ts'
import {
  simulateLargeFleet, simulateOverlappingFaults, simulateQuietMigration, simulateSingleFaults, simulateSlowCluster,
  type Outcome
} from '../support/feed-sim/simulate.ts'
import { nothing, patch } from '../support/patch.ts'

interface Mutation {
  /** @returns a function that undoes it */
  readonly apply: () => () => void
  readonly simulate: (seed: number) => Promise<Outcome>
  readonly violates: RegExp
}

const MAX_SEEDS = 40

const MUTATIONS: Record<string, Mutation> = {
  'a listener does not wait until a commit is visible': {
    apply: () => patch(Connection, 'areVisible', () => () => Promise.resolve(true)),
    simulate: simulateSingleFaults,
    violates: /before it is visible/
  },
  'a stream is trusted after a gap': {
    apply: () => patch(CommitBacklog, 'startAt', original => function (this: CommitBacklog, position) {
      original.call(this, position)
      if (position !== undefined) this.onProof(position)
    }),
    simulate: simulateOverlappingFaults,
    violates: /outdated/
  },
  'the standby keeps no changes': {
    apply: () => patch(Listener, 'onRow', original => function (this: Listener, table, row) {
      if (this.isLeading) original.call(this, table, row)
    }),
    simulate: simulateSingleFaults,
    violates: /outdated/
  },
  'a listener forgets the columns that are no longer key columns': {
    apply: () => patch(Changes, 'addRows', original => function (this: Changes, table, tags) {
      original.call(this, table, [...tags].filter(tag => !tag.endsWith('?')))
    }),
    simulate: simulateQuietMigration,
    violates: /outdated/
  },
  'nothing expires during a lapse': {
    apply: () => patch(SimProcess, 'expire', () => () => Promise.resolve()),
    simulate: simulateOverlappingFaults,
    violates: /longer than maxLag/
  },
  'a process ignores the expiries of the others': {
    apply: () => patch(Follower, 'onExpiry', () => nothing),
    simulate: simulateLargeFleet,
    violates: /expiries a second/
  },
  'a listener that is no longer chosen keeps its stream': {
    apply: () => patch(Roles, 'shouldListen', original => function (this: Roles, isListening, now) {
      return isListening || original.call(this, isListening, now)
    }),
    simulate: simulateSingleFaults,
    violates: /not settled/
  },
  'the standby ignores the proofs of the leader': {
    apply: () => patch(ListenerHost, 'hear', () => nothing),
    simulate: simulateSingleFaults,
    violates: /all results are lost/
  },
  'a slow leader counts as stalled': {
    apply: () => patch(SimProcess, 'whenStalled', original => function (this: SimProcess, member, delay, onStall) {
      return original.call(this, { ...member, name: 'nobody' }, delay, onStall)
    }),
    simulate: simulateSlowCluster,
    violates: /2 listeners remove/
  },
  'nobody notices that the stream of the leader has stalled': {
    apply: () => patch(Roles, 'isStalled', () => () => false),
    simulate: simulateSingleFaults,
    violates: /sync of .* takes/
  },
  'a mark waits for the back-off': {
    apply: () => patch(CommitBacklog, 'add', original => function (this: CommitBacklog, position, xid, changes) {
      original.call(this, position, xid, changes, false)
    }),
    simulate: simulateSlowCluster,
    violates: /sync of .* takes/
  }
}

describe('the simulation of a PostgreSQL feed fails if', function () {
  this.timeout(120_000)

  for (const [title, { apply, simulate, violates }] of Object.entries(MUTATIONS)) {
    it(title, async () => {
      using mutation = new DisposableStack()
      mutation.defer(apply())
      let found: string | undefined
      for (let seed = 1; seed <= MAX_SEEDS && found === undefined; seed++) {
        found = (await simulate(seed)).violations.find(violation => violates.test(violation))
      }
      expect(found, `a violation in ${MAX_SEEDS} runs`).to.match(violates)
    })
  }
})
