// The options of `serve` and `store` from all their sources: flags, else the environment, else a JSON file.

import { getNodeValue, parseTree, printParseErrorCode, type ParseError } from 'jsonc-parser'
import { DURATION_UNITS, SIZE_UNITS, parseQuantity, type Units } from '../../util/units.js'
import { CliError } from './cli-error.js'
import { readBytes, unicodeText } from './files.js'
import type { Parsed, Shell } from './command.js'

/** Some countries write one as 1.000, and others a thousand. */
const AMBIGUOUS_NUMBER = /^\s*\d{1,3}([.,]\d{3})+\s*$/

/** Each method returns undefined for an option that is not set, and throws CliError for one of the wrong type. */
export class Config {
  readonly #sources: Array<Record<string, unknown>>

  /** @param sources - in order of precedence */
  constructor (...sources: Array<Record<string, unknown>>) {
    this.#sources = sources
  }

  string (name: string): string | undefined {
    return this.#read(name, 'a string', value => typeof value === 'string' ? value : undefined)
  }

  /** Flags and the environment have only strings, so a number may be one. Without a unit, its factor is 1. */
  number (name: string, units?: Units, expected = 'a number'): number | undefined {
    return this.#read(name, expected, value => {
      if (typeof value !== 'string') return typeof value === 'number' ? value : undefined
      const isPlain = value.trim() !== '' && !AMBIGUOUS_NUMBER.test(value) && !Number.isNaN(Number(value))
      return parseQuantity(value, units) ?? (isPlain ? Number(value) : undefined)
    })
  }

  duration (name: string): number | undefined {
    return this.number(name, DURATION_UNITS, 'milliseconds, or a time such as 30s')
  }

  size (name: string): number | undefined {
    return this.number(name, SIZE_UNITS, 'bytes, or a size such as 64MB')
  }

  boolean (name: string): boolean | undefined {
    return this.#read(name, 'true or false', value => {
      if (typeof value === 'string' && /^(true|false)$/i.test(value)) return value.toLowerCase() === 'true'
      return typeof value === 'boolean' ? value : undefined
    })
  }

  /** @param split - splits a string into the items of the list */
  list (name: string, split = (text: string) => text.split(',')): string[] | undefined {
    return this.#read(name, 'a list of strings', value => {
      if (typeof value === 'string') return split(value).map(item => item.trim()).filter(Boolean)
      return Array.isArray(value) && value.every(item => typeof item === 'string') ? value : undefined
    })
  }

  /** @param parse - returns undefined for a value of the wrong type */
  #read<T> (name: string, expected: string, parse: (value: unknown) => T | undefined): T | undefined {
    // in JSON, null leaves an option unset
    const value = this.#sources.find(source => (source[name] ?? null) !== null)?.[name]
    if (value === undefined) return undefined
    const parsed = parse(value)
    if (parsed === undefined) throw new CliError(`${name}: expected ${expected}, got ${JSON.stringify(value)}`)
    return parsed
  }
}

/**
 * `GROUPCACHE_HTTP_PORT` is `http-port`. Kubernetes sets that variable too, to `tcp://10.0.0.7:4580` for a service
 * `groupcache-http`; such a value is ignored.
 */
export function fromEnvironment (env: Shell['env'], names: string[]): Parsed['flags'] {
  return Object.fromEntries(names.map(name => {
    const value = env[`GROUPCACHE_${name.toUpperCase().replaceAll('-', '_')}`] ?? ''
    return [name, value === '' || (name === 'http-port' && /^(tcp|udp|sctp):/.test(value)) ? undefined : value]
  }))
}

/** @throws CliError */
export async function fromFile (file: string, names: string[]): Promise<Record<string, unknown>> {
  const text = unicodeText(await readBytes(file, 'config'))
  if (text === undefined) {
    throw new CliError(`--config: ${file} is not UTF-8: save it as UTF-8, because older encodings are ambiguous`)
  }
  if (text.trim() === '') throw new CliError(`--config: ${file} is empty`)
  const options = parseJson(text, file)
  if (options === null || typeof options !== 'object' || Array.isArray(options)) {
    throw new CliError('--config: expected a JSON object')
  }
  const unknown = Object.keys(options)
    .filter(name => !names.includes(name))
    .map(name => JSON.stringify(name))
  if (unknown.length > 0) {
    throw new CliError(`--config: unknown ${unknown.join(', ')}; the options are ${names.join(', ')}`)
  }
  return options as Record<string, unknown>
}

/** Accepts comments and trailing commas, which people know from other programs' config files. @throws CliError */
function parseJson (text: string, file: string): unknown {
  const errors: ParseError[] = []
  const tree = parseTree(text, errors, { allowTrailingComma: true })
  const [first] = errors
  if (first === undefined) return tree && getNodeValue(tree)
  // turns 'CommaExpected' into 'comma expected'
  const problem = printParseErrorCode(first.error).replaceAll(/\B[A-Z]/g, ' $&').toLowerCase()
  const line = text.slice(0, first.offset).split('\n').length
  throw new CliError(`--config: ${file} is not JSON: ${problem} in line ${line}, at position ${first.offset}`)
}
