// Writes one page of the outline as Markdown.

import { ReflectionKind, makeRecursiveVisitor } from 'typedoc'
import { commentsOf, inlineOptionsOf, signaturesOf, tagsOf } from './outline.mjs'

const NOTICE = '<!-- Generated from the doc comments by: npm run docs:api -- --write -->'
/** A section with more entries, or a page with more sections, begins with their names. */
const MAX_UNLISTED = 6
/** A longer signature gets a line for each parameter. */
const MAX_COLUMNS = 100
/** A default that begins with a value, such as `1_000`, `'owner'` or `[mdns()]`. */
const LITERAL = /^(?:[\d_]+|'[^']*'|true|false|Infinity|\w+\(\)|\[.*\]|\{.*\})(?=$|[,:;]| under )/
/** Code, a link, the path of a guide, or the name of an error. */
const SPECIAL = /`[^`]*`|\[[^\]]*\]\([^)]*\)|\bdocs\/([\w/-]+\.md)(#[\w-]+)?|\b[A-Z]\w+Error\b/g
/** The index of the reference states this error once for all calls. */
const WRONG_OPTION = '`InvalidParametersError` when an option is wrong'

const blocks = (...parts) => parts.flat(Infinity).filter(Boolean).join('\n\n')
/** Overloads repeat what their comments have in common. */
const unique = texts => [...new Set(texts)]
const fenced = (language, code) => `\`\`\`${language}\n${code}\n\`\`\``
const capitalized = text => text.replace(/^[a-z]/, letter => letter.toUpperCase())
const sentence = text => text.replace(/\.?$/, '.')
/** Further paragraphs and lists of an item are indented under it. */
const bulleted = items => items.map(item => `- ${item.replace(/\n(?=.)/g, '\n  ')}`).join('\n')
/** A single item follows its label on the same line. */
const labelled = (label, items) =>
  items.length > 0 && `**${label}:**${items.length === 1 ? ` ${items[0]}` : `\n\n${bulleted(items)}`}`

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

  function defaultOf (option, comments) {
    if (!option.flags.isOptional) return '**Required.**'
    return sentence(`**Default:** ${textsOf(comments, '@default')[0]?.replace(LITERAL, '`$&`')}`)
  }

  // Signatures are `typescript` and examples are `ts`, because only the latter are compiled by the tests.
  function examplesOf (comments) {
    return unique(tagsOf(comments, '@example').map(({ content }) => content.map(({ text }) => text).join('').trim()))
  }

  const linkedTypes = new Set()

  /** Links to the guides that the comments name, and to the types that the page has not linked to yet. */
  function seeAlso (comments, types) {
    const targets = new Map(types.flatMap(type => targetOf(type) ?? []).map(target => [hrefOf(target), target]))
    const hrefs = [...targets.keys()].filter(href => !linkedTypes.has(href))
    for (const href of hrefs) linkedTypes.add(href)
    const links = [...hrefs.map(href => link(targets.get(href))), ...textsOf(comments, '@see')]
    return links.length > 0 && `See ${links.join(', ')}.`
  }

  // ---- entries ----

  function renderCall ({ heading, declaration, signatures, comments }) {
    const name = /`(.*?)(?:\(\))?`/.exec(heading)[1]
    const parameters = signatures.flatMap(signature => [
      ...[...signature.typeParameters ?? [], ...signature.parameters ?? []]
        .filter(({ comment }) => comment !== undefined)
        .map(({ name, comment }) => `\`${name}\`: ${sentence(textOf(comment.summary))}`),
      ...inlineOptionsOf(signature).map(option =>
        `\`options.${option.name}\`: ${textOf(option.comment.summary)} ${defaultOf(option, [option.comment])}`)
    ])
    const errors = textsOf(comments, '@throws').filter(text => text !== WRONG_OPTION)
    const code = unique(signatures.map(signature => signatureOf(name, signature))).join('\n')
    return [
      code && fenced('typescript', code),
      descriptionOf(comments),
      labelled('Parameters', unique(parameters)),
      textsOf(comments, '@returns').map(text => `**Returns** ${text}.`),
      labelled('Errors', errors.map(text => sentence(capitalized(text)))),
      examplesOf(comments),
      seeAlso(comments, signatures.length > 0 ? typesIn(declaration) : [])
    ]
  }

  function renderProperty ({ declaration, comments }, isOption) {
    const code = `\`${typeOf(declaration)}\``
    const types = typesIn(declaration)
    const only = types.length === 1 && code.startsWith(`\`${types[0].name}`) ? targetOf(types[0]) : undefined
    const facts = [`**Type:** ${only === undefined ? code : link(only, code)}.`]
    if (isOption) facts.push(defaultOf(declaration, comments))
    return [
      facts.join(' '),
      descriptionOf(comments),
      examplesOf(comments),
      seeAlso(comments, only === undefined ? types : [])
    ]
  }

  /** Links to the members that are described with another type, or to that type if they are many. */
  function inheritedOf ({ extendedTypes: [base] = [] }, members) {
    const whole = members.length > MAX_UNLISTED && base?.reflection && targetOf(base.reflection)
    if (whole) return `It extends ${link(whole)}.`
    return members.length > 0 && `It also has ${members.map(member => link(targetOf(member))).join(', ')}.`
  }

  function renderType ({ declaration, anchor, comments, members }) {
    const name = declaration.name + typeParametersOf(declaration)
    const own = members.filter(member => targetOf(member).anchor === anchor)
    const items = own.map(member => {
      const field = `\`${member.name}${member.flags.isOptional ? '?' : ''}\` (\`${typeOf(member)}\`)`
      return [field, descriptionOf(commentsOf(member))].filter(Boolean).join(': ')
    })
    return [
      declaration.type !== undefined && fenced('typescript', `type ${name} = ${typeOf(declaration)}`),
      descriptionOf(comments),
      bulleted(items),
      inheritedOf(declaration, members.filter(member => !own.includes(member))),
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

  const overviewOf = entries =>
    entries.length > MAX_UNLISTED && entries.map(({ label, anchor }) => `[${label}](#${anchor})`).join(', ')

  const renderEntries = (entries, kind, level) => entries.map(entry => [
    `${level} ${entry.heading}`,
    entry.signatures.length > 0 ? renderCall(entry) : renderProperty(entry, kind === 'options')
  ])

  function renderMembers (section) {
    const { kind, declaration, comments, members, entries, isRare } = section
    const { common, rare } = entriesOf(section)
    return [
      `**Type:** \`${declaration.name}${typeParametersOf(declaration)}\``,
      descriptionOf(comments),
      seeAlso(comments, []),
      inheritedOf(declaration, members.filter(member => !entries.has(member))),
      overviewOf([...common, ...rare]),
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
    return [[`### ${section.heading}, continued`, renderEntries(rare, section.kind, '####')]]
  }

  const common = page.sections.filter(({ isRare }) => !isRare)
  // in the order of the page, so that a type is linked where it first appears
  const everyday = common.map(renderSection)
  const rare = page.sections.flatMap(renderRare)
  const contents = common.map(({ heading, anchor }) => `[${heading}](#${anchor})`)
  if (rare.length > 0) contents.push('[Rarely needed](#rarely-needed)')
  return blocks(
    NOTICE,
    `# ${page.title}`,
    'Part of the [reference](README.md).',
    contents.length > MAX_UNLISTED && `On this page: ${contents.join(', ')}.`,
    everyday,
    rare.length > 0 && ['## Rarely needed', rare]
  ) + '\n'
}
