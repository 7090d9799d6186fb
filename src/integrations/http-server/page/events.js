// Reads the event stream of an HTTP server, and describes the events of a cluster. The live page and the command line
// share this file, so it runs in browsers and in Node.js.

import { count, duration } from './format.js'

/** @typedef {import('../dashboard/timeline.js').Mark} Mark */

/** Milliseconds without a snapshot after which what is shown counts as outdated. */
export const OUTDATED_AFTER = 3_000

/**
 * The text of each kind of event, and its sign and colour in the charts. The most important kind is first.
 * @type {Record<Mark['kind'], { sign: string, colour: string, text: (mark: Mark) => string }>}
 */
export const MARKS = {
  fail: { sign: '✕', colour: 'red', text: ({ name }) => `${name} died` },
  leave: { sign: '▽', colour: 'grey', text: ({ name }) => `${name} left` },
  dismiss: { sign: '▽', colour: 'grey', text: ({ name }) => `${name} was dismissed` },
  deploy: {
    sign: '⟳',
    colour: 'blue',
    text: ({ count: replaced, at, since = at, loads }) =>
      `${replaced} members were replaced in ${duration(at - since)}` +
      (loads === undefined ? '' : `, which cost ${count(loads)} loads`)
  },
  join: { sign: '△', colour: 'green', text: ({ name }) => `${name} joined` },
  tag: {
    sign: '◇',
    colour: 'violet',
    text: ({ name, group }) => `tag ${name} was removed from ${group || 'every group'}`
  },
  group: { sign: '◆', colour: 'violet', text: ({ name }) => `group ${name} was cleared` }
}

/** @param {Mark} mark */
export const describe = mark => MARKS[mark.kind].text(mark)

/**
 * Yields the name and data of each server-sent event until the stream ends. An EventSource could not send a token.
 * @param {Response} response
 * @returns {AsyncGenerator<[string, unknown]>}
 */
export async function * readEvents ({ body }) {
  if (body === null) return
  const reader = body.pipeThrough(new TextDecoderStream()).getReader()
  try {
    for (let text = ''; ;) {
      const { done, value } = await reader.read()
      if (done) return
      const blocks = (text + value).split('\n\n')
      text = blocks.pop() ?? ''
      for (const block of blocks) {
        const [, event, data = ''] = /^event: (.*)\ndata: ([\s\S]*)$/.exec(block) ?? []
        if (event !== undefined) yield [event, JSON.parse(data)]
      }
    }
  } finally {
    // closes the connection if the caller stops early; rejects only with an error that the caller has got already
    reader.cancel().catch(() => {})
  }
}
