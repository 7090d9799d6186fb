import { testChangeCosts } from '../change-costs.ts'

describe('a join, a leave and a kill', () => { testChangeCosts(24, true) })
