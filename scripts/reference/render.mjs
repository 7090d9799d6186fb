// Writes one page of the outline as Markdown.

import { ReflectionKind, makeRecursiveVisitor } from 'typedoc'
import { commentsOf, inlineOptionsOf, signaturesOf, tagsOf } from './outline.mjs'

const NOTICE = '<!-- Generated from the doc comments in src/. Change those, and run: npm run docs:api -- --write -->'
/** A section with more entries, or a page with more sections, begins with a list of them. */
const MAX_UNLISTED = 4
/** A longer signature gets a line for each parameter. */
const MAX_COLUMNS = 100
/** A default that begins with a value, such as `1_000`, `'owner'` or `[mdns()]`. */
const LITERAL = /^(?:[\d_]+|'[^']*'|true|false|Infinity|\w+\(\)|\[.*\]|\{.*\})(?=$|[,:;]| under )/
/** Code, a link, the path of a guide, or the name of an error. */
const SPECIAL = /`[^`]*`|\[[^\]]*\]\([^)]*\)|\bdocs\/([\w/-]+\.md)(#[\w-]+)?|\b[A-Z]\w+Error\b/g

const blocks = (...parts) => parts.flat(Infinity).filter(Boolean).join('\n\n')
/** Overloads repeat what their comments have in common. */
const unique = texts => [...new Set(texts)]
const fenced = (language, code) => `\`\`\`${language}\n${code}\n\`\`\``
const capitalized = text => text.replace(/^[a-z]/, letter => letter.toUpperCase())
const table = (head, rows) => [head, head.map(() => '---'), ...rows]
  .map(row => `| ${row.map(cell => cell.replaceAll('|', '\\|').replace(/\n+/g, ' ')).join(' | ')} |`).join('\n')

// ---- code ----

/** TypeDoc's own text of a function type lacks `...` and `new`. @param isPart - of a union or an array type */
function codeOf (type, isPart = false) {
  const enclosed = code => isPart ? `(${code})` : code
  if (type.type === 'union') return enclosed(type.types.map(part => codeOf(part, true)).join(' | '))
  if (type.type === 'typeOperator') return `${type.operator} ${codeOf(type.target)}`
  if (type.type === 'array') return `${codeOf(type.elementType, true)}[]`
  if (type.declaration?.signatures !== undefined) return enclosed(functionTypeOf(type.declaration.signatures[0]))
  return type.toString().replaceAll('"', "'")
}

/** Any optional member may be undefined, so that is left out. */
function typeOf (declaration) {
  if (declaration.kindOf(ReflectionKind.Method)) return functionTypeOf(declaration.signatures[0])
  const { type } = declaration.getSignature ?? declaration
  if (!declaration.flags.isOptional || type.type !== 'union') return codeOf(type)
  const types = type.types.filter(({ name }) => name !== 'undefined')
  return codeOf(types.length === 1 ? types[0] : { type: 'union', types })
}

function typeParametersOf ({ typeParameters = [] }) {
  return typeParameters.length === 0 ? '' : `<${typeParameters.map(({ name }) => name).join(', ')}>`
}

function parametersOf ({ parameters = [] }) {
  return parameters.filter(({ name }) => name !== 'this').map(parameter => {
    const { flags, defaultValue } = parameter
    const name = parameter.name === '__namedParameters' ? 'options' : parameter.name
    return `${flags.isRest ? '...' : ''}${name}${flags.isOptional || defaultValue ? '?' : ''}: ${typeOf(parameter)}`
  })
}

const isConstructor = signature => signature.kindOf(ReflectionKind.ConstructorSignature)

function functionTypeOf (signature) {
  const head = isConstructor(signature) ? 'new ' : typeParametersOf(signature)
  return `${head}(${parametersOf(signature).join(', ')}) => ${typeOf(signature)}`
}

function signatureOf (name, signature) {
  const parameters = parametersOf(signature)
  const result = isConstructor(signature) ? '' : `: ${typeOf(signature)}`
  const around = list => `${name}${typeParametersOf(signature)}(${list})${result}`
  const line = around(parameters.join(', '))
  return line.length > MAX_COLUMNS && parameters.length > 0 ? around(`\n  ${parameters.join(',\n  ')}\n`) : line
}

