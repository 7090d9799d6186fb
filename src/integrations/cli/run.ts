// The command line: finds the command, reads its flags, and turns what goes wrong into one line and an exit code.

import { parseArgs } from 'node:util'
import { VERSION } from '../../util/constants.js'
import { messageOf } from '../../api/errors.js'
import { CliError, helpOf, optionsOf } from './command.js'
import { check } from './check.js'
import { forget } from './forget.js'
import { members, owner, remove, status } from './look.js'
import { serve, store } from './serve.js'
import { top } from './top.js'
import type { Command, Parsed, Shell } from './command.js'

const COMMANDS: readonly Command[] = [serve, store, check, top, status, members, owner, remove, forget]

export interface MainShell extends Shell {
  readonly complain: (text: string) => void
}

/** @returns the exit code: 0 = done; 1 = it failed; 2 = a wrong command line, or nobody to ask */
export async function run (argv: readonly string[], shell: MainShell): Promise<number> {
  try {
    const [name, ...rest] = argv
    if (name === undefined || name === 'help' || name === '--help' || name === '-h') {
      shell.print(overview())
      return name === undefined ? 2 : 0
    }
    if (name === '--version' || name === '-v') {
      shell.print(VERSION)
      return 0
    }
    const command = COMMANDS.find(each => each.name === name)
    if (command === undefined) {
      throw new CliError(
        `unknown command ${JSON.stringify(name)}; there are ${COMMANDS.map(each => each.name).join(', ')}`
      )
    }
    const parsed = parse(command, rest)
    if (parsed.flags.help !== true) return await command.run(parsed, shell) ?? 0
    shell.print(helpOf(command))
    return 0
  } catch (err) {
    const { message, exitCode } = asCliError(err)
    shell.complain(`groupcache: ${message}`)
    return exitCode
  }
}

/** An option that the library refuses is a wrong command line, too. */
function asCliError (err: unknown): CliError {
  if (err instanceof CliError) return err
  return new CliError(messageOf(err), err instanceof Error && err.name === 'InvalidParametersError' ? 2 : 1)
}

/** @throws CliError */
function parse (command: Command, argv: string[]): Parsed {
  let parsed
  try {
    parsed = parseArgs({ args: argv, options: optionsOf(command.flags), allowPositionals: true })
  } catch (err) {
    throw new CliError(`${command.name}: ${(err as Error).message}`)
  }
  const { values, positionals } = parsed
  if (values.help !== true && positionals.length !== command.args.length) {
    throw new CliError(
      `${command.name}: expected ${command.args.length === 0 ? 'no arguments' : command.args.map(arg => `<${arg}>`).join(' ')}, got ${positionals.length}; see groupcache ${command.name} --help`
    )
  }
  return { flags: values as Parsed['flags'], args: positionals }
}

function overview (): string {
  return [
    'groupcache <command> [options]',
    '',
    ...COMMANDS.map(
      ({ name, args, summary }) => `  ${[name, ...args.map(arg => `<${arg}>`)].join(' ').padEnd(22)}${summary}`
    ),
    '',
    'groupcache <command> --help says more. groupcache --version says which one this is.'
  ].join('\n')
}
