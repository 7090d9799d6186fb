import { expect } from 'chai'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { CliError } from '../../../../src/integrations/cli/cli-error.js'
import { serveOptions } from '../../../../src/integrations/cli/serve-options.js'
import { rejection } from '../../../support/thrown.js'
import type { Parsed } from '../../../../src/integrations/cli/command.js'

describe('where a member of the command line listens', () => {
  const cases: Array<[what: string, flags: Parsed['flags'], listen: string[] | undefined]> = [
    ['on all interfaces, where others may come from elsewhere', {}, undefined],
    ['on this machine alone, where it looks for nobody', { discovery: ['none'] }, ['/ip4/127.0.0.1/tcp/0']],
    ['on this machine alone, where it looks for others there', { discovery: ['host'] }, ['/ip4/127.0.0.1/tcp/0']],
    ['on all interfaces, where it looks for others elsewhere, too', { discovery: ['host', '/ip4/10.0.0.7/tcp/4001'] }, undefined],
    ['where it is told to', { discovery: ['none'], listen: ['/ip4/0.0.0.0/tcp/4001'] }, ['/ip4/0.0.0.0/tcp/4001']]
  ]
  for (const [what, flags, listen] of cases) {
    it(what, async () => {
      expect((await serveOptions(flags, {})).node.listen).to.deep.equal(listen)
    })
  }
})

describe('the zone of a member of the command line', () => {
  it('comes from a flag, else from the environment', async () => {
    const env = { GROUPCACHE_ZONE: 'eu-1b' }
    const zone = async (flags: Parsed['flags']): Promise<unknown> => (await serveOptions({ discovery: ['none'], ...flags }, env)).node.zone
    expect([await zone({ zone: 'eu-1a' }), await zone({})]).to.deep.equal(['eu-1a', 'eu-1b'])
  })
})

describe('the origin of a member of the command line', () => {
  it('is without the blanks that a file of environment variables leaves around it', async () => {
    for (const blank of [' ', '\r']) {
      const { http } = await serveOptions({ discovery: ['none'] }, { GROUPCACHE_ORIGIN: `http://127.0.0.1:8000/{+key}${blank}` })
      expect(http.groups).to.have.nested.property('default.origin', 'http://127.0.0.1:8000/{+key}')
    }
  })
})

describe('the secret and the token of a member of the command line', () => {
  let folder: string
  before(async () => { folder = await mkdtemp(join(tmpdir(), 'groupcache-')) })
  after(() => rm(folder, { recursive: true }))

  const at = (name: string): string => join(folder, name)
  const write = async (name: string, text: string): Promise<string> => {
    await writeFile(at(name), text)
    return at(name)
  }

  it('come from the file of a flag, else from the environment, else from the file that it names, else from the one of a configuration', async () => {
    for (const name of ['secret', 'token']) {
      const [variable, option] = [`GROUPCACHE_${name.toUpperCase()}`, `${name}-file`]
      const config = await write('config.json', JSON.stringify({ [option]: await write('configured', 'of a configuration\n') }))
      const env: Record<string, string> = { GROUPCACHE_CONFIG: config }
      const flags: Record<string, string | string[]> = { discovery: ['none'] }
      const found = async (): Promise<unknown> => {
        const { node, http } = await serveOptions(flags, env)
        return name === 'secret' ? node.secret : http.token
      }
      expect(await found()).to.equal('of a configuration')
      env[`${variable}_FILE`] = await write('named', 'named by the environment')
      expect(await found()).to.equal('named by the environment')
      env[variable] = 'of the environment'
      expect(await found()).to.equal('of the environment')
      flags[option] = await write('flagged', 'of a flag\r\n')
      expect(await found()).to.equal('of a flag')
    }
  })

  it('come from their file when the variable is empty, and are not done without when there is no file', async () => {
    const file = await write('named', 'named by the environment')
    const found = async (env: Record<string, string>): Promise<unknown> => {
      const { node, http } = await serveOptions({ discovery: ['none'] }, { GROUPCACHE_SECRET: '', GROUPCACHE_TOKEN: '', ...env })
      return [node.secret, http.token]
    }
    expect(await found({ GROUPCACHE_SECRET_FILE: file, GROUPCACHE_TOKEN_FILE: file })).to.deep.equal(Array(2).fill('named by the environment'))
    expect(await found({})).to.deep.equal(['', ''])
  })

  it('are not done without when their file is not there, wherever it is named', async () => {
    const config = await write('config.json', JSON.stringify({ 'token-file': at('nowhere') }))
    const wrong = await write('wrong.json', JSON.stringify({ 'secret-file': 5 }))
    for (const env of [{ GROUPCACHE_CONFIG: config }, { GROUPCACHE_TOKEN_FILE: at('nowhere') }, { GROUPCACHE_SECRET_FILE: at('nowhere') }, { GROUPCACHE_CONFIG: wrong }]) {
      expect(await rejection(serveOptions({ discovery: ['none'] }, env))).to.be.instanceOf(CliError)
    }
  })
})

