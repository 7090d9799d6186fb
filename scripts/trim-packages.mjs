// Changes packed dependencies, so that a start loads less: what no member uses is left out, and what few use is loaded late. The source runs without these changes; test/package.spec.ts tries them.
// A build fails if an update has changed one of these places.

import { readFileSync } from 'node:fs'

/** By file in node_modules: pairs of a text, and the text that takes its place. */
const CUTS = {
  // we bring Noise its cryptography. Its own has two modules of WebAssembly, and src/libp2p/noise.ts loads it where it is needed
  '@libp2p/noise/dist/src/noise.js': [['import { defaultCrypto } from "./crypto/index.js";', ''], ['crypto ?? defaultCrypto', 'crypto']],
  '@libp2p/noise/dist/src/index.js': [['export { pureJsCrypto } from "./crypto/js.js";', '']],
  // node:crypto serves the usual keys. These curves compute their tables when they are evaluated, so they wait for their first use
  '@libp2p/crypto/dist/src/keys/ed25519/index.js': [["import { ed25519 as ed } from '@noble/curves/ed25519.js';", ''], [' ed.', " require('rare-keys').ed25519."]],
  '@libp2p/crypto/dist/src/keys/secp256k1/index.js': [["import { secp256k1 as secp } from '@noble/curves/secp256k1.js';", ''], [' secp.', " require('rare-keys').secp256k1."]],
  '@libp2p/crypto/dist/src/keys/secp256k1/utils.js': [["import { secp256k1 as secp } from '@noble/curves/secp256k1.js';", ''], [' secp.', " require('rare-keys').secp256k1."]],
  '@libp2p/crypto/dist/src/keys/rsa/utils.js': [["import { sha256 } from '@noble/hashes/sha2.js';", "import { createHash } from 'node:crypto'; const sha256 = bytes => new Uint8Array(createHash('sha256').update(bytes).digest());"]],
  // any fixed order serves the peer store, and the first localeCompare loads collation tables
  '@libp2p/peer-store/dist/src/utils/to-peer-pb.js': [['a.localeCompare(b)', 'a < b ? -1 : 1']],
  '@libp2p/peer-store/dist/src/utils/dedupe-addresses.js': [['.localeCompare(b.multiaddr.toString())', ' < b.multiaddr.toString() ? -1 : 1']],
  // the peer store is in the memory of one process. Its package for locks loads node:cluster and node:child_process, and sets timers
  '@libp2p/peer-store/dist/src/store.js': [["import mortice from 'mortice';", String(mortice)]],
  // a member that does not listen never needs these ranges
  '@libp2p/utils/dist/src/private-ip.js': [
    ["import { Netmask } from 'netmask';", 'let masks;'], ['new Netmask', "new (require('netmask').Netmask)"],
    ['const NETMASK_RANGES = ', 'const getMasks = () => masks ??= '], ['of NETMASK_RANGES', 'of getMasks()']
  ],
  // we never call its default encoder, which is slow to make
  'msgpackr/pack.js': [['defaultPackr = new Packr({ useRecords: false })', 'defaultPackr = {}']],
  // until the native part is loaded, a long key in a folder would lose a byte order mark at its start
  'msgpackr/unpack.js': [['new TextDecoder()', "new TextDecoder('utf-8', { ignoreBOM: true })"]],
  // the native part stays with the installed package
  'msgpackr/node-index.js': [["typeof require == 'function'", 'false'], ['createRequire(import.meta.url)', "createRequire(createRequire(import.meta.url).resolve('msgpackr'))"]],
  // we never pass this option
  '@libp2p/gossipsub/dist/src/gossipsub.js': [['options.metricsRegister != null', 'false']]
}

const RARE_KEYS = `
  export { ed25519 } from '@noble/curves/ed25519.js'
  export { secp256k1 } from '@noble/curves/secp256k1.js'`

/** Makes a lock that readers and writers get in the order of their calls. Each call resolves with the function that releases it. */
function mortice () {
  let last = Promise.resolve()
  const take = () => new Promise(resolve => { last = last.then(() => new Promise(resolve)) })
  return { readLock: take, writeLock: take, finalize () {} }
}

/** A plugin for esbuild. */
export const trimPackages = {
  name: 'trim-packages',
  setup (build) {
    const unseen = new Set(Object.keys(CUTS))
    build.onLoad({ filter: /node_modules/ }, ({ path }) => {
      const file = path.replaceAll('\\', '/').split('/node_modules/').at(-1)
      if (!(file in CUTS)) return undefined
      unseen.delete(file)
      let contents = readFileSync(path, 'utf8')
      for (const [text, instead] of CUTS[file]) {
        if (!contents.includes(text)) throw new Error(`expected ${file} to hold ${text}`)
        contents = contents.replaceAll(text, instead)
      }
      return { contents }
    })
    build.onEnd(() => ({ errors: [...unseen].map(file => ({ text: `expected ${file} among the packed files` })) }))

    // the source cannot name this entry, which lacks the native part: its types do not compile
    build.onResolve({ filter: /^msgpackr$/ }, ({ importer, kind, resolveDir }) => importer.endsWith('native-strings.ts') ? undefined : build.resolve('msgpackr/pack', { kind, resolveDir }))

    // packed apart, since esbuild leaves nothing out of a module that is required
    build.onResolve({ filter: /^rare-keys$/ }, ({ path, resolveDir }) => ({ path: `node_modules/@noble/curves/${path}.js`, namespace: 'trimmed', pluginData: resolveDir }))
    build.onLoad({ filter: /^/, namespace: 'trimmed' }, async ({ pluginData: resolveDir }) => {
      const { outputFiles } = await build.esbuild.build({ stdin: { contents: RARE_KEYS, resolveDir }, bundle: true, format: 'cjs', platform: 'node', write: false })
      return { contents: outputFiles[0].text }
    })
  }
}
