// Views of bytes.

/** The same memory as a Buffer. Making a view is slow enough to matter for each message. */
export function bufferOf (bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
}
