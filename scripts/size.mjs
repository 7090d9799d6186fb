// Fails if src/ has more tokens of code that runs than size-limit.json allows. Types, imports, comments, the length of
// names and line breaks are free, so the only way to save tokens is to have less code.

import { readFileSync, readdirSync } from 'node:fs'
import ts from 'typescript'

const SRC = new URL('../src/', import.meta.url)
/** The limit lies about this factor above the size, so that a small fix needs no new one. */
const HEADROOM = 1.01
const { tokens: limit } = JSON.parse(readFileSync(new URL('size-limit.json', import.meta.url), 'utf8'))

let tokens = 0
for (const file of readdirSync(SRC, { recursive: true })) {
  if (!/(?<!\.d)\.ts$|\.m?js$/.test(file)) continue
  const options = { target: ts.ScriptTarget.ESNext, module: ts.ModuleKind.ESNext }
  const javascript = ts.transpile(readFileSync(new URL(file, SRC), 'utf8'), options, file)
  const pending = [ts.createSourceFile(file, javascript, ts.ScriptTarget.Latest, true)]
  for (const node of pending) {
    if (ts.isJSDoc(node) || ts.isImportDeclaration(node)) continue
    const children = node.getChildren()
    if (children.length === 0) tokens++
    pending.push(...children)
  }
}

const suggested = Math.ceil(tokens * HEADROOM / 1_000) * 1_000
console.log(`src/ has ${tokens} tokens of code; the limit is ${limit}`)
if (suggested < limit) console.log(`Lower the limit in scripts/size-limit.json to ${suggested}.`)
if (tokens > limit) {
  console.error(`Delete ${tokens - limit} tokens. Raise the limit in scripts/size-limit.json only for an agreed feature.`)
  process.exitCode = 1
}
