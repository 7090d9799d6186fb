// Runs a subcommand of the benchmark.

import { MissingError } from '../contestants/contestant.ts'

/** Reports wrong options and missing programs in a line, without a stack. */
export async function runCommand<Options extends object> (
  help: string,
  readOptions: () => Options | 'help',
  run: (options: Options) => Promise<void>
): Promise<void> {
  let options: Options | 'help' | undefined
  try {
    options = readOptions()
    if (options === 'help') console.log(help)
    else await run(options)
  } catch (err) {
    if (options !== undefined && !(err instanceof MissingError)) throw err
    console.error((err as Error).message)
    if (options === undefined) console.error('--help lists the options')
    process.exitCode = options === undefined ? 2 : 1
  }
}
