// What this process warns of.

import { settled } from './fake-clock.ts'

/**
 * @param kind - the code of the warnings that are meant, or their name: others may come from elsewhere meanwhile
 * @returns what was said while `work` ran
 */
export async function warningsOf (kind: string, work: () => unknown): Promise<string[]> {
  const said: string[] = []
  const listen = ({ name, code, message }: Error & { code?: string }): void => {
    if (name === kind || code === kind) said.push(message)
  }
  process.on('warning', listen)
  try {
    await work()
    // a warning is told of a tick later
    await settled()
  } finally {
    process.off('warning', listen)
  }
  return said
}
