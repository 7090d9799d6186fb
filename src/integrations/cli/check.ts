// The command `check`: says once whether the cluster is well, for scripts and probes.

import { CLIENT_FLAGS, clientOf } from './client.js'
import { CliError } from './command.js'
import { lines, plain } from './text.js'
import { LATE, NEW_FOR } from '../http-server/findings.js'
import type { Command } from './command.js'
import type { Look } from '../http-server/watch.js'

/**
 * How many looks, one a second, the check waits for. A member that has said nothing by then is frozen or cut off, and
 * the verdict says so.
 */
const MOST_LOOKS = 6
/** Milliseconds for the whole stream: the member that is asked may freeze, and a proxy may hold the stream back. */
const DEADLINE = 20_000
const WIDE = 100

export const check: Command = {
  name: 'check',
  args: [],
  summary:
    'Whether the whole cluster is well, what is wrong, and what to do. Exit code 0: it is; 1: it is not; 2: nobody could be asked.',
  details: 'It answers within a second, or after some seconds where a member is slow or does not answer.',
  flags: {
    ...CLIENT_FLAGS,
    lenient: { type: 'boolean', help: 'exit code 0 also when the cache works but something is off' }
  },
  async run (parsed, shell) {
    const client = await clientOf(parsed, shell)
    let looks = 0
    for await (const [event, data] of client.events('/v1/cluster', DEADLINE)) {
      if (event === 'failed') throw new CliError(`${client.url} has no figures: ${String(data)}`)
      if (event !== 'look') continue
      const look = data as Look
      if (++looks < MOST_LOOKS && look.members.some(member => isUnheard(member) || mayStandStill(member))) continue
      const { name, cluster, members, whole: { verdict, verdict: { level, title, reasons, help, story } } } = look
      if (parsed.flags.json === true) {
        shell.print(
          JSON.stringify({
            cluster,
            seenBy: name,
            ...verdict,
            members: members.map(({ name, state, findings }) => ({ name, state, findings }))
          })
        )
      } else {
        shell.print(`${title}: cluster ${plain(cluster)}, seen by ${plain(name)}`)
        for (const [i, reason] of reasons.entries()) {
          shell.print(
            lines(
              `- ${plain(reason)}.${help[i] === null || help[i] === undefined ? '' : ` ${help[i].advice}`}`,
              WIDE
            ).join('\n  ')
          )
        }
        shell.print(story)
      }
      return level === 'well' || (level === 'warn' && parsed.flags.lenient === true) ? 0 : 1
    }
    shell.signal.throwIfAborted()
    return 1
  }
}

/**
 * Whether a member's event loop was late in the last second. The verdict needs some seconds to tell whether that keeps
 * happening.
 */
function mayStandStill ({ figures, findings }: Look['members'][number]): boolean {
  return (
    figures !== undefined &&
    figures.delay > LATE &&
    figures.uptime >= NEW_FOR &&
    findings.every(({ level }) => level === 'note')
  )
}

/**
 * Whether a member is present, but has reported nothing yet. The verdict ignores a suspicion, and reports silence only
 * after some seconds.
 */
function isUnheard ({ state, figures, findings }: Look['members'][number]): boolean {
  return (
    figures === undefined &&
    (state === 'alive'
      ? findings.length === 0
      : state === 'suspect' && findings.every(({ level }) => level === 'note'))
  )
}
