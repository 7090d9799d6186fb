// The commands that ask the side door of a running member once: status, members, owner, remove.

import { CLIENT_FLAGS, clientOf } from './client.js'
import { percent, plain, size, table, time } from './text.js'
import type { Command } from './command.js'
import type { MemberView } from '../http-server/board.js'

export const status: Command = {
  name: 'status',
  args: [],
  summary: 'Whether a member is well, what it holds, and how its groups do.',
  flags: CLIENT_FLAGS,
  async run (parsed, shell) {
    const { status: found } = await clientOf(parsed, shell)
    if (parsed.flags.json === true) return shell.print(JSON.stringify(found))
    const { cluster, members, connections, uptime, memory, groups } = found
    shell.print(
      `member ${nameOf(found)} of cluster ${plain(cluster)}, up for ${time(uptime)}: sees ${members} ${members === 1 ? 'member' : 'members'}, connected to ${connections}; ${size(memory.cached)} cached, ${size(memory.rss)} in all`
    )
    shell.print(
      table(
        ['group', 'gets', 'own memory', 'loads', 'failed', 'values', 'bytes', 'copies', 'bytes'],
        Object.entries(groups).map(
          ([group, { gets, mainHits, hotHits, loads, loadErrors, items, bytes, hotItems, hotBytes }]) => [
            group,
            gets,
            gets === 0 ? '–' : percent((mainHits + hotHits) / gets),
            loads,
            loadErrors,
            items,
            size(bytes),
            hotItems,
            size(hotBytes)
          ]
        )
      )
    )
  }
}

export const members: Command = {
  name: 'members',
  args: [],
  summary: 'The members that a member sees, with their shares of the keys, and those that have gone lately.',
  flags: CLIENT_FLAGS,
  async run (parsed, shell) {
    const client = await clientOf(parsed, shell)
    const { members } = await client.get<{ members: MemberView[] }>('/v1/members')
    if (parsed.flags.json === true) return shell.print(JSON.stringify(members))
    shell.print(
      table(
        ['name', 'state', 'keys', 'for', 'weight', 'address'],
        members.map(member => {
          const {
            self,
            state,
            share,
            since,
            weight,
            multiaddrs: [address = '–']
          } = member
          return [
            nameOf(member) + (self ? ' *' : ''),
            state,
            percent(share),
            time(since),
            weight,
            address.replace(/\/p2p\/\w+$/, '')
          ]
        })
      )
    )
  }
}

interface NamedMember {
  name: string
  displayName?: string
  peerId: string
}
interface Owned {
  owner: NamedMember
  successor: NamedMember | null
  cachedAt: Array<NamedMember & { where: string }>
  unknown: NamedMember[]
}

/** The side doors of earlier releases send no `displayName`. */
function nameOf ({ name, displayName = name }: NamedMember): string {
  return plain(displayName)
}

export const owner: Command = {
  name: 'owner',
  args: ['group', 'key'],
  summary: 'Who owns a key, who would take its place, and which members have it in memory. Loads nothing.',
  flags: CLIENT_FLAGS,
  async run (parsed, shell) {
    const [group, key] = parsed.args as [string, string]
    const client = await clientOf(parsed, shell)
    const found = await client.get<Owned>(`/v1/${encodeURIComponent(group)}:owner?key=${encodeURIComponent(key)}`)
    if (parsed.flags.json === true) return shell.print(JSON.stringify(found))
    const places = found.cachedAt.map(member => `${nameOf(member)} (${member.where})`).join(', ')
    shell.print(
      [
        `owner      ${nameOf(found.owner)}  ${found.owner.peerId}`,
        `then       ${found.successor === null ? 'nobody else' : `${nameOf(found.successor)}  ${found.successor.peerId}`}`,
        `in memory  ${places === '' ? 'nowhere' : places}`,
        ...(found.unknown.length === 0 ? [] : [`no answer  ${found.unknown.map(nameOf).join(', ')}`])
      ].join('\n')
    )
  }
}

export const remove: Command = {
  name: 'remove',
  args: ['group', 'key'],
  summary: 'Removes a key at all members: when the command ends, nobody answers with what there was.',
  flags: CLIENT_FLAGS,
  async run (parsed, shell) {
    const [group, key] = parsed.args as [string, string]
    const client = await clientOf(parsed, shell)
    await client.delete(`/v1/${encodeURIComponent(group)}:key?key=${encodeURIComponent(key)}`)
    shell.print(
      parsed.flags.json === true
        ? JSON.stringify({ removed: true, group, key })
        : `removed ${plain(key)} of ${plain(group)}`
    )
  }
}
