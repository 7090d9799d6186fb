// Asks for large values and never reads what comes.

import { MIB, bytesOf, send } from '../frames.ts'
import { GROUP } from '../values.ts'
import type { Attack } from '../attack.ts'

export const neverReads: Attack = {
  name: 'large values never read',
  mayHold: { bytes: 576 * MIB, because: 'MAX_LONG_BYTES of values that wait, and MAX_OUTBOX_BYTES' },
  ms: 4_000,
  run: async target => {
    let n = 0
    while (!target.isOver) {
      const stream = await target.open('rpc')
      stream.pause()
      while (
        send(
          stream,
          bytesOf(frames => {
            frames.get(n, 'get', GROUP, [`large-${n++ % 64}`])
          })
        ) &&
        !target.isOver
      ) { await target.rest(20) }
    }
  }
}
