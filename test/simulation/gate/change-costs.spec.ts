import { testChangeCosts } from '../change-costs.js'

describe('a join, a leave and a kill', () => { testChangeCosts(24, true) })
