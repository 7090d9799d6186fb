// Turns the encoded result of a flight into the value that a caller gets.

import { CodecError } from '../base/errors.ts'
import { NOTHING, type FlightResult } from './flights.ts'
import type { MISS } from '../memory/group-memory.ts'
import type { GroupState } from './group-state.ts'

/** The value of a result, for one caller; MISS if it has a class that is not listed here. @throws CodecError */
export function decodeResult<V> (group: GroupState<V>, key: string, result: FlightResult): V | typeof MISS {
  const { decoded } = result
  if (decoded !== undefined) {
    result.decoded = undefined
    return decoded as V
  }
  try {
    return result === NOTHING ? undefined as V : group.memory.decode(key, result.bytes, result.id)
  } catch (cause) {
    group.memory.remove(key)
    throw new CodecError({ action: 'decode', ...group.subject(key), cause })
  }
}
