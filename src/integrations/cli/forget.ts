// The command that empties the folder in which values outlive a restart of everything.

import { forgetLeft } from '../internals.js'
import { CliError } from './command.js'
import { plain } from './text.js'
import type { Command } from './command.js'

export const forget: Command = {
  name: 'forget',
  args: ['folder'],
  summary: 'Deletes the values that processes left in a folder when they stopped, because the data has changed since.',
  details: 'To be run before they start again. Processes that run keep what they have in memory: remove it there.',
  flags: { json: { type: 'boolean', help: 'print JSON' } },
  async run ({ args, flags }, shell) {
    const [folder] = args as [string]
    const processes = await forgetLeft(folder).catch((err: unknown) => {
      const { code, message } = err as NodeJS.ErrnoException
      throw new CliError(`forget: ${message}`, code === 'ENOENT' || code === 'ENOTDIR' ? 2 : 1)
    })
    if (processes === undefined) {
      throw new CliError(
        `forget: expected the path that processes are given as \`folder\`, got ${plain(folder)}, which has other things and nothing of a cluster; nothing was deleted`,
        2
      )
    }
    shell.print(
      flags.json === true
        ? JSON.stringify({ folder, processes })
        : `${plain(folder)} has no values any more; ${processes} stopped ${processes === 1 ? 'process' : 'processes'} had left some`
    )
  }
}
