// Integrations are users of the public API: src/integrations/internals.ts names all that they need beyond it.

import { expect } from 'chai'
import { readFileSync, readdirSync } from 'node:fs'
import { dirname, join } from 'node:path'

const ALLOWED = /^src\/(integrations\/|index\.js|api\/(types\/|errors|validation|standalone-|stop-on-signals)|util\/|observability\/tracing)/

describe('the integrations', () => {
  it('import internals only through internals.ts', () => {
    const files = readdirSync('src/integrations', { recursive: true, encoding: 'utf8' }).filter(file => /\.[jt]s$/.test(file) && file !== 'internals.ts')
    const imports = files.flatMap(file => {
      const path = join('src/integrations', file)
      return Array.from(readFileSync(path, 'utf8').matchAll(/(?:from |import[ (])'(\.[^']+)'/g), ([, to = '']) => ({ file, to: join(dirname(path), to) }))
    })
    expect(imports.length).to.be.greaterThan(100)
    expect(imports.filter(({ to }) => !ALLOWED.test(to))).to.deep.equal([])
  })
})
