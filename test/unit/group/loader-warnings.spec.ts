import { expect } from 'chai'
import { lacksReturn } from '../../../src/group/loads/loader-warnings.js'

const db = { find: async (id: string) => ({ id }) }

describe('the check for a missing return statement', () => {
  const rows: Array<[boolean, (...args: never[]) => unknown]> = [
    [true, async (id: string) => { await db.find(id) }],
    [true, async function (id: string) { await db.find(id) }],
    // eslint-disable-next-line @typescript-eslint/unbound-method -- its text is read
    [true, { async load (id: string) { await [id].map(id => db.find(id))[0] } }.load],
    [true, (id: string) => { void [id].map(id => db.find(id)) }],
    [false, async (id: string) => db.find(id)],
    [
      false,
      async (id: string, { signal }: { signal?: AbortSignal }) =>
        db.find(id).then(() => {
          signal?.throwIfAborted()
        })
    ],
    [false, async (id: string) => { const found = await db.find(id); return found }],
    [false, db.find.bind(db)]
  ]
  for (const [lacks, load] of rows) {
    it(`${lacks ? 'flags' : 'accepts'} ${load.toString().replace(/\s+/g, ' ')}`, () => {
      expect(lacksReturn(load.toString())).to.equal(lacks)
    })
  }
})
