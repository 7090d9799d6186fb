// The quick cases of the table in every-way.ts.

import { testEveryWay } from './every-way.js'

describe('every way to make a value:', () => { testEveryWay('quick') })
