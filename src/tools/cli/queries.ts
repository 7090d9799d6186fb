// The commands that query or change the cache through a running member.

import { escaped } from '../../cache/runtime/data/text.ts'
import { bodyAsJson } from '../http/envelope.ts'
import { MAX_LISTED_KEYS, type KeyInspection, type KeyLocation, type NamedMember } from '../http/inspection.ts'
import { pathOf } from '../http/page/events.ts'
import { NONE, duration, percent, plural, size, whyMissing } from '../http/page/format.ts'
import { CliError } from './cli-error.ts'
import { CLIENT_FLAGS, clientOf, type Client } from './client.ts'
import { checkQuotes, findTagged, hasKey, hasTag, locateKey } from './lookups.ts'
import { jsonOf, table } from './terminal.ts'
import type { MemberView } from '../http/dashboard/snapshot.ts'
import type { Command, Parsed } from './command.ts'

const CALL_KEYS = 'The key of a memoized function is its arguments as JSON, such as 7 or \'"ada"\'.'
const HIDDEN_KEY = "(hidden: see the server's options groups and showValues)"

/** A command that asks for a result, and prints it as JSON or as lines for people. */
function query<T> (
  command: Omit<Command, 'flags' | 'run'> & Partial<Pick<Command, 'flags'>>,
  ask: (client: Awaited<ReturnType<typeof clientOf>>, parsed: Parsed) => T | Promise<T>,
  linesOf: (result: T, parsed: Parsed) => string[]
): Command {
  return {
    flags: CLIENT_FLAGS,
    ...command,
    async run (parsed, shell) {
      const result = await ask(await clientOf(parsed, shell), parsed)
      const lines = parsed.flags.json === true ? [jsonOf(result)] : linesOf(result, parsed)
      if (lines.length > 0) shell.print(lines.join('\n'))
    }
  }
}

async function membersOf (client: Client): Promise<MemberView[]> {
  return (await client.get<{ members: MemberView[] }>('v1/members')).members
}

/** The running members of each release. Those without one, such as stores, are left out. */
function releasesOf (all: readonly MemberView[]): Array<{ release: string, members: string[] }> {
  const running = all.filter(({ release, state }) => release !== undefined && state !== 'dead' && state !== 'left')
  return Array.from(Map.groupBy(running, ({ release }) => release as string), ([release, members]) =>
    ({ release, members: members.map(({ displayName }) => displayName) }))
}

