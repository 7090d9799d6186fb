// Answers `POST /v1/{group}:getMany`: the values of many keys as JSON, each with its own outcome.

import { mayShowKeys } from './dashboard/private-keys.js'
import { LoadError } from '../../base/errors.js'
import { EnvelopeError, bodyAsJson, type Envelope } from './envelope.js'
import { valueOf } from './headers.js'
import { HttpError } from './http-error.js'
import { readWhole } from './origin/body.js'
import { fits } from './origin/freshness.js'
import { ageOf } from './response.js'
import { getResponse } from './served-group.js'
import { proxyRequestOf } from './values.js'
import type { GroupRequest } from './context.js'

/** Bytes that the values of one response may have together. */
const MAX_RESPONSE_BYTES = 64 * 1024 * 1024

export async function getMany (request: GroupRequest, keys: string[]): Promise<Response> {
  const { server, c, served: { group } } = request
  if (mayShowKeys(server, group.name)) for (const key of keys) server.local.hotKeys.asked(group.name, String(key))
  const outcomes = await group.getManySettled(keys, { timeout: server.timeout, signal: c.req.raw.signal })
  const results = await Promise.all(outcomes.map(async (outcome, i) =>
    outcome.status === 'rejected' ? outcome.reason as Error : resultOf(request, keys[i] ?? '', outcome.value)))
  let bytes = 0
  const values = results.map((result, i) => {
    if (result instanceof Error) return { key: keys[i], error: { name: result.name, message: result.message } }
    const { status, headers, body } = result
    bytes += body.byteLength
    if (bytes > MAX_RESPONSE_BYTES) {
      throw new HttpError(413, 'AnswerTooLarge', `the values exceed ${MAX_RESPONSE_BYTES} bytes: ask for fewer`)
    }
    const value = {
      status,
      contentType: valueOf(headers, 'content-type') ?? null,
      contentEncoding: valueOf(headers, 'content-encoding'),
      age: Math.floor(ageOf(result) / 1000),
      ...bodyAsJson(body)
    }
    return { key: keys[i], value }
  })
  return c.json({ values })
}

/** Returns a key's error instead of throwing it, so that the client still gets the other values. */
async function resultOf (request: GroupRequest, key: string, value: unknown): Promise<Envelope | Error> {
  const { server, served } = request
  try {
    let envelope = served.responseOf(value)
    // a batch has no headers that select a variant, but it accepts any encoding, and names it
    const anyEncoding = { 'accept-encoding': envelope.notes?.selection?.['accept-encoding'] ?? '' }
    if (envelope.notes?.isPassing === true || !fits(envelope, anyEncoding)) {
      const response = await getResponse(served, key, { ...proxyRequestOf(request), method: 'GET', headers: {} })
      const body = await readWhole(response.body, { bytes: MAX_RESPONSE_BYTES, ms: server.timeout })
      if (body === undefined) return new Error('the response is too large')
      envelope = { ...response, body }
    }
    const { notes, status } = envelope
    const failure = notes?.failure ?? (status >= 500 ? `the origin answered ${status}` : undefined)
    return failure === undefined
      ? envelope
      : new LoadError({ group: served.group.name, key, cause: new Error(failure) })
  } catch (err) {
    if (err instanceof EnvelopeError || err instanceof LoadError) return err
    throw err
  }
}
