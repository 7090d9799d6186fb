// What the commands of the command line share: their flags and help, how they fail, and how they read files and
// secrets.

import { isUtf8 } from 'node:buffer'
import { readFile } from 'node:fs/promises'
import { parseEnv } from 'node:util'
import { warningOf } from '../../api/errors.js'
import type { ParseArgsConfig } from 'node:util'

type ParseArgsOptionsConfig = NonNullable<ParseArgsConfig['options']>

export interface Flag {
  readonly type: 'string' | 'boolean'
  readonly short?: string
  /** The flag may be repeated. */
  readonly multiple?: boolean
  /** Stands for the value in the help. */
  readonly value?: string
  readonly help: string
}

export interface Parsed {
  readonly flags: Readonly<Record<string, string | boolean | string[] | undefined>>
  readonly args: readonly string[]
}

/** Where a command writes, and what it may use of the process. Handed in, so that tests need no process. */
export interface Shell {
  readonly env: Readonly<Record<string, string | undefined>>
  readonly isTerminal: boolean
  /** Returns the terminal's current number of rows. */
  readonly rows?: () => number
  /**
   * Calls `listener` for each key that is pressed. Absent if there is no keyboard.
   * @returns a function that stops listening
   */
  readonly onKey?: ((listener: (key: string) => void) => () => void) | undefined
  readonly print: (text: string) => void
  /** Aborts when the command is told to end. */
  readonly signal: AbortSignal
}

export interface Command {
  readonly name: string
  /** The names of the positional arguments, as in `<group> <key>`. */
  readonly args: readonly string[]
  readonly summary: string
  /** Further paragraphs for the help. */
  readonly details?: string
  readonly flags: Readonly<Record<string, Flag>>
  /** @returns the exit code; nothing = 0 */
  run (parsed: Parsed, shell: Shell): Promise<number | void>
}

/** A failure in one line, with the exit code: 1 = the command was tried and failed; 2 = it could not be tried. */
export class CliError extends Error {
  override name = 'CliError'
  readonly exitCode: 1 | 2

  constructor (message: string, exitCode: 1 | 2 = 2) {
    super(message.replaceAll(/\s*\n\s*/g, ' '))
    this.exitCode = exitCode
  }
}

export function optionsOf (flags: Command['flags']): ParseArgsOptionsConfig {
  const options = Object.entries(flags).map(([name, { type, short, multiple }]) => [
    name,
    { type, multiple: multiple === true, ...(short === undefined ? {} : { short }) }
  ])
  return { ...Object.fromEntries(options) as ParseArgsOptionsConfig, help: { type: 'boolean', short: 'h' } }
}

export function helpOf ({ name, args, summary, details, flags }: Command): string {
  const lines = Object.entries(flags).map(
    ([flag, { short, value, help, multiple }]) =>
      [
        `  ${short === undefined ? '    ' : `-${short}, `}--${flag}${value === undefined ? '' : ` ${value}`}`,
        `${help}${multiple === true ? ' (may be repeated)' : ''}`
      ] as const
  )
  const width = Math.max(0, ...lines.map(([flag]) => flag.length)) + 2
  const usage = `groupcache ${[name, ...args.map(arg => `<${arg}>`)].join(' ')} [options]`
  return [
    usage,
    '',
    summary,
    ...(details === undefined ? [] : ['', details]),
    '',
    'Options:',
    ...lines.map(([flag, help]) => flag.padEnd(width) + help),
    '  -h, --help'.padEnd(width) + 'this text'
  ].join('\n')
}

/**
 * A line of an env file. A bare secret may have `=` too, as base64 does. So the name has to look like a variable's,
 * or the value has to be long enough for a secret.
 */
const ASSIGNMENT = /^(?:export\s+)?(?:(?:[A-Z_]+|[a-z_]+|[A-Z\d]+_[A-Z\d_]+) *=(?!=)|[A-Za-z_]\w*=[^=].{7})/m

/** @param what - the option that names the file @throws CliError */
export async function readText (file: string, what: string): Promise<string> {
  const bytes = await read(file, what)
  const text = decoded(bytes)
  if (text === undefined) {
    throw new CliError(
      `--${what}: ${file} is not UTF-8: save it as UTF-8, because older encodings read letters such as é in different ways`
    )
  }
  return text
}

/**
 * Reads the cluster's secret or a side door's token. Takes it from the environment or a file, never from the command
 * line, which other users of a machine can read: the file of `--token-file`, else `GROUPCACHE_TOKEN`, else the file of
 * `GROUPCACHE_TOKEN_FILE`, else the file that a configuration names.
 *
 * @returns for a file: its secret; then, if it differs, the whole text, which earlier releases take for the secret
 * @throws CliError
 */
