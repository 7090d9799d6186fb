// msgpackr, at first without its native part. That reads strings a quarter quicker, but takes as long to load as to decode thousands of values.

import * as plain from 'msgpackr/pack'
import type * as Whole from 'msgpackr'

// the types of this entry lack C1
export const { C1, Packr, RESET_BUFFER_MODE, Unpackr, addExtension } = plain as typeof Whole

/** The native part pays after so many decoded bytes. */
export const NATIVE_AFTER_BYTES = 1_000_000

/** Loads the native part, which all decoders use from then on. */
export function loadNative (): void {
  // if a deploy has deleted its files meanwhile, JavaScript goes on with the same results
  import('./native-strings.js').catch(() => {})
}
