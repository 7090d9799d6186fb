// Serves the files of the live page, the page of the manual that it links to, and uPlot, which draws its charts.

import { getMimeType } from 'hono/utils/mime'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import type { Hono } from 'hono'
import type { ServerEnv } from './context.js'

/** The page loads nothing from elsewhere, runs nothing inline, and never turns strings into HTML. */
const POLICY = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self' data:; " +
  "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; " +
  "require-trusted-types-for 'script'; trusted-types 'none'"

const SCRIPTS = [
  'page',
  'chart',
  'charts',
  'events',
  'format',
  'lookup',
  'manual',
  'parts',
  'session',
  'table',
  'tables'
]

/** The files, by URL path. */
const FILES = {
  '/': './page/index.html',
  '/manual': './page/manual.html',
  '/style.css': './page/style.css',
  '/troubleshooting.md': '#docs/troubleshooting.md',
  '/uplot.js': 'uplot/dist/uPlot.iife.min.js',
  '/uplot.css': 'uplot/dist/uPlot.min.css',
  ...Object.fromEntries(SCRIPTS.map(name => [`/${name}.js`, `./page/${name}.js`]))
}

/** These paths need no token, because they show no data. The page itself asks for the token. */
export const ASSET_PATHS = Object.keys(FILES)

export function serveAssets (app: Hono<ServerEnv>): void {
  const { resolve } = createRequire(import.meta.url)
  for (const [path, file] of Object.entries(FILES)) {
    const type = getMimeType(file) ?? 'text/markdown; charset=utf-8'
    // read at the first request: most processes never show their page
    let text: string | undefined
    app.get(path, c => {
      text ??= readFileSync(resolve(file), 'utf8')
      return c.body(text, 200, { 'Content-Type': type, 'Content-Security-Policy': POLICY, 'Cache-Control': 'no-cache' })
    })
  }
}
