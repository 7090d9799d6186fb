// Runs the programs of docs/tenants-and-transactions.md. Each prints what the comments after its `console.log` say.

import { expect } from 'chai'
import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks'
import { codeBlocks, readDocument } from '../support/documents.ts'
import { Table } from '../support/memoized.ts'
import { createQueue } from '../support/shared-work.ts'
import { sharedCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { sleep } from '../support/virtual-time.ts'

const AsyncFunction = (async () => {}).constructor as new (...source: string[]) => (...args: unknown[]) => Promise<void>

describe('the page on tenants and transactions', () => {
  useVirtualTime()
  const programs = codeBlocks(readDocument('docs/tenants-and-transactions.md'))

  it('has a wrong and a right program under each heading', () => {
    expect(new Set(programs.map(({ heading, code }) => `${heading} ${code.split('\n')[0]}`)).size).to.equal(8)
  })

  for (const { heading, code, line } of programs) {
    it(`${heading}: line ${line}`, async () => {
      const tenants = new AsyncLocalStorage<string>()
      const table = new Table()
      const printed: string[] = []
      /** A pool of one, with row-level security. */
      const connection = {
        tenant: '', slowReport: () => sleep(100).then((): string => `report of ${connection.tenant}`)
      }
      table.update('tea', '5')
      const scope = {
        AsyncResource,
        sleep,
        cache: (await sharedCluster('a', 'b')).member('a'),
        console: { log: (value: unknown) => printed.push(String(value)) },
        currentTenant: () => tenants.getStore(),
        request: (tenant: string, handler: (connection: object) => unknown) =>
          tenants.run(tenant, handler, Object.assign(connection, { tenant })),
        db: {
          invoices: () => `invoices of ${tenants.getStore() ?? 'all'}`,
          price: table.select,
          setPrice: table.update.bind(table),
          transaction: table.transaction.bind(table)
        },
        bank: { slowRate: () => sleep(100).then(() => 1.1) },
        queue: { add: createQueue(1) }
      }
      await new AsyncFunction(...Object.keys(scope), code)(...Object.values(scope)).finally(() => {
        tenants.disable()
        table.close()
      })
      expect(printed).to.deep.equal(Array.from(code.matchAll(/console\.log.*\/\/ (.*)/g), ([, text]) => text))
    })
  }
})
