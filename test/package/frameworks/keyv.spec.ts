// Keyv 6 asks for Node.js 22, so as a development dependency it would make `npm ci` warn.

import { usePackages } from '../../support/installed.js'
import { describeKeyv } from '../../support/keyv-suite.js'
import type { Keyv } from 'keyv'

describe('installed from the registry,', () => {
  const installed = usePackages('keyv@6')
  describeKeyv(6, () => installed.require<{ Keyv: typeof Keyv }>('keyv').Keyv)
})
