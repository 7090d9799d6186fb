// The requests that only version 0.1 sends. An unknown kind would end the stream, so each gets a fixed, empty answer.

import { answer, type Message } from './message.js'
import type { FieldReader } from '../wire/field-reader.js'

function legacy (name: string, type: number, reply: readonly number[]): Message<void, void> {
  const read = (fields: FieldReader): void => { fields.rest() }
  return { name, type, write: () => {}, read, answer: answer({ write: () => Uint8Array.from(reply), read }) }
}

/** No format and no values. The asker then sends a GET for its keys. */
const NOTHING_FOUND = [0, 0, 0]
/** The receiver cannot keep any values now. */
const KEEPS_NOTHING = new Array<number>(12).fill(0)

export const LEGACY_REQUESTS = [
  legacy('get_many', 22, NOTHING_FOUND),
  legacy('take_many', 23, NOTHING_FOUND),
  legacy('copy', 20, KEEPS_NOTHING),
  legacy('give', 24, KEEPS_NOTHING),
  // an empty list of values
  legacy('held', 26, [1, 0, 0, 0, 0])
]
