import { expect } from 'chai'
import { appendFile, mkdtempDisposable, open, readFile, readdir, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { useVirtualTime } from '../support/virtual-cluster.ts'
import { duration } from '../support/virtual-time.ts'

describe('virtual time', () => {
  useVirtualTime()

  it('stands still while files are read and written, however slow the disk is', async () => {
    await using folder = await mkdtempDisposable(join(tmpdir(), 'groupcache-time-'))
    const path = join(folder.path, 'file')
    const bytes = Buffer.alloc(64 * 1024)
    const ticker = setInterval(() => {}, 1)
    const times = {
      writeFile: await duration(writeFile(path, bytes)),
      appendFile: await duration(appendFile(path, bytes, { flag: 'as' })),
      readFile: await duration(readFile(path)),
      readdir: await duration(readdir(folder.path)),
      sync: await duration(open(path).then(file => file.sync().finally(() => file.close())))
    }
    clearInterval(ticker)
    expect(times).to.deep.equal({ writeFile: 0, appendFile: 0, readFile: 0, readdir: 0, sync: 0 })
  })
})
