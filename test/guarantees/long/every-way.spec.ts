// The cases of the table in every-way.ts that disturb members, have stores, or repeat a quick one.

import { testEveryWay } from '../every-way.ts'

describe('every way to make a value:', () => { testEveryWay('long') })
