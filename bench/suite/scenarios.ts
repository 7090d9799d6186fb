// The scenarios, with their contestants and targets.

import { openJustStarted, openMinuteOld, openWithoutCache } from '../contestants/cold.ts'
import { openGetMany, openGroupcache } from '../contestants/groupcache.ts'
import { openAutoPipelining, openGet, openMgets } from '../contestants/ioredis.ts'
import { openAwaitedLru, openLocalGet, openLru, openPeek } from '../contestants/local.ts'
import { openImport, openImportOfIoredis } from '../contestants/start.ts'
import type { Open } from '../contestants/contestant.ts'
import type { Ours } from '../contestants/groupcache.ts'

/** The parts that --only can select. */
export const PARTS = ['remote', 'large', 'batch', 'cold', 'start', 'local'] as const
export type Part = typeof PARTS[number]

/** How the table calls this library. */
export const OURS = 'groupcache'

export interface Row {
  readonly inFlight: number
  /** The target for groupcache's median divided by each contestant's. */
  readonly targets: Readonly<Record<string, number>>
}

/** Contestants that start together, and the rows that they run. */
export interface Scenario {
  readonly part: Part
  readonly what: string
  /** Bytes of each value. */
  readonly size: number
  readonly ours: (size: number) => Promise<Ours>
  readonly others: Readonly<Record<string, Open>>
  readonly rows: readonly Row[]
}

export const REMOTE_IN_FLIGHT = [1, 16, 64, 256]

const REMOTE_OTHERS = { ioredis: openGet, 'ioredis, auto-pipelining': openAutoPipelining }

/** ioredis has the same target with and without auto-pipelining, because users choose whichever is faster for them. */
function remoteTargets (ioredis: number): Record<string, number> {
  return { ioredis, 'ioredis, auto-pipelining': ioredis }
}

const REMOTE_TARGETS = new Map([
  [1, remoteTargets(0.5)],
  [16, remoteTargets(0.8)],
  [64, remoteTargets(2)],
  [256, remoteTargets(2)]
])

/** @param inFlight - of the remote hits of 100 bytes */
export function scenarios (only: readonly Part[], inFlight: readonly number[]): Scenario[] {
  const remote = { ours: openGroupcache, others: REMOTE_OTHERS }
  const all: Scenario[] = [
    {
      part: 'remote',
      what: 'remote hit, 100 B',
      size: 100,
      ...remote,
      rows: inFlight.map(inFlight => ({ inFlight, targets: REMOTE_TARGETS.get(inFlight) ?? {} }))
    },
    {
      part: 'large',
      what: 'remote hit, 10 kB',
      size: 10_000,
      ...remote,
      rows: [
        ...[1, 16].map(inFlight => ({ inFlight, targets: { ioredis: 0.8 } })),
        { inFlight: 64, targets: remoteTargets(1) }
      ]
    },
    {
      part: 'large',
      what: 'remote hit, 1 MB',
      size: 1_000_000,
      ...remote,
      rows: [{ inFlight: 4, targets: remoteTargets(0.7) }]
    },
    ...[1, 4].map((owners): Scenario => {
      const [what, other] = owners === 1
        ? ['100 keys of one owner', 'ioredis, one mget']
        : [`100 keys over ${owners} owners`, `ioredis, ${owners} servers at once`]
      return {
        part: 'batch',
        what,
        size: 100,
        ours: size => openGetMany(size, owners),
        others: { [other]: openMgets(owners) },
        rows: [1, 4].map(inFlight => ({ inFlight, targets: { [other]: 0.8 } }))
      }
    }),
    {
      part: 'cold',
      what: 'new keys, just started',
      size: 100,
      ours: openJustStarted,
      others: { 'a minute old': openMinuteOld, 'without a cache': openWithoutCache },
      rows: [{ inFlight: 16, targets: { 'a minute old': 0.9 } }]
    },
    {
      part: 'start',
      what: 'import',
      size: 0,
      ours: openImport,
      others: { ioredis: openImportOfIoredis },
      rows: [{ inFlight: 1, targets: { ioredis: 0.5 } }]
    },
    {
      part: 'local',
      what: 'local hit, await get',
      size: 100,
      ours: openLocalGet,
      others: { 'lru-cache': openAwaitedLru },
      rows: [{ inFlight: 1, targets: { 'lru-cache': 0.8 } }]
    },
    {
      part: 'local',
      what: 'local hit, peek',
      size: 100,
      ours: openPeek,
      others: { 'lru-cache': openLru },
      rows: [{ inFlight: 1, targets: { 'lru-cache': 0.6 } }]
    }
  ]
  return all.filter(({ part }) => only.includes(part))
}
