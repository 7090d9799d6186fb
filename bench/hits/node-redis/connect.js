// Sets up node-redis with its client-side cache, which answers repeated reads from the memory of the process.

import { createClient } from '@redis/client'

export function connect (port) {
  return createClient({ socket: { host: '127.0.0.1', port }, RESP: 3, clientSideCache: {} }).connect()
}
