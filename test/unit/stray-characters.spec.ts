import { expect } from 'chai'
import { settingsOf } from '../../src/api/settings.js'
import { warningsOf } from '../support/warnings.js'

describe('what a file of environment variables leaves in an option', () => {
  const cases = [
    ['prod\r', '"prod\\r" ends with a carriage return'],
    ['prod\n', '"prod\\n" ends with a line break'],
    ['prod ', '"prod " begins or ends with whitespace'],
    ['prod\u00a0', '"prod\\u{a0}" begins or ends with whitespace'],
    ['\ufeffprod', '"\\u{feff}prod" begins with a byte order mark'],
    ['"prod"', '"\\"prod\\"" has quotes around it'],
    ['“prod”', '"“prod”" has quotes around it']
  ] as const

  for (const option of ['cluster', 'zone', 'folder'] as const) {
    it(`stays in the ${option}, as at members of earlier releases, and is named once`, async () => {
      for (const [value, cause] of cases) {
        const said = await warningsOf('GROUPCACHE_ENCODING', () => {
          for (let i = 0; i < 2; i++) expect(settingsOf({ [option]: value })[option]).to.equal(value)
        })
        expect(said).to.have.length(1)
        expect(said[0]).to.include(`${option} ${cause}`)
      }
    })
  }

  it('is not seen in names that have whitespace or quotes inside', async () => {
    expect(await warningsOf('GROUPCACHE_ENCODING', () => ['prod', 'my shop', 'Küche', '"a" shop', 'l’été'].map(cluster => settingsOf({ cluster })))).to.deep.equal([])
  })
})
