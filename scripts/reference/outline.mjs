// Sorts TypeDoc's declarations into the pages, gives each heading its anchor, and finds what is not documented.

import { ReflectionKind } from 'typedoc'

/** The signatures of a function, a method, a constructor, or a property that holds a method. */
export function signaturesOf (declaration) {
  if (declaration.kindOf(ReflectionKind.Class)) return declaration.getChildByName('constructor').signatures
  if (declaration.kindOf(ReflectionKind.Variable)) return []
  return declaration.signatures ?? declaration.type?.declaration?.signatures ?? []
}

/** A declaration's own comment and those of its overloads, the one with the example first. */
export function commentsOf (declaration, signatures = signaturesOf(declaration)) {
  const comments = [declaration, declaration.getSignature, ...signatures].flatMap(each => each?.comment ?? [])
  const isLater = comment => !declaration.kindOf(ReflectionKind.Class) && comment.getTag('@example') === undefined
  return comments.sort((a, b) => isLater(a) - isLater(b))
}

export function tagsOf (comments, name) {
  // TypeDoc drops a text in braces, which it takes for a type, and puts even an empty example into a code block
  const hasText = ({ content }) => content.some(({ text }) => text.replace(/```\w*/g, '').trim() !== '')
  return comments.flatMap(comment => comment.getTags(name)).filter(hasText)
}

/** The documented properties of the object types that a signature spells out, such as the options of `ready`. */
export function inlineOptionsOf (signature) {
  return (signature.parameters ?? [])
    .flatMap(({ type }) => type.types ?? type)
    .flatMap(type => type.declaration?.children ?? [])
    .filter(option => option.comment !== undefined && !option.isDeprecated())
}

/** As code hosts make it. */
const anchorOf = heading => heading.toLowerCase().replace(/[^\w -]/g, '').replaceAll(' ', '-')

/** @returns the pages with their entries, a function that finds the heading of a declaration, and the faults */
export function outline (project, pages, leftOut) {
  const faults = []
  const exported = new Map(project.children.flatMap(module => module.children).map(each => [each.name, each]))
  const targets = new Map()

  /** The same for a member and for the copies that other interfaces inherit. */
  function idOf (declaration) {
    const { fileName, pos } = project.getSymbolIdFromReflection(declaration) ?? {}
    // the members of a Record have no declaration
    return fileName ? `${fileName}:${pos}:${declaration.name}` : declaration.id
  }

  function place (page, declaration, heading, label = heading) {
    const anchor = anchorOf(heading)
    if (page.anchors.has(anchor)) faults.push(`${page.file} has two headings with the anchor #${anchor}`)
    page.anchors.add(anchor)
    if (declaration !== undefined) targets.set(idOf(declaration), { file: page.file, anchor, label })
    return anchor
  }

  function check (name, comments, needs) {
    if (comments.every(({ summary }) => summary.length === 0)) faults.push(`${name} has no description`)
    for (const tag of needs) if (tagsOf(comments, tag).length === 0) faults.push(`${name} has no ${tag}`)
  }

  const needsOfOption = option => option.flags.isOptional ? ['@default'] : []

  function checkCall (name, comments, signatures) {
    check(name, comments, ['@example'])
    for (const option of signatures.flatMap(inlineOptionsOf)) {
      check(`${name}: ${option.name}`, [option.comment], needsOfOption(option))
    }
  }

  function entryOf (page, section, member) {
    const name = `${section.name}.${member.name}`
    const twin = exported.get(section.commentsOf)?.getChildByName(member.name)
    const signatures = signaturesOf(member)
    const isCall = section.kind === 'object' && signatures.length > 0
    const comments = commentsOf(twin ?? member)
    if (isCall) checkCall(name, comments, signatures)
    else check(name, comments, section.kind === 'options' ? [...needsOfOption(member), '@example'] : [])
    // `set: ttl` only keeps headings apart, while `hot.ttl` is the option's name
    const { prefix = '' } = section
    const path = `${prefix}${member.name}${isCall ? '()' : ''}`.replace('.[', '[Symbol.')
    const [, owner, own = path] = /^(\w+): (.*)/.exec(path) ?? []
    const heading = owner === undefined ? `\`${own}\`` : `\`${own}\` of \`${owner}\``
    const anchor = place(page, member, heading, `\`${own}\``)
    return { declaration: member, label: `\`${own}\``, heading, anchor, comments, signatures: isCall ? signatures : [] }
  }

  function sectionOf (page, given) {
    const { kind, name, title } = given
    const declaration = exported.get(name)
    if (declaration === undefined) throw new Error(`${page.file} lists ${name}, which is not exported`)
    const signatures = kind === 'call' ? signaturesOf(declaration) : []
    const comments = commentsOf(declaration, signatures)
    const label = `\`${name}${signatures.length > 0 ? '()' : ''}\``
    const heading = title ?? (kind === 'call' && declaration.kindOf(ReflectionKind.Class) ? `\`new ${name}()\`` : label)
    const anchor = place(page, declaration, heading, label)
    if (kind === 'call') checkCall(name, comments, signatures)
    const members = (kind === 'call' ? [] : declaration.children ?? []).filter(member =>
      !member.kindOf(ReflectionKind.Constructor) && !member.isDeprecated() && !(`${name}.${member.name}` in leftOut) &&
      !(declaration.kindOf(ReflectionKind.Class) && member.name === 'name'))
    const section = { ...given, declaration, heading, anchor, comments, signatures, members, entries: new Map() }
    if (kind === 'type') {
      // an inherited member is described with the first type that has it
      for (const member of members.filter(member => !targets.has(idOf(member)))) {
        targets.set(idOf(member), { file: page.file, anchor, label: `\`${member.name}\`` })
      }
    } else if (kind === 'object' && declaration.signatures !== undefined) {
      // the object itself can be called
      const heading = `\`${given.prefix.slice(0, -1)}()\``
      const comments = declaration.signatures.flatMap(({ comment }) => comment ?? [])
      checkCall(`${name}()`, comments, declaration.signatures)
      const anchor = place(page, undefined, heading)
      const { signatures } = declaration
      section.entries.set(declaration, { declaration, label: heading, heading, anchor, comments, signatures })
    }
    return section
  }

  const outlined = pages.map(({ sections, ...rest }) => {
    const page = { ...rest, anchors: new Set([anchorOf(rest.title)]) }
    return Object.assign(page, { sections: sections.map(section => sectionOf(page, section)) })
  })

  // A member gets its heading in the interface that declares it, or else in the first one that inherits it.
  for (const mayInherit of [false, true]) {
    for (const page of outlined) {
      for (const section of page.sections.filter(({ kind }) => kind !== 'type')) {
        for (const member of section.members) {
          if (targets.has(idOf(member)) || (member.flags.isInherited && !mayInherit)) continue
          section.entries.set(member, entryOf(page, section, member))
        }
      }
    }
  }

  for (const { name, everyday = [], entries } of outlined.flatMap(page => page.sections)) {
    const names = [...entries.keys()].map(member => member.name)
    for (const each of everyday) if (!names.includes(each)) faults.push(`${name} has no everyday member ${each}`)
  }

  for (const [name, declaration] of exported) {
    if (leftOut[name] !== undefined) {
      targets.set(idOf(declaration), { ...targets.get(idOf(exported.get(leftOut[name]))), label: `\`${name}\`` })
    } else if (!targets.has(idOf(declaration)) && !(name in leftOut)) {
      faults.push(`${name} is on no page: add it to scripts/reference/pages.mjs`)
    }
  }

  const targetOf = reflection =>
    targets.get(idOf(reflection.kindOf(ReflectionKind.SomeSignature) ? reflection.parent : reflection))
  /** Finds a member such as `GroupOptions.ttl`, or an export, in any entry point. */
  const targetOfName = name => {
    const [first, second] = name.split('.')
    const found = second === undefined ? exported.get(first) : exported.get(first)?.getChildByName(second)
    return found && targetOf(found)
  }
  return { pages: outlined, faults, targetOf: what => typeof what === 'string' ? targetOfName(what) : targetOf(what) }
}