export const status = query(
  { name: 'status', summary: "Shows a member's state, memory and groups, and each member's release." },
  async client => {
    const all = await membersOf(client)
    const withoutMailbox = all.filter(({ lacksMailbox }) => lacksMailbox).map(({ displayName }) => displayName)
    return { ...client.status, releases: releasesOf(all), withoutMailbox }
  },
  ({ cluster, members, connections, uptime, memory, groups, feeds = [], releases, withoutMailbox, ...member }) => [
    `member ${nameOf(member)} of cluster ${escaped(cluster)}, up for ${duration(uptime)}: ` +
      `sees ${plural(members, 'member')}, connected to ${connections}; ` +
      `${size(memory.cached)} cached, ${size(memory.rss)} RSS`,
    ...releases.map(({ release, members }) => `release ${escaped(release)}: ${members.map(escaped).join(', ')}`),
    ...withoutMailbox.map(name =>
      `no mailbox connection: ${escaped(name)} delays writes while its event loop is blocked`),
    ...feeds.map(({ name, state, lag, role, problem }) =>
      `feed of ${escaped(name)}: ${state}, lag ${duration(lag)}, ${role === 'none' ? 'not a listener' : role}` +
      (problem === undefined ? '' : `; ${escaped(problem)}`)),
    table(
      ['group', 'gets', 'local hits', 'loads', 'failed', 'values', 'bytes', 'local copies', 'bytes'],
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
    summary: 'Lists the members with their shares of the keys, and those that left recently.'
  },
  membersOf,
  all => [table(['name', 'state', 'keys', 'for', 'weight', 'address'], all.map(member => [
    nameOf(member) + (member.self ? ' *' : ''),
    stateOf(member),
    percent(member.share),
    duration(member.since),
    member.pendingWeight ?? member.weight,
    member.multiaddrs[0]?.replace(/\/p2p\/\w+$/, '') ?? NONE
  ]))]
)

function stateOf ({ state, enabled, pendingWeight }: MemberView): string {
  if (state !== 'alive') return state
  return !enabled ? 'caching off' : pendingWeight === undefined ? state : 'waiting for keys'
}

export const owner = query(
  {
    name: 'owner',
    args: '<group> <key>',
    summary: "Shows a key's owner and its successor, and which members have the key in memory. Loads nothing."
  },
  (client, { args }) => locateKey(client, 'owner', args),
  (location, parsed) => [...keyLines(location, parsed), ...locationLines(location)]
)

/** Shows the key if it was found in another spelling. */
function keyLines ({ key }: KeyLocation, { args: [, typed] }: Parsed): string[] {
  return key === typed ? [] : [`key        ${escaped(key)}`]
}

function locationLines ({ owner, successor, cachedAt, unknown }: KeyLocation): string[] {
  return [
    `owner      ${nameOf(owner)}  ${owner.peerId}`,
    `successor  ${successor === null ? 'none' : `${nameOf(successor)}  ${successor.peerId}`}`,
    `in memory  ${cachedAt.map(member => `${nameOf(member)} (${member.where})`).join(', ') || 'nowhere'}`,
    ...unknown.length === 0 ? [] : [`no answer  ${unknown.map(nameOf).join(', ')}`]
  ]
}

export const inspect = query(
  {
    name: 'inspect',
    args: '<group> <key>',
    summary: "Shows a value's tags, age, size and members, or why it is missing. Loads nothing.",
    details: CALL_KEYS
  },
  (client, { args }) => locateKey<KeyInspection>(client, 'look', args),
  ({ held, missing, value, ...location }, parsed) => [
    ...keyLines(location, parsed),
    ...held === null ? [`missing    ${escaped(whyMissing(missing))}`] : heldLines(held),
    ...locationLines(location),
    ...typeof value?.text === 'string' ? [`value      ${escaped(value.text)}${value.isWhole ? '' : '…'}`] : []
  ]
)

function heldLines (
  { tags, age, ttl, bytes, version, builtFrom = [] }: NonNullable<KeyInspection['held']>
): string[] {
  const freshness = ttl === null ? 'never expires' : ttl > 0 ? `expires in ${duration(ttl)}` : 'expired'
  return [
    `tags       ${tags.map(jsonOf).join(', ') || 'none'}`,
    `age        ${duration(age)}, ${freshness}`,
    `size       ${size(bytes)}`,
    ...version === undefined ? [] : [`version    ${escaped(version)}`],
    ...builtFrom.length === 0 ? [] : [`built from ${builtFrom.map(jsonOf).join(', ')}`]
  ]
}

export const get: Command = {
  name: 'get',
  args: '<group> <key>',
  summary: 'Prints the value of a key. As any get does, it loads a value that is not cached.',
  details: `A pipe or a file gets the exact bytes. Exit code 1: the key has no value.\n${CALL_KEYS}`,
  flags: CLIENT_FLAGS,
  async run (parsed, shell) {
    const [group = '', key = ''] = parsed.args
    const client = await clientOf(parsed, shell)
    const response = await client.request(pathOf(group, 'key', { key })).catch(async (err: unknown) => {
      if (err instanceof CliError && err.exitCode === 1) await checkQuotes(client, group, key)
      throw err
    })
    const bytes = Buffer.from(await response.arrayBuffer())
    if (!response.ok) throw new CliError(`the key has no value: status ${response.status}`, 1)
    const contentType = response.headers.get('content-type')
    if (parsed.flags.json === true) shell.print(jsonOf({ group, key, contentType, ...bodyAsJson(bytes) }))
    else shell.print(shell.isTerminal ? bytes.toString().replaceAll(/[^\n\t]+/g, escaped) : bytes)
  }
}

export const keys = query(
  {
    name: 'keys',
    args: '<group> [prefix]',
    argsWith: ({ tag }) => tag === undefined ? undefined : '[group] [prefix]',
    summary: 'Lists the cached keys of a group at all members, or with --tag those that have a tag.',
    details: 'groupcache keys --tag TAG searches all groups, and prints the group before each key.',
    flags: { tag: { value: 'TAG', help: 'list only the values that have this tag' }, ...CLIENT_FLAGS }
  },
  async (client, { args: [group, prefix = ''], flags: { tag } }) => {
    const search = { prefix, limit: String(MAX_LISTED_KEYS) }
    const found = typeof tag === 'string'
      ? await findTagged(client, group, { ...search, tag })
      : await client.get<{ keys: string[], hasMore: boolean }>(pathOf(group as string, 'keys', search))
    // a script would take a part of the keys for all of them
    if (found.hasMore) throw new CliError(`more than ${plural(MAX_LISTED_KEYS, 'key')} match: give a longer prefix`, 1)
    if ('keys' in found) return found.keys
    if (found.unknown.length > 0) {
      throw new CliError(`these members did not answer: ${found.unknown.join(', ')}`, 1)
    }
    return group === undefined ? found.values : found.values.map(({ key }) => key)
  },
  all => all.map(each => each === null || typeof each === 'string'
    ? escaped(each ?? HIDDEN_KEY)
    : `${escaped(each.group)}\t${escaped(each.key ?? HIDDEN_KEY)}`)
)

export const remove = query(
  {
    name: 'remove',
    args: '<group> <key>',
    argsWith: ({ tag }) => tag === undefined ? undefined : '[group]',
    summary: 'Removes a key, or with --tag all values that have a tag. Afterwards no member serves them.',
    details: 'groupcache remove --tag TAG [group] removes the tag from all groups, or from the one that is named.',
    flags: { tag: { multiple: true, value: 'TAG', help: 'remove by this tag instead of a key' }, ...CLIENT_FLAGS }
  },
  async (client, { args: [group, key], flags }) => {
    const tags = flags.tag as string[] | undefined
    // a removal does not report what it has removed
    const found = await Promise.all(
      tags?.map(tag => hasTag(client, group, tag)) ?? [hasKey(client, group as string, key as string)]
    )
    if (key !== undefined) await client.request(pathOf(group as string, 'key', { key }), { method: 'DELETE' })
    for (const tag of tags ?? []) {
      const path = group === undefined ? 'v1/removeByTag' : pathOf(group, 'removeByTag')
      await client.request(path, { method: 'POST', body: JSON.stringify({ tag }) })
    }
    return { removed: true, group, key, tags, notFound: (tags ?? [key]).filter((_, i) => found[i] === false) }
  },
  ({ group, key, tags, notFound }) => {
    const ofTags = tags?.map(tag => notFound.includes(tag)
      ? `found nothing with tag ${tag} in ${group ?? 'any group'}`
      : `removed tag ${tag} from ${group ?? 'every group'}`)
    return (ofTags ?? [`${notFound.length > 0 ? 'found nothing for' : 'removed'} ${key} of ${group}`]).map(escaped)
  }
)

export const clear = query(
  {
    name: 'clear',
    args: '<group>',
    argsWith: ({ all }) => all === true ? 'no arguments' : undefined,
    summary: 'Removes all values of a group, or with --all of every group. Afterwards no member serves them.',
    flags: { all: { help: 'empty every group, also those that the server does not serve' }, ...CLIENT_FLAGS }
  },
  async (client, { args: [group] }) => {
    await client.request(group === undefined ? 'v1/clear' : pathOf(group, 'clear'), { method: 'POST' })
    return { cleared: true, group }
  },
  ({ group }) => [`cleared ${escaped(group ?? 'every group')}`]
)

function nameOf ({ displayName }: NamedMember): string {
  return escaped(displayName)
}
