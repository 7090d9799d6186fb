// Imports the packages for multicast DNS, only when a node that uses them starts, and in a way that works in a bundle.
// multicast-dns is CommonJS and requires modules of Node.js. In an ES module that esbuild has made, such a call looks
// for a global `require`, and throws if there is none. So there is a global `require` while the package loads, which no
// other code sees: imports are evaluated in order and without a pause.

import { isLent } from './lend-require.js'
import multicastDns from 'multicast-dns'
// last, because it loads multicast-dns, too
import { mdns as libp2pMdns } from '@libp2p/mdns'

if (isLent) Reflect.deleteProperty(globalThis, 'require')

export { libp2pMdns, multicastDns }