export async function secretsIn (
  name: 'token' | 'secret',
  { flags }: Parsed,
  { env }: Shell,
  configured?: string
): Promise<string[]> {
  const variable = `GROUPCACHE_${name.toUpperCase()}`
  const flag = flags[`${name}-file`]
  const value = env[variable]
  if (typeof flag !== 'string' && value !== undefined && value !== '') return [value]
  const file = typeof flag === 'string' ? flag : env[`${variable}_FILE`] || configured
  // an empty variable gives way to a file, but not to nothing: a member must refuse it, and not start open to all
  if (file === undefined) return value === undefined ? [] : [value]
  const bytes = await read(file, `${name}-file`)
  const asIs = bytes.toString().replace(/\r?\n$/, '')
  const text = decoded(bytes) ?? westernText(bytes, file)
  const secret = text === undefined ? asIs.trim() : secretIn(text.trim(), variable)
  if (secret === undefined) throw new CliError(`--${name}-file: expected ${variable} among the variables in ${file}`)
  if (secret === '') throw new CliError(`--${name}-file: the ${name} in ${file} is empty`)
  return [...new Set([secret, asIs])]
}

/** Reads a text without its comment lines: of an env file `variable`, or else its only variable, if it has one. */
function secretIn (text: string, variable: string): string | undefined {
  // a single word is a secret even if it begins with #
  const content = /[\s=]/.test(text) ? text.replaceAll(/^\s*#.*\s*/gm, '').trim() : text
  if (!ASSIGNMENT.test(content)) return content
  const variables = parseEnv(content)
  const values = Object.values(variables)
  return variables[variable] ?? (values.length === 1 ? values[0] : undefined)
}

/** Characters that no token has, by kind. The first that fits is named. */
const NOT_IN_TOKENS: ReadonlyArray<readonly [RegExp, string]> = [
  [/[\r\n]/, 'several lines'],
  [/[\p{Pi}\p{Pf}„‚]/u, 'typographic quotes'],
  [/["']/, 'quotes'],
  [/[\s\p{Cc}\p{Cf}]/u, 'a blank or an invisible character'],
  [/[^\w.~+/=-]/, 'other characters']
]

/** Says why no side door can have this token, without showing any of it; undefined = its characters are right. */
export function faultOfToken (token: string): string | undefined {
  const cause = NOT_IN_TOKENS.find(([pattern]) => pattern.test(token))?.[1]
  return cause === undefined ? undefined : `expected a token of letters, digits and -._~+/, got one with ${cause}`
}

async function read (file: string, what: string): Promise<Buffer> {
  try {
    return await readFile(file)
  } catch (err) {
    throw new CliError(`--${what}: ${(err as Error).message}`)
  }
}

/** The text of a file in UTF-8 or UTF-16; undefined for any other encoding. */
function decoded (bytes: Buffer): string | undefined {
  const [first, second] = bytes
  const isUtf16 =
    (first === 0xff && second === 0xfe) ||
    (first === 0xfe && second === 0xff) ||
    (bytes.length % 2 === 0 && (first === 0) !== (second === 0))
  if (isUtf16) return new TextDecoder(first === 0xfe || first === 0 ? 'utf-16be' : 'utf-16le').decode(bytes)
  return isUtf8(bytes) ? new TextDecoder().decode(bytes) : undefined
}

/**
 * The characters of Windows-1252 from 0x80 to 0x9f. The TextDecoder of Node.js 20 gives control characters there, and
 * members that share a secret may run on different versions.
 */
const WINDOWS_1252 = '€\u0081‚ƒ„…†‡ˆ‰Š‹Œ\u008dŽ\u008f\u0090‘’“”•–—˜™š›œ\u009džŸ'

/**
 * Decodes Windows-1252, which older Windows programs write; undefined if control characters show that the bytes are not
 * text.
 */
function westernText (bytes: Buffer, file: string): string | undefined {
  const text = bytes
    .toString('latin1')
    .replace(/[\u0080-\u009f]/g, letter => WINDOWS_1252[letter.charCodeAt(0) - 0x80] as string)
  if (/[^\P{Cc}\t\r\n]/u.test(text)) return undefined
  process.emitWarning(
    `${file} is not UTF-8, and is read as Windows-1252. Members that read it otherwise do not find this one: save it as UTF-8`,
    warningOf('GROUPCACHE_ENCODING')
  )
  return text
}
