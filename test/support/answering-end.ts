// A responder on a stream and a clock of the test's own.

import { ProtocolViolationError } from '../../src/api/errors.js'
import { FairTurns } from '../../src/rpc/fair-turns.js'
import { Lane } from '../../src/rpc/lane.js'
import { Answerers, Responder } from '../../src/rpc/responder.js'
import { CATCH_UP, FORGET, REMOVE, SET } from '../../src/rpc/messages/invalidation.js'
import { PROBE } from '../../src/rpc/messages/cluster.js'
import { plain } from './asking-end.js'
import { FakeClock } from './fake-clock.js'
import { fakeLog } from './fake-log.js'
import { FakeStream } from './fake-stream.js'
import type { Probed } from '../../src/rpc/messages/cluster.js'
import type { GetHandler } from '../../src/rpc/responder.js'
import type { Announced, Hop, Removal, Replacement, Ticket } from '../../src/rpc/wire/removal.js'
import type { FakeLog } from './fake-log.js'

export interface AnsweringEnd {
  stream: FakeStream
  clock: FakeClock
  log: FakeLog
  responder: Responder
  answers: Answerers
  /** How often it has closed. */
  closed: () => number
  /** Resolves when all that has come has had its turn. */
  caughtUp: () => Promise<void>
}

/** What a member does when it is asked. */
export interface Handlers {
  get: GetHandler
  remove: (peer: string, ticket: Ticket, removal: Removal, hop: Hop) => Promise<number>
  forget: (peer: string, ticket: Ticket, removal: Removal) => void | Promise<void>
  set: (peer: string, ticket: Ticket, replacement: Replacement, hop: Hop) => Promise<number>
  probe: (peer: string, member: string) => Promise<Probed>
  catchUp: (peer: string, elapsed: number) => Announced[] | 'all'
}

/** Answers of a member that has every key in memory, the key being the value, unless `handlers` has something else. */
export function answersOf (handlers: Partial<Handlers> = {}): Answerers {
  const { get, remove, forget, set, probe, catchUp }: Handlers = {
    get: (_peer, _group, key) => plain(Buffer.from(key)),
    remove: () => Promise.resolve(0),
    forget: () => {},
    set: () => Promise.resolve(0),
    catchUp: () => [],
    probe: () => Promise.resolve('answers'),
    ...handlers
  }
  return new Answerers(get)
    .on(REMOVE, (peer, { ticket, removal, hop }) => remove(peer, ticket, removal, hop))
    .on(FORGET, (peer, { ticket, removal }) => forget(peer, ticket, removal))
    .on(SET, (peer, { ticket, replacement, hop }) => set(peer, ticket, replacement, hop))
    .on(PROBE, probe)
    .on(CATCH_UP, catchUp)
}

/** Of a peer called 'far'. */
export function startAnsweringEnd (handler: Partial<Handlers> | Answerers = {}, { stream = new FakeStream(), clock = new FakeClock(), ready, turns = new FairTurns() }: { stream?: FakeStream, clock?: FakeClock, ready?: Promise<void>, turns?: FairTurns } = {}): AnsweringEnd {
  const log = fakeLog()
  let closed = 0
  const answers = handler instanceof Answerers ? handler : answersOf(handler)
  const responder = new Responder({
    stream: stream.stream,
    peer: 'far',
    lanes: { requests: new Lane(), removals: new Lane() },
    answers,
    clock,
    turns,
    ...(ready === undefined ? {} : { ready }),
    onClose: reason => {
      closed++
      if (reason instanceof ProtocolViolationError) log.error('%s', reason.message)
    }
  })
  const caughtUp = async (): Promise<void> => {
    while (turns.waiting > 0) await new Promise(resolve => { setImmediate(resolve) })
  }
  return { stream, clock, log, responder, answers, closed: () => closed, caughtUp }
}
