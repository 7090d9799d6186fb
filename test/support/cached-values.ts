// What a group does to a value besides calling its codec, for the fuzzer, which has no time to start a member.

import { Encoder } from '../../src/group/encoder.ts'
import { Listing } from '../../src/memory/codec/index.ts'
import type { Codec } from '../../src/index.ts'

export { freeze } from '../../src/memory/freeze.ts'

/** @throws CodecError | ValueTooLargeError */
export function encodeForCache (codec: Codec<unknown>, value: unknown, maxValueBytes: number): Uint8Array {
  return new Encoder('g', { codec, classes: new Listing(), maxValueBytes }).encode('k', value)
}
