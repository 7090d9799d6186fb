// The quick cases of the table in every-way.ts.

import { testEveryWay } from './every-way.ts'

describe('every way to make a value:', () => { testEveryWay('quick') })
