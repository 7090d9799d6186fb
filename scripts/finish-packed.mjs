// Rewrites a file that esbuild has packed, so that Node.js reads and runs it sooner. Each line stays where it is until the last step, which keeps the source map true.

import { decode, encode } from '@jridgewell/sourcemap-codec'
import { minify } from '@swc/core'
import { transform } from 'esbuild'
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import { basename, dirname, join } from 'node:path'

const LINE_LENGTH = 120

/** @param inputs - the files that were packed into it */
export async function finishPacked (file, inputs) {
  let packed = withoutBuiltinImports(declaredAsInSource(readFileSync(file, 'utf8'), inputs))
  // libsodium reads its own address and never uses it, which makes an application's bundler warn when it writes CommonJS
  if (basename(file).startsWith('libsodium-')) packed = packed.replace('import.meta.url', '""')
  if (inputs.includes('src/groupcache.ts') || inputs.includes('src/standalone-node.ts')) packed = withoutLateImports(packed, dirname(file))
  const { code, map } = await shortened(packed, readFileSync(`${file}.map`, 'utf8'))
  // what others wrote would be two thirds of the package
  map.sourcesContent = map.sourcesContent?.map((text, i) => map.sources[i].includes('node_modules/') ? null : text)
  writeFileSync(file, `${code}\n//# sourceMappingURL=${basename(file)}.map\n`)
  writeFileSync(`${file}.map`, JSON.stringify(map))
}

/**
 * esbuild makes variables of classes and constants. Then stack traces say `#load` instead of `OwnLoads.#load`, and V8 reads each constant anew
 * wherever it is used, which costs a batch a twentieth of its time.
 */
function declaredAsInSource (packed, inputs) {
  const sources = inputs.filter(input => /^src\/.*\.ts$/.test(input)).map(input => readFileSync(input, 'utf8'))
  const ours = new Set(sources.flatMap(source => source.match(/(?<=^(?:export )?const )[A-Z][A-Z_]+\b/gm) ?? []))
  // a package may have a true variable of the same name, to which esbuild adds a number
  for (const input of inputs.filter(input => input.startsWith('node_modules/'))) {
    for (const [, name] of readFileSync(input, 'utf8').matchAll(/\b(?:var|let) ([A-Z][A-Z_]+)/g)) ours.delete(name)
  }
  return packed
    .replace(/^var (\w+) = class(?= \{| extends )/gm, 'class $1')
    .replace(/^var (([A-Z_]+)\d*) =/gm, (declaration, numbered, name) => ours.has(name) ? `const ${numbered} =` : declaration)
}

/** Node.js resolves each `import` of its own modules, through the application's loader if there is one, and reads all of their getters, which loads further modules. */
function withoutBuiltinImports (packed) {
  return packed.replace(/^import (?:\* as )?(\w+|\{[^}]*\}) from "(.+)";$/gm, (statement, names, module) => {
    // an import keeps the real timers while an application's tests fake them
    return isBuiltin(module) && !module.includes('timers') ? `const ${names.replaceAll(' as ', ': ')} = process.getBuiltinModule("${module}");` : statement
  })
}

let lateImports = 0

/** Moves each `import()` of a large file to one small file. tsx rewrites a file that has one, at each start, and drops its source map. */
function withoutLateImports (packed, folder) {
  const names = []
  const moved = packed.replace(/\bimport\("\.[^"]+"\)/g, call => {
    const name = `importLate${lateImports++}`
    names.push(name)
    appendFileSync(join(folder, 'late.js'), `export const ${name} = () => ${call}\n`)
    return `${name}()`
  })
  return names.length === 0 ? packed : `${moved}\nimport { ${names.join(', ')} } from "./late.js";`
}

/** Halves the text. Functions, classes and methods keep their names for stack traces, which esbuild alone cannot do. */
async function shortened (packed, inputSourceMap) {
  const mapped = `${packed}\n//# sourceMappingURL=data:application/json;base64,${Buffer.from(inputSourceMap).toString('base64')}`
  const terse = await transform(mapped, { minifySyntax: true, target: 'node20', sourcemap: true })
  // keepClassNames would make variables of classes
  const reserved = packed.match(/(?<=\bclass )\w+/g) ?? []
  const mangle = { topLevel: false, keepFnNames: true, keepPrivateProps: true, reserved }
  // with one letter beyond ASCII, V8 takes two bytes for each letter of the file
  const { code, map } = await minify(terse.code, { module: true, compress: false, mangle, format: { asciiOnly: true }, sourceMap: { content: terse.map }, inlineSourcesContent: true })
  return inShortLines(code, JSON.parse(map))
}

/**
 * Node.js shows the line where an error was thrown. This breaks lines between a semicolon and a word that the map knows, and so never within a string.
 * The map keeps lines and no columns, because Node.js decodes all of it for the first stack trace.
 */
function inShortLines (code, map) {
  const segmentsByLine = decode(map.mappings)
  const [lines, mappings] = [[], []]
  for (const [i, line] of code.split('\n').entries()) {
    let start = 0
    mappings.push([])
    for (const [column, source, sourceLine] of segmentsByLine[i] ?? []) {
      if (column - start > LINE_LENGTH && /^;[a-z]/i.test(line.slice(column - 1, column + 1))) {
        lines.push(line.slice(start, column))
        mappings.push([])
        start = column
      }
      const [, lastSource, lastLine] = mappings.at(-1).at(-1) ?? []
      if (source !== undefined && (source !== lastSource || sourceLine !== lastLine)) mappings.at(-1).push([column - start, source, sourceLine, 0])
    }
    lines.push(line.slice(start))
  }
  return { code: lines.join('\n'), map: { ...map, names: [], mappings: encode(mappings) } }
}
