// The alphabet of the generated programs. A step that is added here is enumerated, drawn, shrunk and disturbed.

import { sleep } from '../virtual-time.ts'
import { ROW_TTL, type Application, type Id, type Page, type Setup } from './application.ts'
import type { Request } from './request.ts'

export interface Step {
  /** A read is repeated in every process at the end. A control step is awaited, and runs outside any transaction. */
  readonly is: 'read' | 'write' | 'control'
  /** Whether the step makes sense in a setup. Elsewhere it is left out. @default always */
  readonly fits?: (setup: Setup) => boolean
  /** A script has no functions, and leaves the step out. */
  readonly needsFunctions?: boolean
  readonly run: (app: Application, request: Request) => unknown
}

const MANY = Array.from({ length: 12 }, (_, id) => id)

const hasSpellings = ({ kind }: Setup): boolean => kind === 'memoize'
const hasTags = ({ hasTags }: Setup): boolean => hasTags
/** A get by key runs the loader, or misses. */
const readsByKey = ({ kind }: Setup): boolean => ['memoize', 'load', 'loadMany', 'set'].includes(kind)
/** A group that only `set` or claims fill does not pass on its keys. */
const passesOnKeys = ({ kind }: Setup): boolean => kind !== 'set' && kind !== 'claim'

function read (run: Step['run'], fits?: Step['fits']): Step {
  return { is: 'read', needsFunctions: true, run, ...fits && { fits } }
}

function page (name: Page): Step {
  return read(app => app.page(name), passesOnKeys)
}

function write (run: Step['run'], fits?: Step['fits']): Step {
  return { is: 'write', run, ...fits && { fits } }
}

function remove (id: Id, fits?: Step['fits']): Step {
  return write(app => app.write([`row:${id}`], () => app.rows.remove(app.key(id))), fits)
}

function set (id: Id, ttl: number, fits?: Step['fits']): Step {
  return write(app => app.set(id, row => app.rows.set(app.key(id), row, { ttl, tags: app.tagsOf(id) }), ttl), fits)
}

function touch (ttl: number): Step {
  return write(app => app.ask(7, async read => {
    const touching = Promise.withResolvers<boolean>()
    await app.write(['row:7'], async () => {
      const hasFound = await app.rows.touch(app.key(7), { ttl })
      app.history.touch(read, ttl, hasFound)
      touching.resolve(hasFound)
    }, { isOptional: true, spares: value => value.call === read.call })
    return touching.promise
  }))
}

function control (run: Step['run']): Step {
  return { is: 'control', run }
}

/** Simple steps come first, because a failing program shrinks towards them. */
export const STEPS = {
  'row(7)': read(app => app.row(7)),
  "row('7')": read(app => app.row('7'), hasSpellings),
  'row(8)': read(app => app.row(8)),
  'page()': page('page'),
  'list()': page('list'),
  'site()': page('site'),
  'catalogue()': page('catalogue'),
  'rate()': read(app => app.page('rate')),
  'getMany(7, 8)': read(app => {
    const rows = Promise.resolve().then(() => app.rows.getMany([app.key(7), app.key(8)]))
    return Promise.all([7, 8].map((id, i) => app.row(id, async () => (await rows)[i])))
  }, setup => readsByKey(setup) && setup.kind !== 'memoize'),
  'getEntry(7)': read(app => app.row(7, async () => (await app.rows.getEntry(app.key(7))).value),
    setup => readsByKey(setup) && setup.kind !== 'memoize'),
  'peek(7)': read(app => { app.peek(7) }),
  'has(7)': read(app => app.ask(7, () => app.rows.has(app.key(7)))),
  'keys()': read(app => app.ask(7, async () => (await Array.fromAsync(app.rows.keys())).includes(app.key(7)))),

  'remove(7)': remove(7),
  "remove('7')": remove('7', hasSpellings),
  'remove(8)': remove(8),
  'set(7)': set(7, ROW_TTL),
  "set('7')": set('7', ROW_TTL, hasSpellings),
  'set(7, 5 s)': set(7, 5_000),
  'setMany(7, 8)': write(app => app.set(7, first => app.set(8, second =>
    app.rows.setMany([[app.key(7), first], [app.key(8), second]]))), setup => !setup.hasTags),
  'clear()': write(app => app.write(['rows'], () => app.rows.clear())),
  'expire(7)': write(app => app.write(['row:7'], () => app.rows.expire(app.key(7)))),
  'removeMany(0..11)': write(app =>
    app.write(MANY.map(id => `row:${id}`), () => app.rows.removeMany(MANY.map(id => app.key(id))))),
  'removeByTag(7)': write(app => app.write(['tag:7'], () => app.cache.removeByTag('tag:7')), hasTags),
  'removeByTag(0..11)': write(app => {
    const tags = MANY.map(id => `tag:${id}`)
    return app.write(tags, () => app.rows.removeByTag(tags))
  }, hasTags),
  'removeByTag(other)': write(app => app.write(['other'], () => app.cache.removeByTag('other'))),
  'expireByTag(7)': write(app => app.write(['tag:7'], () => app.rows.expireByTag('tag:7')), hasTags),
  'write(tag 7)': write(app => app.write(['tag:7'], () => app.cache.write(() => {}, { tags: ['tag:7'] })), hasTags),
  'touch(7, 10 min)': touch(600_000),
  'touch(7, 5 s)': touch(5_000),

  'wait 5 ms': control(() => sleep(5)),
  'wait 2 s': control(() => sleep(2_000)),
  'age 10 s': control((_, { world }) => world.age(10_000)),
  'age 2 min': control((_, { world }) => world.age(120_000))
} satisfies Record<string, Step>

export type StepName = keyof typeof STEPS

export function stepsFor (setup: Setup, is?: Step['is']): StepName[] {
  return (Object.entries(STEPS) as Array<[StepName, Step]>)
    .filter(([, step]) => (step.fits?.(setup) ?? true) && (is === undefined || step.is === is))
    .map(([name]) => name)
}
