// Links between the documents, and to files of the project, lead somewhere.

import { expect } from 'chai'
import { execFileSync } from 'node:child_process'
import { existsSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { anchors, documents, prose, readDocument, ROOT } from '../support/documents.ts'

/** @returns the links of a document that lead to no file for which `exists` is true, or to no heading in it */
function broken (path: string, exists: (file: string) => boolean): string[] {
  return [...prose(readDocument(path)).matchAll(/\]\(([^)\s]+)\)/g)].map(([, link = '']) => link)
    .filter(link => !/^[a-z]+:/.test(link))
    .filter(link => {
      const [file = '', anchor] = link.split('#')
      const target = file === '' ? path : join(dirname(path), decodeURIComponent(file))
      if (target.startsWith('..') || !exists(target)) return true
      if (anchor === undefined) return false
      return !statSync(ROOT + target).isFile() || !anchors(readDocument(target)).includes(anchor)
    })
    .map(link => `${path}: ${link}`)
}

const isInRepository = (file: string): boolean => existsSync(ROOT + file)

describe('the documents', function () {
  this.timeout(120_000)

  it('link only to files and headings that exist', () => {
    expect(documents().flatMap(path => broken(path, isInRepository))).to.deep.equal([])
  })

  it('link only to files of the package if they are installed with it', () => {
    const json = execFileSync('npm', ['pack', '--dry-run', '--json', '--ignore-scripts'], { cwd: ROOT }).toString()
    const [{ files }] = JSON.parse(json) as [{ files: Array<{ path: string }> }]
    const isPacked = (file: string): boolean => files.some(({ path }) => path === file)
    const installed = documents().filter(isPacked)
    expect(installed).to.include('docs/troubleshooting.md')
    expect(installed.filter(path => path.startsWith('docs/internals/'))).to.deep.equal([])
    expect(installed.flatMap(path => broken(path, isPacked))).to.deep.equal([])
  })

  it('name only examples, tests and scripts that exist', () => {
    const paths = /(?<=`)(?:bench|docs|examples|scripts|test)\/[\w/.-]+(?=`)/g
    const named = documents().flatMap(path => readDocument(path).match(paths) ?? [])
    expect(named).to.include('examples/nestjs')
    expect(named.filter(file => !isInRepository(file))).to.deep.equal([])
  })
})
