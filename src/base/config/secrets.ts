// Reads the cluster's secret and the HTTP server's token.

import { InvalidParametersError } from '@libp2p/interface'
import { readBytes, unicodeText, windows1252Text } from './files.js'
import { variableOf, type Env, type FlagValues } from './flags.js'

/**
 * A variable of an env file. Its value is quoted, or ends with its line or at a `#`. Not `util.parseEnv`, whose results
 * differ between versions of Node.js.
 */
const ASSIGNMENT =
  /^\s*(?:export\s+)?([\w.-]+)[\t\p{Zs}]*=[\t\p{Zs}]*(?:(["'`])((?:(?!\2)[^])*)\2(?=\s*(?:#|$))|([^#\r\n]*))/gmu
/** What an env file has and a generated password lacks, though it may contain `=`. */
const ENV_FILE = [
  // the word `export`, a blank next to `=`, or a quoted value
  /^\s*(?:export\s.*=|\w+(?: +=|= +\S|=(["']).*\1(?:\s|$)))/m,
  // a name such as K8S_AUTH, cache_auth or CACHEAUTH
  /^\s*(?:[A-Z][A-Z\d]+(?:_[A-Z\d]{2,})+|[a-z]{3,}(?:_[a-z]{3,})+)\s*=/m,
  /^[A-Z]{6,}=(?!=)/,
  // a name that ends with a word for a secret
  /^\s*(?:\w*(?:secret|token|pass(?:word|phrase)?)|(?:\w+_)?(?:key|psk))\s*=/im,
  // a word, and a value in hex, base64 or words: a generator that uses `=` uses other symbols too
  /^(?:[A-Z]?[a-z]{3}|[A-Z]{3})\w*=[\w.+/-]{12,}=*(?:\s|$)/
]
const OWN_VARIABLE = /GROUPCACHE_(?:SECRET|TOKEN)/i

/**
 * Reads the cluster's secret or the HTTP server's token. Takes it from the environment or a file, never from the
 * command line, which other users of a machine can read: the file of `--token-file`, else `GROUPCACHE_TOKEN`, else the
 * file of `GROUPCACHE_TOKEN_FILE`, else the file that a configuration names.
 *
 * @returns for a file: its secret; then, if it differs, the whole text, for applications that read it as it is
 * @throws InvalidParametersError
 */
export function secretsIn (name: 'token' | 'secret', flags: FlagValues, env: Env, configured?: string): string[] {
  const variable = variableOf(name)
  const flag = flags[`${name}-file`]
  const value = env[variable]
  if (typeof flag !== 'string' && value !== undefined && value !== '') return [value]
  const file = typeof flag === 'string' ? flag : env[`${variable}_FILE`] || configured
  // a file overrides an empty variable. Without a file the member must refuse it, and not start open to all
  if (file === undefined) return value === undefined ? [] : [value]
  const what = file === env[`${variable}_FILE`] ? `${variable}_FILE` : `--${name}-file`
  const bytes = readBytes(file, what)
  const asIs = bytes.toString().replace(/\r?\n$/, '')
  const text = unicodeText(bytes) ?? windows1252Text(bytes, file)
  const secret = text === undefined ? asIs.trim() : secretIn(text.trim(), variable)
  if (secret === undefined) {
    throw new InvalidParametersError(`${what}: expected ${variable} among the variables in ${file}`)
  }
  if (secret === '') throw new InvalidParametersError(`${what}: the ${name} in ${file} is empty`)
  return [...new Set([secret, asIs])]
}

/**
 * Returns the text without its comment lines, unless it is an env file. Of that, returns `variable`; or else its only
 * variable, provided that the file mentions none of ours.
 */
function secretIn (text: string, variable: string): string | undefined {
  // a single word is a password even if it begins with #
  if (!/\s/.test(text) && !isEnvFile(text.replace(/^#+/, ''))) return text
  const content = text.replaceAll(/^\s*#.*\s*/gm, '').trim()
  const assignments = [...content.matchAll(ASSIGNMENT)]
  const mentionsOurs = OWN_VARIABLE.test(text)
  // under a comment that names our variable, any `NAME=value` is a variable. Base64 has `=` only at its end
  if (assignments.length < 2 && !isEnvFile(content) && !(mentionsOurs && /=[^=]/.test(content))) return content
  const isAnyName = assignments.length === 1 && !mentionsOurs
  const [, , quote, quoted, plain] = assignments.findLast(([, name]) => isAnyName || name === variable) ?? []
  return (quote === '"' ? quoted?.replaceAll('\\n', '\n') : quoted ?? plain?.trim())?.replaceAll('\r', '')
}

function isEnvFile (text: string): boolean {
  return [OWN_VARIABLE, ...ENV_FILE].some(sign => sign.test(text))
}
