// libp2p makes some ten loggers for each connection and stream, and asks the system each time whether standard error is a terminal. Nearly all of them
// never write. This wrapper creates each of libp2p's loggers only when it has something to write.

import { enabled, logger } from '@libp2p/logger'
import type { ComponentLogger, Logger } from '@libp2p/interface'

export const leanLogger: ComponentLogger = { forComponent: lean }

function lean (name: string): Logger {
  let full: Logger | undefined
  const whole = (): Logger => {
    full ??= logger(name)
    return full
  }
  const log = (format: unknown, ...args: unknown[]): void => { if (enabled(name)) whole()(format, ...args) }
  log.error = (format: unknown, ...args: unknown[]): void => { if (enabled(`${name}:error`)) whole().error(format, ...args) }
  log.trace = (format: unknown, ...args: unknown[]): void => { if (enabled(`${name}:trace`)) whole().trace(format, ...args) }
  log.newScope = (scope: string): Logger => lean(`${name}:${scope}`)
  return Object.defineProperty(log, 'enabled', { get: () => enabled(name) }) as unknown as Logger
}
