// Reads server-sent events. An EventSource could not send a token.

/** Yields the name and data of each event until the stream ends. A caller that stops early closes the connection. */
export async function * readEvents ({ body }: Response): AsyncGenerator<[string, unknown]> {
  let text = ''
  for await (const chunk of body?.pipeThrough(new TextDecoderStream()) ?? []) {
    const blocks = (text + chunk).split('\n\n')
    text = blocks.pop() ?? ''
    for (const block of blocks) {
      const [, event, data = ''] = /^event: (.*)\ndata: ([\s\S]*)$/.exec(block) ?? []
      if (event !== undefined) yield [event, JSON.parse(data)]
    }
  }
}
