// Runs test/stress/large-cluster/run.ts with compiled workers, which start much faster than with tsx.

import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { compile } from './compile.mjs'

const COMPILED = await compile()
const command = [`${COMPILED}/test/stress/large-cluster/run.js`, ...process.argv.slice(2)]
const options = { cwd: fileURLToPath(new URL('..', import.meta.url)), env: { ...process.env, COMPILED } }
process.exitCode = spawnSync(process.execPath, command, { ...options, stdio: 'inherit' }).status ?? 1
