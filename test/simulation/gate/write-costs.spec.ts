import { testWriteCosts } from '../write-costs.ts'

describe('the requests for a write grow in proportion to the members', () => { testWriteCosts(16, false) })
