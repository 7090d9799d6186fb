import { expect } from 'chai'
import { readFileSync, readdirSync } from 'node:fs'
import { dirname, join } from 'node:path'

const ALLOWED = /^src\/(integrations\/|index\.js|base\/|util\/|api\/(standalone-|stop-on-signals))/
/** Pure rules and types, which the dashboard shares with the members whose figures it reads. */
const OF_FIGURES = /\/(observability\/(rates|day|troubles)|usage\/hot-keys|wire\/figures|member-record)\.js$/

it('integrations reach the internals of a member only through internals.ts', () => {
  const imports = readdirSync('src/integrations', { recursive: true, encoding: 'utf8' })
    .filter(file => /\.[jt]s$/.test(file) && file !== 'internals.ts')
    .map(file => join('src/integrations', file))
    .flatMap(file => Array.from(readFileSync(file, 'utf8').matchAll(/(?:from |import[ (])'(\.[^']+)'/g),
      ([, to = '']) => ({ file, to: join(dirname(file), to) })))
    .filter(({ file, to }) => !(/\/(dashboard|page)\//.test(file) && OF_FIGURES.test(to)))
  expect(imports.length).to.be.greaterThan(100)
  expect(imports.filter(({ to }) => !ALLOWED.test(to))).to.deep.equal([])
  const ofNest = imports.filter(({ file, to }) => file.includes('/nestjs/') && to.includes('/api/'))
  expect(ofNest, 'NestJS starts and stops its member through the public API').to.deep.equal([])
})
