// All that is fuzzed.

import { cacheControl } from './targets/cache-control.ts'
import { decoding, encoding, jsonDecoding } from './targets/codecs.ts'
import { lists, names, packets } from './targets/discovery.ts'
import { tables } from './targets/exchanges.ts'
import { fields } from './targets/fields.ts'
import { frames, parts } from './targets/frames.ts'
import { news } from './targets/news.ts'
import { options } from './targets/options.ts'
import { records } from './targets/records.ts'
import { requester } from './targets/requester.ts'
import { responder } from './targets/responder.ts'
import { http } from './targets/http-server.ts'
import { socket } from './targets/socket.ts'
import type { Target } from './target.ts'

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
