// Reads the cluster's secret and the HTTP server's token, and explains why a token is malformed.

import { parseEnv } from 'node:util'
import { CliError } from './cli-error.js'
import { readBytes, unicodeText, windows1252Text } from './files.js'
import type { Parsed, Shell } from './command.js'

/**
 * A line of an env file. A bare secret may have `=` too, as base64 does. So the name has to look like a variable's,
 * or the value has to be long enough for a secret.
 */
const ASSIGNMENT = /^(?:export\s+)?(?:(?:[A-Z_]+|[a-z_]+|[A-Z\d]+_[A-Z\d_]+) *=(?!=)|[A-Za-z_]\w*=[^=].{7})/m
/** The last line of such a secret may look like an assignment. */
const WRAPPED_BASE64 = /^[A-Za-z\d+/]{60,}\r?\n/

/**
 * Reads the cluster's secret or the HTTP server's token. Takes it from the environment or a file, never from the
 * command line, which other users of a machine can read: the file of `--token-file`, else `GROUPCACHE_TOKEN`, else the
 * file of `GROUPCACHE_TOKEN_FILE`, else the file that a configuration names.
 *
 * @returns for a file: its secret; then, if it differs, the whole text, which version 0.1 takes for the secret
 * @throws CliError
 */
export async function secretsIn (
  name: 'token' | 'secret',
  flags: Parsed['flags'],
  env: Shell['env'],
  configured?: string
): Promise<string[]> {
  const variable = `GROUPCACHE_${name.toUpperCase()}`
  const flag = flags[`${name}-file`]
  const value = env[variable]
  if (typeof flag !== 'string' && value !== undefined && value !== '') return [value]
  const file = typeof flag === 'string' ? flag : env[`${variable}_FILE`] || configured
  // a file overrides an empty variable. Without a file the member must refuse it, and not start open to all
  if (file === undefined) return value === undefined ? [] : [value]
  const bytes = await readBytes(file, `${name}-file`)
  const asIs = bytes.toString().replace(/\r?\n$/, '')
  const text = unicodeText(bytes) ?? windows1252Text(bytes, file)
  const secret = text === undefined ? asIs.trim() : secretIn(text.trim(), variable)
  if (secret === undefined) throw new CliError(`--${name}-file: expected ${variable} among the variables in ${file}`)
  if (secret === '') throw new CliError(`--${name}-file: the ${name} in ${file} is empty`)
  return [...new Set([secret, asIs])]
}

/** Drops comment lines. Of an env file, returns `variable`, or else its only variable. */
function secretIn (text: string, variable: string): string | undefined {
  // a single word is a secret even if it begins with #
  const content = /[\s=]/.test(text) ? text.replaceAll(/^\s*#.*\s*/gm, '').trim() : text
  if (!ASSIGNMENT.test(content) || WRAPPED_BASE64.test(content)) return content
  const variables = parseEnv(content)
  const values = Object.values(variables)
  return variables[variable] ?? (values.length === 1 ? values[0] : undefined)
}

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