/** The exported types that a declaration mentions. */
function typesIn (declaration) {
  const found = []
  const visitor = makeRecursiveVisitor({
    reference: ({ reflection }) => { if (reflection?.parent.kindOf(ReflectionKind.Module)) found.push(reflection) },
    reflection: type => { found.push(...typesIn(type.declaration)) }
  })
  const signatures = declaration.kindOf(ReflectionKind.Class) ? signaturesOf(declaration) : declaration.signatures ?? []
  const typed = [declaration, declaration.getSignature, ...signatures.flatMap(each => [...each.parameters ?? [], each])]
  for (const each of typed) each?.type?.visit(visitor)
  return found.filter(type => type !== declaration && type !== declaration.parent)
}

export function render (page, targetOf) {
  // ---- text ----

  const hrefOf = ({ file, anchor }) => `${file === page.file ? '' : file}#${anchor}`
  const link = (target, label = target.label) => `[${label}](${hrefOf(target)})`

  function linkTo ({ text, target }) {
    const found = (target?.kindOf === undefined ? undefined : targetOf(target)) ?? targetOf(text)
    if (found === undefined) throw new Error(`${page.file}: {@link ${text}} leads to nothing in the reference`)
    return link(found)
  }

  /** Joins the lines of each paragraph, and links what is named. */
  function textOf (parts) {
    return parts
      .map(part => part.kind === 'inline-tag' ? linkTo(part) : part.text)
      .join('')
      .trim()
      .replace(/(?<!\n)\n(?!\n|- |\|) */g, ' ')
      .replace(SPECIAL, (text, guide, anchor = '') => {
        if (guide !== undefined) return `[${guide}${anchor}](../${guide}${anchor})`
        if (!/^\w/.test(text)) return text
        return targetOf(text) === undefined ? `\`${text}\`` : link(targetOf(text))
      })
  }

  const descriptionOf = comments => blocks(unique(comments.map(({ summary }) => textOf(summary))))
  const textsOf = (comments, tag) => unique(tagsOf(comments, tag).map(({ content }) => textOf(content)))
  const labelled = (label, items) => items.length > 0 && `**${label}**\n\n${items.map(item => `- ${item}`).join('\n')}`

  function defaultOf (option, comments) {
    if (!option.flags.isOptional) return '**Required.**'
    return `**Default:** ${textsOf(comments, '@default')[0]?.replace(LITERAL, '`$&`')}`
  }

  // Signatures are `typescript` and examples are `ts`, because only the latter are compiled by the tests.
  function examplesOf (comments) {
    return unique(tagsOf(comments, '@example').map(({ content }) => content.map(({ text }) => text).join('').trim()))
  }

  function seeAlso (comments, types) {
    const targets = new Map(types.flatMap(type => targetOf(type) ?? []).map(target => [hrefOf(target), target]))
    const links = [...[...targets.values()].map(target => link(target)), ...textsOf(comments, '@see')]
    return links.length > 0 && `See also ${links.join(', ')}.`
  }

  // ---- entries ----

  function renderCall ({ heading, declaration, signatures, comments }) {
    const name = /`(.*?)(?:\(\))?`/.exec(heading)[1]
    const parameters = signatures.flatMap(signature => [
      ...[...signature.typeParameters ?? [], ...signature.parameters ?? []]
        .filter(({ comment }) => comment !== undefined)
        .map(({ name, comment }) => `\`${name}\`: ${textOf(comment.summary).replace(/\.?$/, '.')}`),
      ...inlineOptionsOf(signature).map(option =>
        `\`options.${option.name}\`: ${textOf(option.comment.summary)} ${defaultOf(option, [option.comment])}`)
    ])
    const code = unique(signatures.map(signature => signatureOf(name, signature))).join('\n')
    return [
      code && fenced('typescript', code),
      descriptionOf(comments),
      labelled('Parameters', unique(parameters)),
      textsOf(comments, '@returns').map(text => `**Returns** ${text}.`),
      labelled('Errors', textsOf(comments, '@throws').map(text => `${capitalized(text)}.`)),
      examplesOf(comments),
      seeAlso(comments, signatures.length > 0 ? typesIn(declaration) : [])
    ]
  }

  function renderProperty ({ declaration, comments }, isOption) {
    const code = `\`${typeOf(declaration)}\``
    const types = typesIn(declaration)
    const only = types.length === 1 && code.startsWith(`\`${types[0].name}`) ? targetOf(types[0]) : undefined
    const facts = [`**Type:** ${only === undefined ? code : link(only, code)}`]
    if (isOption) facts.push(defaultOf(declaration, comments))
    return [
      facts.map(fact => `- ${fact}`).join('\n'),
      descriptionOf(comments),
      examplesOf(comments),
      seeAlso(comments, only === undefined ? types : [])
    ]
  }

  function renderType ({ declaration, comments, members }) {
    const name = declaration.name + typeParametersOf(declaration)
    const rows = members.map(member => [
      `\`${member.name}${member.flags.isOptional ? '?' : ''}\``,
      `\`${typeOf(member)}\``,
      descriptionOf(commentsOf(member))
    ])
    const head = ['Name', 'Type', ...rows.some(([, , description]) => description !== '') ? ['Description'] : []]
    return [
      declaration.type !== undefined && fenced('typescript', `type ${name} = ${typeOf(declaration)}`),
      descriptionOf(comments),
      rows.length > 0 && table(head, rows.map(row => row.slice(0, head.length))),
      examplesOf(comments),
      seeAlso(comments, members.flatMap(typesIn).filter(type => type !== declaration))
    ]
  }

  /** A section's entries: those for every day in the order of their list, and the others in that of the source. */
  function entriesOf ({ declaration, members, entries, everyday }) {
    const all = [declaration, ...members].flatMap(member => entries.get(member) ?? [])
    if (everyday === undefined) return { common: all, rare: [] }
    // the call of the object itself comes first
    const common = [declaration.name, ...everyday].flatMap(name => all.filter(each => each.declaration.name === name))
    return { common, rare: all.filter(entry => !common.includes(entry)) }
  }

  function overviewOf (entries) {
    const firstSentence = ({ comments }) => /^.*?(?:\.(?= |$)|$)/m.exec(descriptionOf(comments))[0]
    const rows = entries.map(entry => [`[${entry.label}](#${entry.anchor})`, firstSentence(entry)])
    return rows.length > MAX_UNLISTED && table(['Name', 'Purpose'], rows)
  }

  const renderEntries = (entries, kind, level) => entries.map(entry => [
    `${level} ${entry.heading}`,
    entry.signatures.length > 0 ? renderCall(entry) : renderProperty(entry, kind === 'options')
  ])

  function renderMembers (section) {
    const { kind, declaration, comments, members, entries, isRare } = section
    const { common, rare } = entriesOf(section)
    const shared = members.filter(member => !entries.has(member)).map(member => link(targetOf(member)))
    return [
      `**Type:** \`${declaration.name}${typeParametersOf(declaration)}\``,
      descriptionOf(comments),
      seeAlso(comments, []),
      overviewOf(common),
      shared.length > 0 && `These are accepted too: ${shared.join(', ')}.`,
      rare.length > 0 && 'The others are [rarely needed](#rarely-needed).',
      renderEntries(common, kind, isRare ? '####' : '###')
    ]
  }

  // ---- the page ----

  const renderers = { call: renderCall, type: renderType, options: renderMembers, object: renderMembers }
  const renderSection = section =>
    [`${section.isRare ? '###' : '##'} ${section.heading}`, renderers[section.kind](section)]

  function renderRare (section) {
    if (section.isRare) return [renderSection(section)]
    const { rare } = entriesOf(section)
    if (rare.length === 0) return []
    return [[`### ${section.heading}, continued`, overviewOf(rare), renderEntries(rare, section.kind, '####')]]
  }

  const common = page.sections.filter(({ isRare }) => !isRare)
  const rare = page.sections.flatMap(renderRare)
  const contents = common.map(({ heading, anchor }) => `[${heading}](#${anchor})`)
  if (rare.length > 0) contents.push('[Rarely needed](#rarely-needed)')
  return blocks(
    NOTICE,
    `# ${page.title}`,
    'Part of the [reference](README.md).',
    page.sections.length > MAX_UNLISTED && `On this page: ${contents.join(', ')}.`,
    common.map(renderSection),
    rare.length > 0 && ['## Rarely needed', rare]
  ) + '\n'
}
