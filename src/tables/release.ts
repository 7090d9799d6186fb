// Gives the memory of a buffer back at once. Left to V8, spent buffers count as a heap that grows: a busy owner then collects all of its heap
// again and again, and writes each new buffer to memory that is not in the processor's cache.

/** To release a shorter buffer saves next to nothing. */
export const MIN_RELEASED_BYTES = 4 * 1024

/** Node 20 has no `transfer`. */
type Transferable = ArrayBuffer & { transfer?: (length: number) => ArrayBuffer }

let closedPort: InstanceType<typeof MessageChannel>['port1'] | undefined

/** Empties `bytes` and every view of them. The caller knows that nobody reads them any more. A part of a larger buffer stays, and so does a short one. */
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
  // what is moved to a closed port is dropped
  closedPort.postMessage(undefined, [buffer])
}
