// The entry of the codecs, which turn values into bytes and back.

export { bytes, json } from './built-in.ts'
export { messagePack } from './message-pack.ts'

/** @internal */
export { AnyCodec } from './any-codec.ts'
/** @internal */
export { encodeWith, formatOf, isFresh, learnedBy, markAs, onlyReads } from './built-in.ts'
/** @internal */
export { unpackExactly } from './byte-order-mark.ts'
/** @internal */
export { adviceFor, classesOption, type Classes } from './classes.ts'
/** @internal */
export { namesClasses, type LearnedClasses } from './learned-classes.ts'
/** @internal */
export { messagePackWith } from './message-pack.ts'
/** @internal */
export { isPlainList } from './plain.ts'
/** @internal */
export { isScalar } from './scalars.ts'
/** @internal */
export { SizeBudget } from './size-budget.ts'
/** @internal */
export { copyData } from './copy-data.ts'
/** @internal */
export { builtInTypeOf, isBuiltInData } from './data.ts'
