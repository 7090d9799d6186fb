// Finds bentocache, which is installed apart from the project.

import { existsSync } from 'node:fs'
import { MissingError } from '../contestants/contestant.ts'

export const BENTOCACHE_URL = new URL('./bentocache/connect.js', import.meta.url).href

export function requireBentocache (): void {
  if (existsSync(new URL('node_modules/bentocache', BENTOCACHE_URL))) return
  throw new MissingError('no bentocache; run: npm install --prefix bench/service/bentocache')
}
