import { expect } from 'chai'
import { mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { run } from '../../../../src/integrations/cli/run.js'

describe('groupcache forget', () => {
  let folder: string
  beforeEach(async () => { folder = await mkdtemp(join(tmpdir(), 'groupcache-forget-')) })
  afterEach(async () => { await rm(folder, { recursive: true }) })

  async function forget (...args: string[]): Promise<{ code: number, out: string[], err: string[] }> {
    const [out, err] = [[], []] as [string[], string[]]
    const shell = { env: {}, isTerminal: false, print: (text: string) => { out.push(text) }, printError: (text: string) => { err.push(text) }, signal: new AbortController().signal }
    return { code: await run(['forget', ...args], shell), out, err }
  }

  it('deletes what stopped processes have left of any cluster, and nothing else', async () => {
    const [one, other] = [join(folder, '0123456789abcdef'), join(folder, 'fedcba9876543210')]
    for (const path of [join(one, '1-2.values.abc'), join(one, '1-3.values.def'), join(other, '4-5.values.abc'), join(folder, 'photos', '1-2.values.abc')]) await mkdir(path, { recursive: true })
    await writeFile(join(one, '1-2.values.abc', 'about'), 'values')
    // a process that runs, or was killed
    await writeFile(join(one, '4.alive.ghi'), '')
    expect(await forget(folder, '--json')).to.deep.equal({ code: 0, out: [JSON.stringify({ folder, processes: 3 })], err: [] })
    expect(await readdir(one)).to.deep.equal(['4.alive.ghi'])
    expect(await readdir(other)).to.deep.equal([])
    expect(await readdir(join(folder, 'photos'))).to.have.length(1)
    expect((await forget(folder)).out).to.deep.equal([`deleted the values of 0 stopped members from ${folder}`])
  })

  it('refuses a folder above or below the one that processes are given, and takes an empty volume', async () => {
    const own = join(folder, 'shop', '0123456789abcdef')
    await mkdir(join(folder, 'lost+found'))
    expect((await forget(folder)).code).to.equal(0)
    await mkdir(join(own, '1-2.values.abc'), { recursive: true })
    for (const wrong of [folder, own]) {
      const { code, err } = await forget(wrong)
      expect([code, err.join()]).to.deep.equal([2, `groupcache: forget: expected the path of the option \`folder\`, got ${wrong}, which has other files and none of a cluster; nothing was deleted`])
    }
  })

  it('says in one line, with exit code 2, that there is no such folder, or that none was named', async () => {
    const { code, out, err } = await forget(join(folder, 'nowhere'))
    expect([code, out]).to.deep.equal([2, []])
    expect(err).to.have.length(1)
    expect(err[0]).to.match(/^groupcache: forget: ENOENT: .*nowhere/)
    expect((await forget()).code).to.equal(2)
  })
})
