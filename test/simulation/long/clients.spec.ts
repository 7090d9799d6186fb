import { testClientCosts } from '../client-costs.js'

describe('each client of two stores', () => { testClientCosts(500) })
