// Nitro 3 replaces `{{VARIABLE}}` in the options of a mount when it creates the driver. The members start before that,
// so they need the same rules: `{{NAME:-default}}` if it is unset or empty, `{{NAME-default}}` if it is unset, and a
// backslash to escape.

import { InvalidParametersError } from '@libp2p/interface'

const PLACEHOLDER = /(\\*)(\{\{\s*([A-Z_a-z]\w*)\s*(?:(:?-)([^{}]*))?\}\})/g

/** The options that are known during the build. */
export function withoutPlaceholders<T extends object> (options: T): Partial<T> {
  const isKnown = ([, value]: [string, unknown]): boolean => typeof value !== 'string' || value.search(PLACEHOLDER) < 0
  return Object.fromEntries(Object.entries(options).filter(isKnown)) as Partial<T>
}

/** @throws InvalidParametersError for a variable that is not set and has no default */
export function withVariables<T extends object> (options: T): T {
  return Object.fromEntries(Object.entries(options).map(([option, value]: [string, unknown]) =>
    [option, typeof value === 'string' ? expanded(option, value) : value])) as T
}

function expanded (option: string, text: string): string {
  return text.replace(PLACEHOLDER, (_, ...parts: [string, string, string, string?, string?]) => {
    const [slashes, whole, name, rule, fallback] = parts
    const prefix = slashes.slice(0, Math.floor(slashes.length / 2))
    if (slashes.length % 2 === 1) return prefix + whole
    const given = process.env[name]
    const value = given === undefined || (given === '' && rule === ':-') ? fallback?.trim() : given
    if (value !== undefined) return prefix + value
    throw new InvalidParametersError(`${option}: expected the variable ${name}, which is not set`)
  })
}
