import { startMember } from 'groupcache/next'

async function fetchRate (currency) {
  return `${currency} ${(1 + Math.random()).toFixed(9)}`
}

// the member that instrumentation.js has started; there is none during `next build`
const cache = await startMember()

export const rate = cache?.memoize('rate', fetchRate, { ttl: '1m' }) ?? fetchRate
