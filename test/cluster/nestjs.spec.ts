// The NestJS module and its decorators, in real applications. examples/nestjs adds HTTP, Jest and PM2.

import { Inject, Injectable, NotFoundException, Scope, SetMetadata } from '@nestjs/common'
import { NestFactory, REQUEST } from '@nestjs/core'
import { expect } from 'chai'
import { randomUUID } from 'node:crypto'
import { bootstrap } from '../../src/index.js'
import { Cached, GROUPCACHE, GroupcacheModule, RemovesTags } from '../../src/integrations/nestjs/index.js'
import { rejection } from '../support/thrown.js'
import type { INestApplicationContext, Provider, Type } from '@nestjs/common'
import type { Groupcache } from '../../src/index.js'

/** Applies decorators as TypeScript's `experimentalDecorators` does. */
function decorate ({ prototype }: { prototype: object }, name: string, ...decorators: unknown[]): void {
  const descriptor = Object.getOwnPropertyDescriptor(prototype, name)
  Object.defineProperty(prototype, name, Reflect.decorate(decorators as MethodDecorator[], prototype, name, descriptor))
}

let queries = 0
const MISSING = new NotFoundException()

class Rows {
  table = 'rows'
  async find (id: number): Promise<string> { return id < 0 ? Promise.reject(MISSING) : `${this.table} ${++queries}` }
  async update (_id: number, failure?: Error): Promise<void> { if (failure !== undefined) throw failure }
}
decorate(Rows, 'find', Cached({ tags: (_row, id) => [`row:${id}`] }), SetMetadata('role', 'admin'))
decorate(Rows, 'update', RemovesTags(id => [`row:${id}`]))

describe('the NestJS module', () => {
  const apps: INestApplicationContext[] = []
  const cluster = randomUUID()
  beforeEach(() => { queries = 0 })
  afterEach(() => Promise.all(apps.splice(0).map(app => app.close())))

  async function start (...providers: Provider[]): Promise<INestApplicationContext> {
    const discovery = apps.map(app => bootstrap(app.get<Groupcache>(GROUPCACHE).multiaddrs.map(String)))
    const imports = [GroupcacheModule.forRoot({ cluster, discovery, listen: ['127.0.0.1:0'] })]
    const root = { module: class Root {}, imports, providers }
    const app = await NestFactory.createApplicationContext(root, { logger: false, abortOnError: false })
    apps.push(app)
    return app
  }

  it('shares results, removes tags only after a success, and hands over its values when it closes', async () => {
    const [a, b] = [(await start(Rows)).get(Rows), (await start(Rows)).get(Rows)]
    expect([await a.find(1), await b.find(1)]).to.deep.equal(['rows 1', 'rows 1'])
    expect(await rejection(b.find(-1))).to.equal(MISSING)
    await rejection(a.update(1, MISSING))
    expect(await b.find(1)).to.equal('rows 1')
    await a.update(1)
    expect(await b.find(1)).to.equal('rows 2')
    const all = (rows: Rows): Promise<string[]> => Promise.all(Array.from({ length: 20 }, (_, id) => rows.find(id)))
    const before = await all(a)
    await apps.shift()?.close()
    expect(await all(b)).to.deep.equal(before)
  })

  it('keeps apart the results of subclasses, and of instances that have different tokens', async () => {
    class Users extends Rows { override table = 'users' }
    const old = { provide: 'old', useFactory: () => Object.assign(new Rows(), { table: 'old' }) }
    const app = await start(Rows, Users, old)
    const found = []
    for (const token of [Rows, Users, 'old', 'old']) found.push(await app.get<Rows>(token).find(1))
    expect(found).to.deep.equal(['rows 1', 'users 2', 'old 3', 'old 3'])
    const namesake = (): Type => class Service extends Rows {}
    expect((await rejection(start(namesake(), namesake()))).message).to.include('one method named Service.find')
  })

  it('leaves the methods of other instances, and the metadata of other decorators, as they are', async () => {
    await start(Rows)
    const rows = new Rows()
    expect([await rows.find(1), await rows.find(1)]).to.deep.equal(['rows 1', 'rows 2'])
    expect(Reflect.getMetadata('role', Reflect.get(rows, 'find'))).to.equal('admin')
  })

  it('lets a request-scoped provider remove tags, but not cache its results', async () => {
    class Mine extends Rows {}
    Inject(REQUEST)(Mine, undefined, 0)
    expect((await rejection(start(Mine))).message).to.include('the request-scoped Mine')
    class Writer { async write (): Promise<void> {} }
    Injectable({ scope: Scope.REQUEST })(Writer)
    decorate(Writer, 'write', RemovesTags(['row:1']))
    const app = await start(Rows, Writer)
    await app.get(Rows).find(1)
    await (await app.resolve(Writer)).write()
    expect(await app.get(Rows).find(1)).to.equal('rows 2')
  })
})
