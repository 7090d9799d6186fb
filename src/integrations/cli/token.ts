// Explains why a token is malformed.

import { CliError } from './cli-error.js'

/** Characters that no token has, by kind. The first that matches is named. */
const NOT_IN_TOKENS: ReadonlyArray<readonly [RegExp, string]> = [
  [/[\r\n]/, 'several lines'],
  [/[\p{Pi}\p{Pf}„‚]/u, 'typographic quotes'],
  [/["']/, 'quotes'],
  [/[\s\p{Cc}\p{Cf}]/u, 'whitespace or an invisible character'],
  [/[^\w.~+/=-]/, 'other characters']
]

/** Says why no server can have this token, without showing any of it; undefined = its characters are valid. */
export function problemOfToken (token = ''): string | undefined {
  const cause = NOT_IN_TOKENS.find(([pattern]) => pattern.test(token))?.[1]
  return cause === undefined ? undefined : `expected a token of letters, digits and -._~+/, got one with ${cause}`
}

/** @throws CliError */
export function checkToken (token?: string): void {
  const problem = problemOfToken(token)
  if (problem !== undefined) throw new CliError(`token: ${problem}`)
}
