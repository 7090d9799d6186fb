// Serves the files of the live page, the page of the manual that it links to, and uPlot, which draws its charts.

import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import type { Hono } from 'hono'
import type { DoorEnv } from './context.js'

/** The page loads nothing from elsewhere, runs nothing inline, and makes no HTML out of text. */
const POLICY =
  "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self' data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

const HTML = 'text/html; charset=utf-8'
const SCRIPT = 'text/javascript; charset=utf-8'
const STYLE = 'text/css; charset=utf-8'

/** The files, by URL path. */
const FILES: Readonly<Record<string, { readonly file: string, readonly type: string }>> = {
  '/': { file: './page/index.html', type: HTML },
  '/page.js': { file: './page/page.js', type: SCRIPT },
  '/charts.js': { file: './page/charts.js', type: SCRIPT },
  '/parts.js': { file: './page/parts.js', type: SCRIPT },
  '/manual': { file: './page/manual.html', type: HTML },
  '/manual.js': { file: './page/manual.js', type: SCRIPT },
  '/troubleshooting.md': { file: '#docs/troubleshooting.md', type: 'text/markdown; charset=utf-8' },
  '/style.css': { file: './page/style.css', type: STYLE },
  '/uplot.js': { file: 'uplot/dist/uPlot.iife.min.js', type: SCRIPT },
  '/uplot.css': { file: 'uplot/dist/uPlot.min.css', type: STYLE }
}

/** These paths need no token, because they show no data. The page itself asks for the token. */
export const PAGE_PATHS = Object.keys(FILES)

export function servePage (app: Hono<DoorEnv>): void {
  const { resolve } = createRequire(import.meta.url)
  for (const [path, { file, type }] of Object.entries(FILES)) {
    // read when somebody first asks: most processes never show their page
    let text: string | undefined
    app.get(path, c => {
      text ??= readFileSync(resolve(file), 'utf8')
      return c.body(text, 200, { 'Content-Type': type, 'Content-Security-Policy': POLICY, 'Cache-Control': 'no-cache' })
    })
  }
}
