// The entry of the figures: what a member samples and reports, and the pure rules that evaluate it.

export { Day, sumOf } from './day.js'
export {
  isFigures, type Figures, type GroupFigures, type GroupHoldings, type HeldKey, type MissingKey, type MemberEvent,
  type News, type PastFigures, type RecentCounts
} from './figures.js'
export { HotKeys, MAX_SHOWN, shownKey } from './hot-keys.js'
export { prefixesOf } from './key-prefixes.js'
export { LoadTimes } from './load-times.js'
export { MAX_GROUPS, NOTHING, RateSum, atMostGets, totalOf, type Rates } from './rates.js'
export { isTooSmall, loaderTrouble, type GroupFacts } from './troubles.js'
export { Usage } from './usage.js'
