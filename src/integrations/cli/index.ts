// What other integrations use of the command line, whose program is main.ts.

export { serveOptions } from './serve-options.js'
