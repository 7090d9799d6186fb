// Frees the memory of a buffer at once. V8 counts spent buffers as heap growth, so a busy owner would otherwise run
// full collections again and again, and write each new buffer to memory that is not in the CPU's cache.

import { MessageChannel } from 'node:worker_threads'

/** To release a shorter buffer costs more than it saves. */
export const MIN_RELEASED_BYTES = 16 * 1024

/** Node 20 has no `transfer`. */
type Transferable = ArrayBuffer & { transfer?: (length: number) => ArrayBuffer }

let closedPort: InstanceType<typeof MessageChannel>['port1'] | undefined

/**
 * Empties `bytes` and every view of them. The caller must know that nobody reads them any more. Does nothing to a short
 * buffer, or a part of a larger one.
 */
export function release (bytes: Uint8Array): void {
  if (bytes.length < MIN_RELEASED_BYTES) return
  const buffer = bytes.buffer as Transferable
  if (buffer.byteLength !== bytes.length) return
  if (buffer.transfer !== undefined) {
    buffer.transfer(0)
    return
  }
  if (closedPort === undefined) {
    closedPort = new MessageChannel().port1
    closedPort.close()
  }
  // a buffer that is transferred to a closed port is freed
  closedPort.postMessage(undefined, [buffer])
}
