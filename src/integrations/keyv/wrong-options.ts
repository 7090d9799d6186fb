// Programs that were written for version 0.5 may pass options that it ignored, so those cause no error.

import { messageOf } from '../../base/errors.js'
import { warnOnce } from '../../util/warnings.js'

/** Runs a check of options, and turns its error into a warning. @param api - names what was given the options */
export function warnOfWrongOptions<T> (api: string, check: () => T): T | undefined {
  try {
    return check()
  } catch (err) {
    const message = `${api} ignores a wrong option: ${messageOf(err)}`
    warnOnce('GROUPCACHE_IGNORED_OPTION', message, api)
    return undefined
  }
}
