export type { Bulk } from './open-writes.js'
