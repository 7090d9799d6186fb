// The entry of the codecs, which turn values into bytes and back.

export { bytes, json } from './built-in.js'
export { messagePack } from './message-pack.js'

/** @internal */
export { AnyCodec } from './any-codec.js'
/** @internal */
export { encodeWith, formatOf, isFresh, learnedBy, markAs, onlyReads } from './built-in.js'
/** @internal */
export { unpackExactly } from './byte-order-mark.js'
/** @internal */
export { adviceFor, classesOption, type Classes } from './classes.js'
/** @internal */
export { namesClasses, type LearnedClasses } from './learned-classes.js'
/** @internal */
export { messagePackWith } from './message-pack.js'
/** @internal */
export { isPlainList } from './plain.js'
/** @internal */
export { isScalar } from './scalars.js'
/** @internal */
export { SizeBudget } from './size-budget.js'
