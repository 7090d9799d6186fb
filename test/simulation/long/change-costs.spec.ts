import { testChangeCosts } from '../change-costs.ts'

describe('a join, a leave and a kill', () => {
  for (const isUnnamed of [true, false]) testChangeCosts(64, isUnnamed)
})
