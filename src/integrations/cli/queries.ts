// The commands that send one request to a running member: status, members, owner, remove.

import { NONE, duration, percent, plural, size } from '../http-server/page/format.js'
import { CLIENT_FLAGS, clientOf } from './client.js'
import { escaped, table } from './terminal.js'
import type { MemberView } from '../http-server/dashboard/snapshot.js'
import type { Command } from './command.js'

/** A command that asks for a result, and prints it as JSON or as lines for people. */
function query<T> (
  command: Pick<Command, 'name' | 'args' | 'summary'>,
  ask: (client: Awaited<ReturnType<typeof clientOf>>, ...args: string[]) => T | Promise<T>,
  linesOf: (result: T) => string[]
): Command {
  return {
    ...command,
    flags: CLIENT_FLAGS,
    async run (parsed, shell) {
      const result = await ask(await clientOf(parsed, shell), ...parsed.args)
      shell.print(parsed.flags.json === true ? JSON.stringify(result) : linesOf(result).join('\n'))
    }
  }
}

export const status = query(
  { name: 'status', args: [], summary: "Shows a member's state, its memory and the counts of its groups." },
  client => client.status,
  ({ cluster, members, connections, uptime, memory, groups, ...member }) => [
    `member ${nameOf(member)} of cluster ${escaped(cluster)}, up for ${duration(uptime)}: ` +
      `sees ${plural(members, 'member')}, connected to ${connections}; ` +
      `${size(memory.cached)} cached, ${size(memory.rss)} RSS`,
    table(
      ['group', 'gets', 'local hits', 'loads', 'failed', 'values', 'bytes', 'copies', 'bytes'],
      Object.entries(groups).map(
        ([name, { gets, mainHits, hotHits, loads, loadErrors, items, bytes, hotItems, hotBytes }]) => [
          name,
          gets,
          percent((mainHits + hotHits) / gets),
          loads,
          loadErrors,
          items,
          size(bytes),
          hotItems,
          size(hotBytes)
        ]
      )
    )
  ]
)

export const members = query(
  {
    name: 'members',
    args: [],
    summary: 'Lists the members with their shares of the keys, and those that left recently.'
  },
  async client => (await client.get<{ members: MemberView[] }>('/v1/members')).members,
  all => [table(['name', 'state', 'keys', 'for', 'weight', 'address'], all.map(member => [
    nameOf(member) + (member.self ? ' *' : ''),
    member.state,
    percent(member.share),
    duration(member.since),
    member.weight,
    member.multiaddrs[0]?.replace(/\/p2p\/\w+$/, '') ?? NONE
  ]))]
)

interface NamedMember { name: string, displayName?: string, peerId: string }
interface KeyLocation {
  owner: NamedMember
  successor: NamedMember | null
  cachedAt: Array<NamedMember & { where: string }>
  unknown: NamedMember[]
}

export const owner = query(
  {
    name: 'owner',
    args: ['group', 'key'],
    summary: "Shows a key's owner and its successor, and which members have the key in memory. Loads nothing."
  },
  (client, group, key) => client.get<KeyLocation>(pathOf(group, 'owner', key)),
  ({ owner, successor, cachedAt, unknown }) => [
    `owner      ${nameOf(owner)}  ${owner.peerId}`,
    `successor  ${successor === null ? 'none' : `${nameOf(successor)}  ${successor.peerId}`}`,
    `in memory  ${cachedAt.map(member => `${nameOf(member)} (${member.where})`).join(', ') || 'nowhere'}`,
    ...unknown.length === 0 ? [] : [`no answer  ${unknown.map(nameOf).join(', ')}`]
  ]
)

export const remove = query(
  {
    name: 'remove',
    args: ['group', 'key'],
    summary: 'Removes a key from all members. Afterwards none serves the old value.'
  },
  async (client, group, key) => {
    await client.delete(pathOf(group, 'key', key))
    return { removed: true, group, key }
  },
  ({ group, key }) => [`removed ${escaped(key)} of ${escaped(group)}`]
)

function pathOf (group: string, operation: string, key: string): string {
  return `/v1/${encodeURIComponent(group)}:${operation}?key=${encodeURIComponent(key)}`
}

/** Members of version 0.1 send no `displayName`. */
function nameOf ({ name, displayName = name }: NamedMember): string {
  return escaped(displayName)
}
