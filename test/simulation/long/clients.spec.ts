import { testClientCosts } from '../client-costs.ts'

describe('each client of two stores', () => { testClientCosts(500) })
