// Counts the requests of the removal protocol that all simulated members put on their streams.

import * as messages from '../../../src/rpc/messages/invalidation.js'
import { Requester } from '../../../src/rpc/requester.js'
import { patch } from '../patch.js'

/** A member catches up once after a freeze, however many writes it has missed. */
const COUNTED = new Set<unknown>(Object.values(messages).filter(kind => kind !== messages.CATCH_UP))

export async function countRequests (work: () => Promise<void>): Promise<number> {
  let count = 0
  const undo = patch(Requester, 'send', original => function (this: Requester, request) {
    if (COUNTED.has(request.kind)) count++
    original.call(this, request)
  })
  await work().finally(undo)
  return count
}
