// Gives the memory of a buffer back at once. Left to V8, spent buffers count as a heap that grows: a process that passes on 100 MB a second collects all of its heap
// several times a second, and each new buffer lies in memory that the processor has not seen for long.

/** For a shorter one it costs more than it saves. */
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
