// Fails if src/ has more tokens of code than size-limit.json allows. Comments, the length of names and line breaks are
// free, so the only way to save tokens is to have less code.

import { readFileSync, readdirSync } from 'node:fs'
import ts from 'typescript'

const SRC = new URL('../src/', import.meta.url)
const { tokens: limit } = JSON.parse(readFileSync(new URL('size-limit.json', import.meta.url), 'utf8'))

let tokens = 0
for (const file of readdirSync(SRC, { recursive: true })) {
  if (!/\.(?:ts|m?js)$/.test(file)) continue
  const pending = [ts.createSourceFile(file, readFileSync(new URL(file, SRC), 'utf8'), ts.ScriptTarget.Latest, true)]
  for (const node of pending) {
    if (ts.isJSDoc(node)) continue
    const children = node.getChildren()
    if (children.length === 0) tokens++
    pending.push(...children)
  }
}

console.log(`src/ has ${tokens} tokens of code; the limit is ${limit}`)
if (tokens < limit) console.log(`Lower the limit in scripts/size-limit.json to ${tokens}.`)
if (tokens > limit) {
  console.error(`Delete ${tokens - limit} tokens. Raise the limit in scripts/size-limit.json only for an agreed feature.`)
  process.exitCode = 1
}