describe('the files of the program, as people save them', () => {
  let folder: string
  before(async () => { folder = await mkdtemp(join(tmpdir(), 'groupcache-')) })
  after(() => rm(folder, { recursive: true }))

  const CONFIG = JSON.stringify({ cluster: 'Küche', 'http-port': 4581, discovery: ['none'], name: null })
  const utf16be = (text: string): Buffer => Buffer.from(`\ufeff${text}`, 'utf16le').swap16()
  const options = async (content: string | Buffer, flag = 'config'): ReturnType<typeof serveOptions> => {
    await writeFile(join(folder, 'file'), content)
    return serveOptions({ discovery: ['none'], [flag]: join(folder, 'file') }, {})
  }

  it('are configurations in UTF-8 and UTF-16, and what could be any other encoding is refused', async () => {
    const saved = [CONFIG, `\ufeff${CONFIG}\r\n`, Buffer.from(`\ufeff${CONFIG}`, 'utf16le'), Buffer.from(CONFIG, 'utf16le'), utf16be(CONFIG)]
    for (const content of saved) {
      const { node, http } = await options(content)
      expect([node.cluster, http.port, node.name]).to.deep.equal(['Küche', 4581, undefined])
    }
    for (const [content, message] of [[Buffer.from(CONFIG, 'latin1'), /is not UTF-8: save it as UTF-8/], ['', /is empty/], ['{', /is not JSON/]] as const) {
      expect((await rejection(options(content))).message).to.match(message)
    }
  })

  it('are configurations with comments, and with a comma at the end', async () => {
    const { node, http } = await options('// ours\n{ "cluster": "a//b,}", /* of the\nhouse */ "origin": "http://127.0.0.1/{key}", // there\n "group": ["put",], }')
    expect([node.cluster, Object.keys(http.groups ?? {})]).to.deep.equal(['a//b,}', ['put', 'default']])
  })

  it('hold the secret that is meant, and open the cluster to members that take it as it is there', async () => {
    const SECRET = 'c2VjcmV0IG9mIHRoZSB0ZXN0cw=='
    for (const content of [SECRET, `${SECRET}\n`, `${SECRET}\r\n`]) expect((await options(content, 'secret-file')).node.secret).to.equal(SECRET)
    for (const content of [`\ufeff${SECRET}`, `  ${SECRET} \n\n`, Buffer.from(`\ufeff${SECRET}\r\n`, 'utf16le'), `CACHE_SECRET=${SECRET}\n`, `export CACHE_SECRET="${SECRET}"`]) {
      const { secret } = (await options(content, 'secret-file')).node
      expect(secret).to.deep.equal([SECRET, content.toString().replace(/\r?\n$/, '')])
      expect((await options(content, 'token-file')).http.token).to.equal(SECRET)
    }
    expect((await options(Buffer.from('Grüße aus Köln\r\n', 'latin1'), 'secret-file')).node.secret).to.include('Grüße aus Köln')
    expect((await options(Buffer.from('Gr\u00fc\u00dfe \u0096 20 \u0080', 'latin1'), 'secret-file')).node.secret).to.include('Grüße – 20 €')
    expect((await rejection(options('\r\n', 'secret-file'))).message).to.match(/is empty$/)
    // bytes are a secret, too
    expect((await options(Buffer.from('ffeeddccbbaa998801', 'hex'), 'secret-file')).node.secret).to.be.a('string')
  })

  it('may be env files, with comments and other variables', async () => {
    const files = [
      '# ours\nthe-real-secret\n',
      'SENTRY_DSN= \nGROUPCACHE_SECRET=the-real-secret\nNOTE="two\nGROUPCACHE_SECRET=lines"',
      '# ours\r\nCACHE_SECRET=the-real-secret\r\n  # until May\r\n',
      'GROUPCACHE_SECRET=the-real-secret # until May',
      'export K8S_SECRET = \'the-real-secret\'',
      'A=\n  # GROUPCACHE_SECRET=old\nGROUPCACHE_SECRET="the-real-secret"\nGROUPCACHE_TOKEN=the-real-token'
    ]
    for (const file of files) expect((await options(file, 'secret-file')).node.secret?.[0], file).to.equal('the-real-secret')
    expect((await options(files.at(-1) as string, 'token-file')).http.token).to.equal('the-real-token')
    // too short, which createGroupcache refuses
    expect((await options('GROUPCACHE_SECRET=todo', 'secret-file')).node.secret?.[0]).to.equal('todo')
  })

  it('are refused if they are templates that were not filled in', async () => {
    const templates = [
      'GROUPCACHE_SECRET=', 'GROUPCACHE_SECRET=""', 'export cache_secret=\n', 'CACHE_SECRET= # fill in',
      '# put the secret here', '#GROUPCACHE_SECRET=commented-out', 'GROUPCACHE_SECRET= \nOTHER=something-else'
    ]
    for (const file of templates) {
      expect((await rejection(options(file, 'secret-file'))).message, file).to.match(/the secret in .* is empty$/)
    }
    for (const file of ['# GROUPCACHE_SECRET=\nmode=production', 'GROUPCACHE_TOKEN=the-token', 'GROUPCACHE_SECRET: x']) {
      expect((await rejection(options(file, 'secret-file'))).message, file).to.include('expected GROUPCACHE_SECRET')
    }
    const { message } = await rejection(options('ONE=something\nOTHER=something-else', 'token-file'))
    expect(message).to.match(/^--token-file: expected GROUPCACHE_TOKEN among the variables in /)
  })

  it('may be bare secrets that resemble a variable or a comment', async () => {
    const base64 = 'q83vEjRWeJCrze8SNFZ4kKvN7xI0VniQq83vEjRWeJA='
    for (const secret of [base64, `${'Ab'.repeat(32)}\n${base64}`, `${'Ab'.repeat(32)}\nabc=`, 'JBSWY3DPEHPK3PX=', '#r4nd=0m!pw', 'r4=nd0m&pass#Pw', 'a_b=#r4nd0m']) {
      expect((await options(`${secret}\n`, 'secret-file')).node.secret).to.equal(secret)
    }
  })
})

