// All that is fuzzed.

import { cacheControl } from './targets/cache-control.js'
import { decoding, encoding, jsonDecoding } from './targets/codecs.js'
import { lists, names, packets } from './targets/discovery.js'
import { tables } from './targets/exchanges.js'
import { fields } from './targets/fields.js'
import { frames, parts } from './targets/frames.js'
import { news } from './targets/news.js'
import { options } from './targets/options.js'
import { records } from './targets/records.js'
import { requester } from './targets/requester.js'
import { responder } from './targets/responder.js'
import { http } from './targets/http-server.js'
import { socket } from './targets/socket.js'
import type { Target } from './target.js'

export const TARGETS: readonly Target[] = [
  frames,
  parts,
  fields,
  responder,
  requester,
  records,
  news,
  tables,
  decoding,
  jsonDecoding,
  encoding,
  cacheControl,
  http,
  names,
  lists,
  packets,
  options,
  socket
]
