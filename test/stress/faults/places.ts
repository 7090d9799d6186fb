// Where a source file can be given a small fault, and what the fault is. A fault is named by its kind, the function or
// class member it is in, and its text, so that it can be found again after its file has moved.

import ts from 'typescript'

export interface Fault {
  kind: string
  /** `Class.member`, the name of a function, or of the constant it belongs to. */
  owner: string
  /** What stood there, on one line. */
  text: string
  /** Which of several faults with the same name, from 0. */
  nth: number
  file: string
  line: number
}

/** A fault and how it is put in. */
export interface Place extends Fault {
  start: number
  end: number
  replacement: string
  isStatement: boolean
}

type Found = [kind: string, replacement: string]

const TURNED: Partial<Record<ts.SyntaxKind, [kind: string, operator: string]>> = {
  [ts.SyntaxKind.LessThanToken]: ['limit off by one', '<='],
  [ts.SyntaxKind.LessThanEqualsToken]: ['limit off by one', '<'],
  [ts.SyntaxKind.GreaterThanToken]: ['limit off by one', '>='],
  [ts.SyntaxKind.GreaterThanEqualsToken]: ['limit off by one', '>'],
  [ts.SyntaxKind.AmpersandAmpersandToken]: ['and for or', '||'],
  [ts.SyntaxKind.BarBarToken]: ['and for or', '&&'],
  [ts.SyntaxKind.PlusToken]: ['plus for minus', '-'],
  [ts.SyntaxKind.MinusToken]: ['plus for minus', '+']
}
/** What only tells people something is no rule. */
const TELLS = /\b(log|logger|console|debug|trace|warn)\b/i

/** The one fault that can be put at a node, if any. */
function faultAt (node: ts.Node, source: ts.SourceFile): Found | undefined {
  const text = node.getText(source)
  if (ts.isExpressionStatement(node)) {
    if (TELLS.test(text.slice(0, 60)) || text.startsWith('super(')) return undefined
    return ['statement left out', ';']
  }
  if (ts.isReturnStatement(node)) {
    const value = node.expression
    if (value === undefined) return ['return left out', ';']
    if (value.kind === ts.SyntaxKind.TrueKeyword) return ['return swapped', 'return false']
    if (value.kind === ts.SyntaxKind.FalseKeyword) return ['return swapped', 'return true']
    return value.getText(source) === 'undefined' ? undefined : ['return swapped', 'return undefined']
  }
  if (ts.isBinaryExpression(node)) {
    const turned = TURNED[node.operatorToken.kind]
    // texts that are put together are messages
    if (turned === undefined || /['"`]/.test(text)) return undefined
    return [turned[0], `(${node.left.getText(source)} ${turned[1]} ${node.right.getText(source)})`]
  }
  const parent = node.parent as ts.Node | undefined
  if (parent === undefined) return undefined
  const isCondition = (ts.isIfStatement(parent) && parent.expression === node) ||
    (ts.isConditionalExpression(parent) && parent.condition === node)
  return isCondition ? ['condition turned', `!(${text})`] : undefined
}

/** The name of the function, class member or constant that a node is in. */
function ownerOf (node: ts.Node, source: ts.SourceFile): string {
  const names: string[] = []
  for (let at: ts.Node | undefined = node.parent; at !== undefined; at = at.parent) {
    if (ts.isConstructorDeclaration(at)) names.unshift('constructor')
    else if (
      (ts.isClassElement(at) || ts.isFunctionDeclaration(at) || ts.isClassDeclaration(at)) &&
      at.name !== undefined
    ) {
      names.unshift(at.name.getText(source))
    } else if (ts.isVariableDeclaration(at) && ts.isSourceFile(at.parent.parent.parent)) {
      names.unshift(at.name.getText(source))
    }
  }
  return names.join('.')
}

/** All faults that can be put into a file, in its order. */
export function placesIn (file: string, content: string): Place[] {
  const source = ts.createSourceFile(file, content, ts.ScriptTarget.Latest, true)
  const places: Place[] = []
  const counts = new Map<string, number>()
  const visit = (node: ts.Node): void => {
    if (ts.isTypeNode(node) || ts.isInterfaceDeclaration(node)) return
    const found = faultAt(node, source)
    if (found !== undefined) {
      const [kind, replacement] = found
      const start = node.getStart(source)
      const owner = ownerOf(node, source)
      const text = node.getText(source).replace(/\s+/g, ' ')
      const name = [kind, owner, text].join('\n')
      const nth = counts.get(name) ?? 0
      counts.set(name, nth + 1)
      places.push({
        kind,
        owner,
        text,
        nth,
        file,
        line: source.getLineAndCharacterOfPosition(start).line + 1,
        start,
        end: node.getEnd(),
        replacement,
        isStatement: ts.isStatement(node)
      })
    }
    ts.forEachChild(node, visit)
  }
  visit(source)
  return places
}

/** The place of a fault that was tried before: its file may have moved, then its owner may have been renamed. */
export function findAgain (fault: Fault, places: readonly Place[]): Place | undefined {
  const alike = places.filter(({ kind, text }) => kind === fault.kind && text === fault.text)
  const same = alike.filter(({ owner }) => owner === fault.owner)
  const member = fault.owner.split('.').at(-1)
  const sameMember = alike.filter(({ owner }) => owner.split('.').at(-1) === member)
  return (
    same.find(({ file, nth }) => file === fault.file && nth === fault.nth) ??
    same.find(({ nth }) => nth === fault.nth) ??
    sameMember[0] ??
    (alike.length === 1 ? alike[0] : undefined)
  )
}

/** Returns a source file with a call of `faultProbe(number)` in front of each of the numbered places. */
export function withProbes (content: string, places: ReadonlyArray<[number: number, place: Place]>): string {
  const insertions = places.flatMap(([number, { start, end, isStatement }]) => [
    // where places begin together, the outer one opens first; where they end together, it closes last
    {
      at: start,
      order: -end - Number(isStatement) / 2,
      text: isStatement ? `{ globalThis.faultProbe?.(${number}); ` : `(globalThis.faultProbe?.(${number}), `
    },
    { at: end, order: -start + Number(isStatement) / 2, text: isStatement ? ' }' : ')' }
  ])
  return insertions
    .sort((a, b) => b.at - a.at || b.order - a.order)
    .reduce((text, each) => text.slice(0, each.at) + each.text + text.slice(each.at), content)
}
