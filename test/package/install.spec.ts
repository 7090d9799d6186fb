// The package as users install it, into an empty folder: the README's first program runs, and so does the command.
// Needs the npm registry.

import { TARBALL, expectSmall, npm, pack, useEmptyFolder, works } from './install.ts'

describe('the package works when it is installed into an empty folder', function () {
  useEmptyFolder(this)

  it('from a tarball, by npm install and then by npm ci', async () => {
    await pack()
    await npm('install', '--engine-strict', TARBALL)
    await npm('ci')
    expectSmall()
    await works()
  })
})