describe('what people type', () => {
  const options = async (flags: Parsed['flags'], env: Record<string, string> = {}): ReturnType<typeof serveOptions> => serveOptions({ discovery: ['none'], ...flags }, env)

  it('are booleans in any letter case', async () => {
    for (const [text, expected] of [['True', true], ['TRUE', true], ['False', false]] as const) {
      expect((await options({}, { GROUPCACHE_SHOW_VALUES: text })).http.showValues).to.equal(expected)
    }
    expect((await rejection(options({}, { GROUPCACHE_SHOW_VALUES: 'maybe' }))).message).to.match(/expected true or false/)
  })

  it('are times and sizes with their units', async () => {
    const { http } = await options({ ttl: '30s', 'negative-ttl': '500', 'stale-if-error': '1.5 h', timeout: '2m', 'max-bytes': '64MB', 'max-body-bytes': '1MiB' })
    expect(http.groups).to.deep.equal({ default: { ttl: 30_000, negativeTtl: 500, staleIfError: 5_400_000, timeout: 120_000, maxBytes: 64_000_000 } })
    expect([http.timeout, http.maxBodyBytes]).to.deep.equal([120_000, 1_048_576])
    for (const ttl of ['30 bananas', '60.000', '60,000', 'soon']) expect((await rejection(options({ ttl }))).message).to.match(/ttl: expected milliseconds, or a time such as 30s, got/)
  })

  it('are groups with commas in their URLs, each once', async () => {
    const names = async (flags: Parsed['flags'], env = {}): Promise<unknown> => Object.entries((await options(flags, env)).http.groups ?? {}).map(([name, group]) => [name, (group as { origin?: string }).origin])
    const url = 'http://127.0.0.1/a,b/{key}?fields=id,name'
    expect(await names({ group: [`pages=${url}`, 'put'] })).to.deep.equal([['pages', url], ['put', undefined]])
    expect(await names({}, { GROUPCACHE_GROUP: `put, other=http://127.0.0.1/{+key},more,pages=${url}` })).to.deep.equal([['put', undefined], ['other', 'http://127.0.0.1/{+key}'], ['more', undefined], ['pages', url]])
    for (const flags of [{ group: ['pages', 'pages=http://127.0.0.1/{key}'] }, { group: ['default'], origin: 'http://127.0.0.1/{key}' }]) expect((await rejection(options(flags))).message).to.match(/expected each once, got "\w+" twice/)
  })

  it('leave open what an environment has empty, or has from Kubernetes', async () => {
    expect((await options({}, { GROUPCACHE_CONFIG: '', GROUPCACHE_HTTP_PORT: 'tcp://10.0.0.7:4580', GROUPCACHE_TTL: '' })).http).to.deep.equal({ groups: { default: { ttl: 'heuristic', negativeTtl: 'heuristic' } } })
  })

  it('are the memory of all values, and a weight, for a store, which serves no group of its own', async () => {
    const { node, http } = await serveOptions({ discovery: ['none'], 'max-bytes': '4GB' }, { GROUPCACHE_WEIGHT: '2' }, true)
    expect(node).to.include({ store: true, maxBytes: 4_000_000_000, weight: 2 })
    expect(http.groups).to.deep.equal({})
  })
})
