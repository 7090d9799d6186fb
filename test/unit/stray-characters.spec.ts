import { expect } from 'chai'
import { settingsOf } from '../../src/api/settings.js'
import { warningsOf } from '../support/warnings.js'

describe('stray whitespace or quotes from an environment file', () => {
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
    it(`stay in the ${option} for compatibility, and cause one warning`, async () => {
      for (const [value, cause] of cases) {
        const said = await warningsOf('GROUPCACHE_ENCODING', () => {
          for (let i = 0; i < 2; i++) expect(settingsOf({ [option]: value })[option]).to.equal(value)
        })
        expect(said).to.have.length(1)
        expect(said[0]).to.include(`${option} ${cause}`)
      }
    })
  }

  it('are not reported when they are inside a name', async () => {
    expect(
      await warningsOf('GROUPCACHE_ENCODING', () =>
        ['prod', 'my shop', 'Küche', '"a" shop', 'l’été'].map(cluster => settingsOf({ cluster }))
      )
    ).to.deep.equal([])
  })
})
