import { testWriteCosts } from '../write-costs.ts'

describe('the requests for a write grow in proportion to the members', () => {
  for (const isOneFrozen of [false, true]) testWriteCosts(64, isOneFrozen)
})
